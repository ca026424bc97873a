using System.Buffers;
using System.Net;
using System.Net.Sockets;
using System.Runtime.ExceptionServices;
using System.Security.Authentication;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Links;

/// <summary>Opens connections to nodes, for clients and for other nodes: DNS lookup, socket, TLS, Hello out, HelloAck or Error in.</summary>
internal static class Dialler
{
    /// <param name="address">See <see cref="NodeAddress"/>.</param>
    /// <param name="patience">
    /// The timeout of each step that takes a round trip: connecting, the TLS handshake, and the answer to the Hello. The DNS lookup does not count.
    /// </param>
    /// <param name="connect">Connects to one IP address. Null: the threads of the runtime serve the connection.</param>
    /// <param name="credentials">Null: the connection is not encrypted, because the cluster is open, or the address is a local socket.</param>
    /// <exception cref="FormatException">That is not an address.</exception>
    /// <exception cref="KvException">
    /// The node refused, with its code; or <see cref="KvError.Unreachable"/>; or <see cref="KvError.Cancelled"/>, by <paramref name="cancellation"/>; or
    /// <see cref="KvError.Overloaded"/>: this process gets no socket now, which says nothing about the node.
    /// </exception>
    public static Task<(FrameConnection Connection, HelloAck Ack)> DialAsync(
        string address, Hello hello, TimeSpan patience, CancellationToken cancellation,
        Func<EndPoint, CancellationToken, Task<(ILink Link, IPEndPoint Remote)>>? connect = null, Credentials? credentials = null) =>
        DialAsync(address, new Call(hello, patience, connect ?? ConnectAsync, credentials), DnsCache.Shared, cancellation);

