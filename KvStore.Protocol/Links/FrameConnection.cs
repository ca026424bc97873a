using System.IO.Pipelines;
using System.Net;
using System.Net.Sockets;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Links;

/// <summary>
/// A connection that carries frames, at either end, over TCP or a local socket. Many threads send, and one loop receives. Sent frames are queued, so that those
/// of many threads leave in one system call.
/// </summary>
internal sealed class FrameConnection : IDisposable
{
    private readonly ILink _link;
    private long _lastReceivedMs = Environment.TickCount64;
    private long _lastSentBytes;
    private long _lastProgressMs = Environment.TickCount64;
    private readonly Lock _gate = new();
    private int _closed;
    private bool _disposed;
    private bool _receiving;

    /// <param name="socket">A connected socket, which the connection then owns.</param>
    /// <param name="serve">Makes the link. Null: a <see cref="SocketLink"/>.</param>
    /// <exception cref="SocketException">The other side is gone already. The socket stays the caller's.</exception>
    public FrameConnection(Socket socket, Func<Socket, ILink>? serve = null)
        : this(RemoteOf(socket), () =>
        {
            if (socket.AddressFamily != AddressFamily.Unix) socket.NoDelay = true;
            return serve is null ? new SocketLink(socket) : serve(socket);
        })
    {
    }

    /// <param name="link">The link, which the connection then owns.</param>
    /// <param name="remote">The address of the other side.</param>
    public FrameConnection(ILink link, IPEndPoint remote)
        : this(PlainAddressOf(remote), () => link)
    {
    }

    private FrameConnection(IPEndPoint? remote, Func<ILink> link)
    {
        Remote = remote;
        _link = link();
        Outgoing = new OutgoingQueue(_link, cause =>
        {
            Volatile.Write(ref _closed, 1);
            OnBroken?.Invoke(cause);
        }, () => OnTaken?.Invoke());
    }

    /// <summary>Whether this is a local socket. The other side is then a process of this host, and may do what the socket's file allows.</summary>
    public bool IsLocal => Remote is null;

    /// <summary>The received bytes. Only the receiving loop may read them: see <see cref="ReceiveAsync"/>.</summary>
    public PipeReader Input => _link.Input;

    /// <summary>The address of the other side, with IPv4 addresses unmapped. Null over a local socket.</summary>
    public IPEndPoint? Remote { get; }

    /// <summary>The host on the other side, for logs. It omits the ephemeral port.</summary>
    public string RemoteName => IsLocal ? "the local socket" : Remote!.Address.ToString();

    /// <summary>Bytes handed to <see cref="TrySend"/> that the socket has not taken.</summary>
    public long PendingBytes => Outgoing.Enqueued - _link.BytesSent;

    /// <summary><see cref="TrySend"/> refuses while more than this waits for the socket.</summary>
    public long MostPendingBytes { get; init; } = 64L << 20;

    public bool IsClosed => Volatile.Read(ref _closed) != 0;

    /// <summary>When something was last received (<see cref="Environment.TickCount64"/>), as the receiver recorded it with <see cref="Touch"/>.</summary>
    public long LastReceivedMs => Volatile.Read(ref _lastReceivedMs);

    /// <summary>Milliseconds since <see cref="LastReceivedMs"/>.</summary>
    public long SilentMs => Environment.TickCount64 - LastReceivedMs;

    /// <summary>Whether the connection uses TLS, so that a third party can neither read it nor pose as the server.</summary>
    public bool IsEncrypted => _link is TlsLink;

    /// <inheritdoc cref="TlsLink.Key"/>
    public KeyPin Key => (_link as TlsLink)?.Key ?? default;

    /// <inheritdoc cref="TlsLink.WantedOtherKey"/>
    public bool WantedOtherKey => _link is TlsLink { WantedOtherKey: true };

    /// <inheritdoc cref="ILink.TakesTurns"/>
    public bool TakesTurns => _link.TakesTurns;

    /// <inheritdoc cref="ILink.EmptyReads"/>
    internal int EmptyReads => _link.EmptyReads;

    /// <inheritdoc cref="ILink.Prioritize"/>
    internal void Prioritize(LinkPriority priority) => _link.Prioritize(priority);

    /// <summary>The largest length field accepted; raised once the handshake is done.</summary>
    public int FrameLimit { get; set; } = Limits.HandshakeFrameBytes;

    internal OutgoingQueue Outgoing { get; }

