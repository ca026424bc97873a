using System.IO.Pipelines;
using System.Net.Sockets;
using Pipelines.Sockets.Unofficial;

namespace KvStore.Protocol.Links;

/// <summary>A link for clients, and for a node's one-off requests. The threads of the runtime serve it.</summary>
internal sealed class SocketLink(Socket socket) : ILink
{
    /// <summary>The sending thread makes the system call itself, and wakes no other thread.</summary>
    private static readonly PipeOptions SendOptions = Inline(1 << 20);

    private static readonly PipeOptions ReceiveOptions = Inline(128 << 10);

    private readonly SocketConnection _connection =
        SocketConnection.Create(socket, SendOptions, ReceiveOptions, SocketConnectionOptions.InlineReads | SocketConnectionOptions.InlineWrites);

    public PipeReader Input => _connection.Input;

    public long BytesSent => _connection.BytesSent;

    public bool TakesTurns => false;

    bool ILink.HasReceived => _connection.BytesRead > 0;

    public async ValueTask<bool> SendAsync(ReadOnlyMemory<byte> bytes)
    {
        var result = await _connection.Output.WriteAsync(bytes).ConfigureAwait(false);
        return !result.IsCompleted && !result.IsCanceled;
    }

    public void EndSending() => _connection.Output.Complete();

    public void Dispose() => _connection.Dispose();

    /// <param name="pauseBytes">
    /// So much is received before the reader looks at it. A frame may be larger, because bytes that the reader has examined do not count.
    /// </param>
    private static PipeOptions Inline(int pauseBytes) => new(
        readerScheduler: PipeScheduler.Inline, writerScheduler: PipeScheduler.Inline, pauseWriterThreshold: pauseBytes, resumeWriterThreshold: pauseBytes / 2,
        minimumSegmentSize: 16 << 10, useSynchronizationContext: false);
}
