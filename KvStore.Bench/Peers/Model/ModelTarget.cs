using System.Buffers.Binary;
using System.Net;
using System.Net.Sockets;
using System.Runtime.CompilerServices;
using KvStore.Bench.Load;
using KvStore.Bench.Processes;
using KvStore.Protocol.Wire;

namespace KvStore.Bench.Peers.Model;

/// <summary>
/// Load on the model, with a connection from each client to each node. Requests have the size and layout of kvd's frames, but there is no handshake, and only
/// the length, the type, the write mode, the key and the value are set. The content of a reply has no meaning.
/// </summary>
internal sealed class ModelTarget(int firstPort) : ILoadTarget
{
    private const int TypeOffset = 8;
    private const int PutKeyOffset = Frame.HeaderSize + 15;
    private const int GetKeyOffset = Frame.HeaderSize + 7;
    private const int BufferBytes = 16 << 10;

    private readonly List<NetworkStream> _connections = [];
    private (byte[] Request, byte[] Reply)[] _buffers = [];

    public bool Supports(LoadOperation operation) => operation != LoadOperation.QuorumGet;

    public async Task ConnectAsync(int clients, CancellationToken cancellation)
    {
        _buffers = [.. Enumerable.Range(0, clients).Select(static _ => (new byte[BufferBytes], new byte[BufferBytes]))];
        for (int i = 0; i < clients * ServerCluster.Servers; i++)
        {
            var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
            await socket.ConnectAsync(IPAddress.Loopback, firstPort + (i % ServerCluster.Servers), cancellation);
            _connections.Add(new NetworkStream(socket, ownsSocket: true));
        }
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder))]
    public async ValueTask RunOnceAsync(int client, LoadOperation operation, ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value)
    {
        (byte[] request, byte[] reply) = _buffers[client];
        NetworkStream connection = _connections[(client * ServerCluster.Servers) + (KeyPartition.Of(key.Span, 64) % ServerCluster.Servers)];
        try
        {
            await connection.WriteAsync(request.AsMemory(0, Encode(request, operation, key.Span, value.Span)));
            for (int received = 0; received < sizeof(int) || received < sizeof(int) + BinaryPrimitives.ReadInt32LittleEndian(reply);)
                received += await connection.ReadAtLeastAsync(reply.AsMemory(received), 1);
        }
        catch (IOException lost)
        {
            throw new LoadFailedException(lost.Message, lost);
        }
    }

    public async ValueTask DisposeAsync()
    {
        foreach (NetworkStream connection in _connections)
            await connection.DisposeAsync();
    }

    private static int Encode(Span<byte> frame, LoadOperation operation, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        bool isGet = operation == LoadOperation.LocalGet;
        int keyOffset = isGet ? GetKeyOffset : PutKeyOffset;
        int length = keyOffset + key.Length + (isGet ? 0 : value.Length);
        if (length > frame.Length)
            throw new LoadFailedException($"the model takes requests of up to {frame.Length} bytes: choose a smaller --value-size");
        BinaryPrimitives.WriteInt32LittleEndian(frame, length - sizeof(int));
        frame[TypeOffset] = (byte)(isGet ? FrameType.Get : FrameType.Write);
        frame[Frame.HeaderSize] = (byte)(operation == LoadOperation.StrongPut ? 2 : 1);
        key.CopyTo(frame[keyOffset..]);
        if (!isGet)
            value.CopyTo(frame[(keyOffset + key.Length)..]);
        return length;
    }
}
