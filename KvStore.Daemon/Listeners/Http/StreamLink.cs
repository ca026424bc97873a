using System.IO.Pipelines;
using System.Net.Sockets;
using KvStore.Protocol.Links;

namespace KvStore.Daemon.Listeners.Http;

/// <summary>A link that needs no event loop. Unlike <see cref="SocketLink"/>, it queues nothing, so closing it after a send loses no byte.</summary>
internal sealed class StreamLink : ILink
{
    private readonly NetworkStream _stream;

    /// <param name="socket">The link owns it.</param>
    public StreamLink(Socket socket)
    {
        _stream = new NetworkStream(socket, ownsSocket: true);
        Input = PipeReader.Create(_stream);
    }

    public PipeReader Input { get; }

    public long BytesSent { get; private set; }

    public bool TakesTurns => false;

    public async ValueTask<bool> SendAsync(ReadOnlyMemory<byte> bytes)
    {
        try
        {
            await _stream.WriteAsync(bytes);
            BytesSent += bytes.Length;
            return true;
        }
        catch (Exception end) when (end is IOException or ObjectDisposedException)
        {
            return false;
        }
    }

    public void EndSending()
    {
        // What was sent has left.
    }

    public void Dispose() => _stream.Dispose();
}