    /// <summary>Called when <see cref="PendingBytes"/> has fallen, on any thread. It must not block or throw.</summary>
    public Action? OnTaken { get; set; }

    /// <summary>Called when the socket accepts no more bytes, with the cause if there is one.</summary>
    internal Action<Exception?>? OnBroken { get; set; }

    /// <summary>
    /// Queues a frame. Returns false if the connection is closed, its queue is full, or the frame is too large. Then no byte of it is ever sent.
    /// </summary>
    public bool TrySend(FrameType type, ulong requestId, ReadOnlySpan<byte> body, in FrameOptions options = default)
    {
        if (IsClosed || PendingBytes > MostPendingBytes || body.Length > Limits.FrameBytes - Frame.MostOptionalBytes - Frame.HeaderSize) return false;
        var frame = OutgoingQueue.Scratch;
        try
        {
            ulong offset = 0;
            var rest = FrameWriter.WriteStart(frame, type, requestId, body, options);
            return Outgoing.TryAppend(frame.Written, ref offset, rest);
        }
        finally
        {
            frame.Clear();
        }
    }

    /// <summary>Restarts the measurement of silence, because something arrived, or because this side does not read.</summary>
    public void Touch() => Volatile.Write(ref _lastReceivedMs, Environment.TickCount64);

    /// <summary>Milliseconds for which bytes have been waiting and the socket took none; 0 when nothing waits.</summary>
    public long StalledMs()
    {
        var sent = _link.BytesSent;
        var now = Environment.TickCount64;
        if (PendingBytes == 0 || sent != _lastSentBytes)
        {
            _lastSentBytes = sent;
            _lastProgressMs = now;
        }

        return now - _lastProgressMs;
    }

    /// <summary>
    /// Puts TLS on top of this connection, for a client that has begun the handshake. Call it only within <see cref="ReceiveAsync"/>, which has to last as
    /// long.
    /// </summary>
    /// <exception cref="IOException">The connection has ended.</exception>
    /// <exception cref="System.Security.Authentication.AuthenticationException">That was no TLS.</exception>
    public async Task<FrameConnection> SecureAsync(IReadOnlyList<TlsKey> keys, Func<Task> takeTurn, CancellationToken cancellation) =>
        new(await TlsLink.AnswerAsync(_link, keys, cancellation, takeTurn).ConfigureAwait(false), Remote!) { MostPendingBytes = MostPendingBytes };

    /// <summary>Runs the loop that reads <see cref="Input"/>; not at all once the connection is closed. One at a time.</summary>
    public async Task ReceiveAsync(Func<Task> loop)
    {
        lock (_gate)
        {
            if (_disposed) return;
            _receiving = true;
        }

        try
        {
            await loop().ConfigureAwait(false);
        }
        finally
        {
            bool disposed;
            lock (_gate)
            {
                _receiving = false;
                disposed = _disposed;
            }

            if (disposed) _link.Input.Complete();
        }
    }

    public void Dispose()
    {
        bool receiving;
        lock (_gate)
        {
            if (_disposed) return;
            _disposed = true;
            Volatile.Write(ref _closed, 1);
            receiving = _receiving;
        }

        // The receiving loop may be reading the pipe's memory. If the pipe were completed here, that memory could serve another connection meanwhile. So the
        // loop is woken, and completes its side itself.
        if (receiving) _link.Input.CancelPendingRead();
        else _link.Input.Complete();
        Outgoing.Dispose();
        _link.Dispose();
    }

    /// <summary>Waits up to a second for the queued frames to leave, then closes.</summary>
    public async Task CloseAfterSendingAsync()
    {
        using var timeout = new CancellationTokenSource(TimeSpan.FromSeconds(1));
        try
        {
            while (PendingBytes > 0 && !IsClosed) await Task.Delay(TimeSpan.FromMilliseconds(5), timeout.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            // The other side does not read them, so they are dropped.
        }

        Dispose();
    }

    /// <summary>Unmaps an IPv4 address that arrived on a dual-stack socket.</summary>
    public static IPEndPoint PlainAddressOf(IPEndPoint remote) =>
        remote.Address.IsIPv4MappedToIPv6 ? new IPEndPoint(remote.Address.MapToIPv4(), remote.Port) : remote;

    private static IPEndPoint? RemoteOf(Socket socket) => socket.AddressFamily == AddressFamily.Unix
        ? null
        : PlainAddressOf(socket.RemoteEndPoint as IPEndPoint ?? throw new SocketException((int)SocketError.NotConnected));
}
