using System.Buffers;
using System.Net;
using System.Net.Sockets;
using System.Security.Authentication;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Links;

/// <summary>Opens connections to nodes, for clients and for other nodes: a socket, Hello out, HelloAck or Error in.</summary>
public static class Dialler
{
    /// <param name="address">See <see cref="NodeAddress"/>.</param>
    /// <param name="patience">For the connection and the answer together.</param>
    /// <param name="connect">Null: the threads of the runtime serve the connection.</param>
    /// <param name="credentials">Null: the connection is not encrypted, because the cluster is open, or the address is a local socket.</param>
    /// <exception cref="FormatException">That is not an address.</exception>
    /// <exception cref="KvException">
    /// The node refused, with its code; or <see cref="KvError.Unreachable"/>; or <see cref="KvError.Cancelled"/>, by <paramref name="cancellation"/>; or
    /// <see cref="KvError.Overloaded"/>: this process gets no socket now, which says nothing about the node.
    /// </exception>
    public static async Task<(FrameConnection Connection, HelloAck Ack)> DialAsync(
        string address, Hello hello, TimeSpan patience, CancellationToken cancellation,
        Func<EndPoint, CancellationToken, Task<(ILink Link, IPEndPoint Remote)>>? connect = null, Credentials? credentials = null)
    {
        var endpoint = NodeAddress.Parse(address);
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        limit.CancelAfter(patience);
        FrameConnection? connection = null;
        try
        {
            connection = endpoint is UnixDomainSocketEndPoint local
                ? new FrameConnection(await ConnectAsync(new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified), local, limit.Token).ConfigureAwait(false))
                : await ConnectAsync(endpoint, connect ?? ConnectAsync, credentials, limit.Token).ConfigureAwait(false);
            if (credentials?.For(connection.Key) is { } known) hello = hello with { AuthProof = known.Secret };
            return (connection, await GreetAsync(connection, hello, limit.Token).ConfigureAwait(false));
        }
        catch (Exception exception)
        {
            connection?.Dispose();
            if (exception is KvException) throw;
            if (exception is SocketException { SocketErrorCode: SocketError.TooManyOpenSockets or SocketError.NoBufferSpaceAvailable })
                throw new KvException(KvError.Overloaded, $"{address}: this process gets no socket now: {exception.Message}") { Advice = "free descriptors or memory on this host; that may also pass by itself" };
            if (cancellation.IsCancellationRequested) throw new KvException(KvError.Cancelled, "given up while connecting");
            var why = exception is OperationCanceledException ? $"no answer within {patience.TotalMilliseconds:0} ms" : ReasonOf(exception);
            var hasOtherKey = exception is AuthenticationException;
            throw new KvException(KvError.Unreachable, $"{address}: {why}")
            {
                HasOtherKey = hasOtherKey,
                Advice = hasOtherKey ? "if the cluster has changed its key, ask its operator for a new line or invitation. If not, check the address" : "",
            };
        }
    }

    private static async Task<FrameConnection> ConnectAsync(
        EndPoint to, Func<EndPoint, CancellationToken, Task<(ILink Link, IPEndPoint Remote)>> connect, Credentials? credentials, CancellationToken cancellation)
    {
        var (link, remote) = await connect(to, cancellation).ConfigureAwait(false);
        if (credentials is null) return new FrameConnection(link, remote);
        try
        {
            return new FrameConnection(await TlsLink.CallAsync(link, credentials, cancellation).ConfigureAwait(false), remote);
        }
        catch
        {
            link.Dispose();
            throw;
        }
    }

    private static async Task<(ILink Link, IPEndPoint Remote)> ConnectAsync(EndPoint to, CancellationToken cancellation)
    {
        var socket = await ConnectAsync(new Socket(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true }, to, cancellation).ConfigureAwait(false);
        var remote = (IPEndPoint)socket.RemoteEndPoint!;
        return (new SocketLink(socket), remote);
    }

    private static async Task<Socket> ConnectAsync(Socket socket, EndPoint to, CancellationToken cancellation)
    {
        try
        {
            await socket.ConnectAsync(to, cancellation).ConfigureAwait(false);
            return socket;
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }

    private static string ReasonOf(Exception exception) => exception switch
    {
        // If a local socket does not exist, the message of the system talks about network addresses.
        SocketException { SocketErrorCode: SocketError.AddressNotAvailable } => "nobody listens there",
        SocketException { SocketErrorCode: SocketError.AccessDenied } => "permission denied: use sudo, or join the group that may open it",
        AuthenticationException => "whoever answers there does not have the key of this cluster",
        _ => exception.Message,
    };

    private static async Task<HelloAck> GreetAsync(FrameConnection connection, Hello hello, CancellationToken cancellation)
    {
        using (var body = new FrameBuffer())
        {
            hello.Encode(body);
            connection.TrySend(FrameType.Hello, 0, body.Written);
        }

        while (true)
        {
            var read = await connection.Input.ReadAsync(cancellation).ConfigureAwait(false);
            var buffer = read.Buffer;
            if (TryReadAnswer(ref buffer, out var ack))
            {
                connection.Input.AdvanceTo(buffer.Start);
                return ack;
            }

            connection.Input.AdvanceTo(buffer.Start, buffer.End);
            if (read.IsCompleted) throw new IOException("the connection was closed during the handshake");
        }
    }

    private static bool TryReadAnswer(ref ReadOnlySequence<byte> buffer, out HelloAck ack)
    {
        ack = null!;
        try
        {
            Frame frame;
            do
            {
                if (!FrameReader.TryRead(ref buffer, Limits.HandshakeFrameBytes, out frame)) return false;
            }
            while (frame.Type is not (FrameType.Error or FrameType.HelloAck));

            using var body = FrameBody.Open(frame, Limits.HandshakeFrameBytes);
            if (frame.Type == FrameType.Error) throw new KvException(ErrorReply.Decode(body.Span), Outcome.None);
            ack = HelloAck.Decode(body.Span);
            return ack.Version is >= ProtocolVersion.Min and <= ProtocolVersion.Max
                ? true
                : throw new KvException(KvError.UnsupportedVersion, $"the server chose version {ack.Version}, which was not offered");
        }
        catch (WireException exception)
        {
            throw new KvException(KvError.ProtocolViolation, $"not a kvd server: {exception.Message}");
        }
    }
}
