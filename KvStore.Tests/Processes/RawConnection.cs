using System.Buffers;
using System.Net;
using System.Net.Sockets;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Tests.Processes;

/// <summary>A socket to a node on which a test can send what no well-behaved client would.</summary>
internal sealed class RawConnection : IDisposable
{
    private readonly Socket _socket;

    private RawConnection(Socket socket) => _socket = socket;

    /// <summary>Opens only the TCP connection, so the node waits for a Hello.</summary>
    /// <param name="from">An address of this host. To the node, each is another host.</param>
    public static async Task<RawConnection> OpenAsync(KvdProcess node, int receiveBufferBytes = 0, string? from = null)
    {
        var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        if (receiveBufferBytes > 0) socket.ReceiveBufferSize = receiveBufferBytes;
        if (from is not null) socket.Bind(new IPEndPoint(IPAddress.Parse(from), 0));
        await socket.ConnectAsync(IPAddress.Loopback, node.Port);
        return new RawConnection(socket);
    }

    /// <summary>Connects, and completes the handshake as a client.</summary>
    public static async Task<RawConnection> HandshakeAsync(KvdProcess node, int receiveBufferBytes = 0, string? from = null)
    {
        var connection = await OpenAsync(node, receiveBufferBytes, from);
        await connection._socket.SendAsync(HelloFrame());
        var ack = new byte[1024];
        if (await connection._socket.ReceiveAsync(ack) < Frame.HeaderSize || ack[8] != (byte)FrameType.HelloAck)
            throw new InvalidOperationException($"{node.Name} did not complete the handshake: type {ack[8]}");
        return connection;
    }

    /// <summary>Like <see cref="HandshakeAsync"/>, but returns null if the node refuses.</summary>
    public static async Task<RawConnection?> TryHandshakeAsync(KvdProcess node, string? from = null)
    {
        try
        {
            return await HandshakeAsync(node, from: from);
        }
        catch (Exception e) when (e is SocketException or InvalidOperationException)
        {
            return null;
        }
    }

    public static byte[] HelloFrame() => FrameOf(FrameType.Hello, 0, new Hello { Name = "raw" }.Encode);

    public static byte[] FrameOf(FrameType type, ulong requestId, Action<IBufferWriter<byte>> encode)
    {
        var body = new ArrayBufferWriter<byte>();
        encode(body);
        var frame = new ArrayBufferWriter<byte>();
        FrameWriter.Write(frame, type, requestId, body.WrittenSpan);
        return frame.WrittenSpan.ToArray();
    }

    /// <summary>Sends all bytes. Returns false if the node has closed the connection.</summary>
    public async Task<bool> TrySendAsync(ReadOnlyMemory<byte> bytes, CancellationToken cancellation = default)
    {
        try
        {
            while (bytes.Length > 0) bytes = bytes[await _socket.SendAsync(bytes, SocketFlags.None, cancellation)..];
            return true;
        }
        catch (SocketException)
        {
            return false;
        }
    }

    /// <summary>Sends a request and returns the body of its answer, which must arrive in one read.</summary>
    public async Task<byte[]> AskAsync(FrameType type, Action<IBufferWriter<byte>> encode)
    {
        await TrySendAsync(FrameOf(type, 1, encode));
        var answer = new byte[4096];
        return answer[Frame.HeaderSize..await _socket.ReceiveAsync(answer)];
    }

    /// <summary>Returns the type of the next frame, which must arrive in one read.</summary>
    public async Task<FrameType> NextAsync()
    {
        var frame = new byte[1024];
        return await _socket.ReceiveAsync(frame) < Frame.HeaderSize ? throw new InvalidOperationException("no frame came") : (FrameType)frame[Frame.TypeAt];
    }

    /// <summary>Returns the next whole frame.</summary>
    public (FrameType Type, byte[] Body) Receive()
    {
        using var stream = new NetworkStream(_socket) { ReadTimeout = (int)Eventually.Deadline.TotalMilliseconds };
        var header = new byte[Frame.HeaderSize];
        stream.ReadExactly(header);
        var body = new byte[BitConverter.ToInt32(header) + sizeof(int) - header.Length];
        stream.ReadExactly(body);
        return ((FrameType)header[Frame.TypeAt], body);
    }

    /// <summary>Discards input until the node closes the connection. Returns false if it does not within <paramref name="timeout"/>.</summary>
    public async Task<bool> IsClosedWithinAsync(TimeSpan timeout)
    {
        using var deadline = new CancellationTokenSource(timeout);
        var buffer = new byte[4096];
        try
        {
            while (await _socket.ReceiveAsync(buffer, SocketFlags.None, deadline.Token) > 0)
            {
            }

            return true;
        }
        catch (SocketException)
        {
            return true;
        }
        catch (OperationCanceledException)
        {
            return false;
        }
    }

    public void Dispose() => _socket.Dispose();
}