    internal static async Task<(FrameConnection Connection, HelloAck Ack)> DialAsync(string address, Call call, DnsCache names, CancellationToken cancellation)
    {
        var endpoint = NodeAddress.Parse(address);
        try
        {
            if (endpoint is IPEndPoint only) return await DialAnyAsync([only], call, cancellation).ConfigureAwait(false);
            if (endpoint is DnsEndPoint name)
            {
                var addresses = await names.ResolveAsync(name.Host, call.HasOwnThreads, cancellation).ConfigureAwait(false);
                var dialled = await DialAnyAsync([.. addresses.Select(each => new IPEndPoint(each, name.Port))], call, cancellation).ConfigureAwait(false);
                names.Prefer(name.Host, dialled.Connection.Remote!.Address);
                return dialled;
            }

            var local = await call.StepAsync(
                limit => ConnectAsync(new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified), endpoint, call.HasOwnThreads, limit),
                cancellation)
                .ConfigureAwait(false);
            var connection = new FrameConnection(local, socket => LinkOf(socket, call.HasOwnThreads));
            return await ExchangeHelloAsync(connection, call, cancellation).ConfigureAwait(false);
        }
        catch (Exception exception) when (exception is not KvException)
        {
            throw cancellation.IsCancellationRequested
                ? new KvException(KvError.Cancelled, "cancelled while connecting")
                : FailureOf(exception, address, call.Timeout);
        }
    }

    /// <summary>Another program, or a process that hangs, may accept at one address of a name. Then the node may still answer at another one.</summary>
    private static async Task<(FrameConnection Connection, HelloAck Ack)> DialAnyAsync(List<IPEndPoint> addresses, Call call, CancellationToken cancellation)
    {
        ExceptionDispatchInfo? failedHandshake = null;
        while (true)
        {
            ILink? connected = null;
            try
            {
                var (link, remote) = await HappyEyeballs.ConnectAsync(
                    addresses, async (to, lost) => (await call.StepAsync(limit => call.Connect(to, limit), lost).ConfigureAwait(false)).Link, cancellation)
                    .ConfigureAwait(false);
                connected = addresses.Remove(remote) ? link : null;
                var secured = await SecureAsync(link, call, cancellation).ConfigureAwait(false);
                return await ExchangeHelloAsync(new FrameConnection(secured, remote), call, cancellation).ConfigureAwait(false);
            }
            catch (Exception failure) when (!cancellation.IsCancellationRequested && failure is not KvException { Code: not KvError.ProtocolViolation })
            {
                var isBusy = IsClose(failure) && connected is { HasReceived: true };
                failedHandshake ??= ExceptionDispatchInfo.Capture(isBusy ? new BusyNodeException(failure) : failure);
                if (connected is null || addresses.Count == 0) failedHandshake.Throw();
            }
        }
    }

    private static async Task<ILink> SecureAsync(ILink link, Call call, CancellationToken cancellation)
    {
        if (call.Credentials is not { } credentials) return link;
        try
        {
            var allowsTls12 = TlsPolicy.AllowsTls12(call.Hello);
            return await call.StepAsync(limit => TlsLink.CallAsync(link, credentials, allowsTls12, limit), cancellation)
                .ConfigureAwait(false);
        }
        catch
        {
            link.Dispose();
            throw;
        }
    }

    private static async Task<(FrameConnection Connection, HelloAck Ack)> ExchangeHelloAsync(
        FrameConnection connection, Call call, CancellationToken cancellation)
    {
        try
        {
            var hello = call.Credentials?.For(connection.Key) is { } known ? call.Hello with { AuthProof = known.Secret } : call.Hello;
            return (connection, await call.StepAsync(limit => HandshakeAsync(connection, hello, limit), cancellation).ConfigureAwait(false));
        }
        catch
        {
            connection.Dispose();
            throw;
        }
    }

    internal static Task<(ILink Link, IPEndPoint Remote)> ConnectAsync(EndPoint to, CancellationToken cancellation) =>
        ConnectAsync(to, hasOwnThreads: false, cancellation);

    internal static async Task<(ILink Link, IPEndPoint Remote)> ConnectAsync(EndPoint to, bool hasOwnThreads, CancellationToken cancellation)
    {
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        return (LinkOf(await ConnectAsync(socket, to, hasOwnThreads, cancellation).ConfigureAwait(false), hasOwnThreads), (IPEndPoint)to);
    }

    /// <summary>Connects a node to another one, for a single request.</summary>
    internal static async Task<(ILink Link, IPEndPoint Remote)> ConnectAsPeerAsync(
        EndPoint to, CancellationToken cancellation)
    {
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        await ConnectAsync(socket, to, hasOwnThreads: false, cancellation, isPeer: true).ConfigureAwait(false);
        return (new SocketLink(socket), (IPEndPoint)to);
    }

    private static ILink LinkOf(Socket socket, bool hasOwnThreads) => hasOwnThreads ? new ThreadLink(socket) : new SocketLink(socket);

    private static async Task<Socket> ConnectAsync(
        Socket socket, EndPoint to, bool hasOwnThreads, CancellationToken cancellation, bool isPeer = false)
    {
        try
        {
            if (isPeer) PeerPort.Bind(socket);
            if (hasOwnThreads) await ThreadLink.ConnectAsync(socket, to, cancellation).ConfigureAwait(false);
            else await socket.ConnectAsync(to, cancellation).ConfigureAwait(false);
            return socket;
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }

    private static KvException FailureOf(Exception exception, string address, TimeSpan timeout) => exception switch
    {
        SocketException { SocketErrorCode: SocketError.TooManyOpenSockets or SocketError.NoBufferSpaceAvailable } =>
            new KvException(KvError.Overloaded, $"{address}: this process cannot open a socket: {exception.Message}")
            {
                Advice = "free file descriptors or memory on this host, or try again later",
            },
        KeyMismatchException => new KvException(KvError.Unreachable, $"{address}: {exception.Message}")
        {
            HasOtherKey = true,
            Advice = "if the cluster has changed its key, ask the operator for a new connection string or invitation. If not, check the address",
        },
        AuthenticationException => new KvException(KvError.Unreachable, $"{address}: the TLS handshake failed: {exception.GetBaseException().Message}")
        {
            Advice = "check that kvd listens there, and that the OpenSSL configuration of both hosts allows TLS 1.3 "
                + "with ECDSA P-256. A client without TLS 1.3, as on macOS, Windows 10 and Windows Server 2019, "
                + "needs a node with tls.min_version = 1.2",
        },
        BusyNodeException => new KvException(KvError.Unreachable, $"{address}: {exception.Message}")
        {
            Retryable = true,
            WasClosedEarly = true,
            IsNodeBusy = true,
            Advice = "try again, or with a longer timeout. If this lasts, check the CPU load on the node's host",
        },
        _ => new KvException(KvError.Unreachable, $"{address}: {ReasonOf(exception, timeout)}")
        {
            // A firewall refuses with the same error, and that may pass.
            Retryable = !(exception is SocketException { SocketErrorCode: SocketError.AccessDenied } && NodeAddress.IsPath(address)),
            WasClosedEarly = !NodeAddress.IsPath(address) && IsClose(exception),
        },
    };

    private static bool IsClose(Exception exception) =>
        exception is IOException or SocketException { SocketErrorCode: SocketError.ConnectionReset };

    private static string ReasonOf(Exception exception, TimeSpan timeout) => exception switch
    {
        OperationCanceledException => $"no answer within {timeout.TotalMilliseconds:0} ms",

        // If a local socket does not exist, the message of the system talks about network addresses.
        SocketException { SocketErrorCode: SocketError.AddressNotAvailable } => "no process listens there",
        SocketException { SocketErrorCode: SocketError.AccessDenied } => "permission denied: use sudo, or join the group that may open it",
        SocketException { SocketErrorCode: SocketError.TryAgain or SocketError.NoRecovery } => $"the DNS lookup failed: {exception.Message}",
        _ => exception.Message,
    };

    private static async Task<HelloAck> HandshakeAsync(FrameConnection connection, Hello hello, CancellationToken cancellation)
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

    /// <summary>The arguments of one dial that do not depend on the address.</summary>
    internal sealed record Call(
        Hello Hello, TimeSpan Timeout, Func<EndPoint, CancellationToken, Task<(ILink Link, IPEndPoint Remote)>> Connect, Credentials? Credentials)
    {
        /// <summary>Whether the dial and the connection must work without the thread pool.</summary>
        public bool HasOwnThreads { get; init; }

        public TimeProvider Timers => HasOwnThreads ? TimerThread.Shared : TimeProvider.System;

        /// <exception cref="OperationCanceledException">The step has timed out, or was cancelled.</exception>
        public async Task<T> StepAsync<T>(Func<CancellationToken, Task<T>> step, CancellationToken cancellation)
        {
            using var timeout = new CancellationTokenSource(Timeout, Timers);
            using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation, timeout.Token);
            return await step(limit.Token).ConfigureAwait(false);
        }
    }
}
