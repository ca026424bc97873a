using System.ComponentModel;
using System.IO.Pipelines;
using System.Net;
using System.Net.Sockets;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Links;

/// <summary>
/// A connection that carries frames, at either end, over TCP or a local socket: many threads send, one loop receives.
/// What is sent gathers in a queue; many frames of many threads leave in one system call.
/// </summary>
public sealed class FrameConnection : IDisposable
{
    private readonly ILink _link;
    private long _lastReceivedMs = Environment.TickCount64;
    private long _lastSentBytes;
    private long _lastProgressMs = Environment.TickCount64;
    private readonly Lock _gate = new();
    private int _closed;
    private bool _disposed;
    private bool _receiving;

    /// <param name="socket">Connected, and taken over.</param>
    /// <param name="serve">Makes the link. Null: a <see cref="SocketLink"/>.</param>
    /// <exception cref="SocketException">The other side is gone already. The socket stays the caller's.</exception>
    public FrameConnection(Socket socket, Func<Socket, ILink>? serve = null)
        : this(socket.AddressFamily == AddressFamily.Unix ? null : PlainAddressOf(socket.RemoteEndPoint as IPEndPoint ?? throw new SocketException((int)SocketError.NotConnected)), () =>
        {
            if (socket.AddressFamily != AddressFamily.Unix) socket.NoDelay = true;
            return serve is null ? new SocketLink(socket) : serve(socket);
        })
    {
    }

    /// <param name="link">Taken over.</param>
    /// <param name="remote">Where it leads.</param>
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

    /// <summary>Over a local socket: the other side is a process of this host, and may do what the socket's file allows.</summary>
    public bool IsLocal => Remote is null;

    /// <summary>What has been received. Only for whoever receives: see <see cref="ReceiveAsync"/>.</summary>
    public PipeReader Input => _link.Input;

    /// <summary>The other side, an IPv4 address as one. Null over a local socket.</summary>
    public IPEndPoint? Remote { get; }

    /// <summary>The host on the other side, for logs. Without its port, which is another one each time and names nothing.</summary>
    public string RemoteName => IsLocal ? "the local socket" : Remote!.Address.ToString();

    /// <summary>Bytes handed to <see cref="TrySend"/> that the socket has not taken.</summary>
    public long PendingBytes => Outgoing.Enqueued - _link.BytesSent;

    /// <summary><see cref="TrySend"/> refuses while more than this waits for the socket.</summary>
    public long MostPendingBytes { get; init; } = 64L << 20;

    public bool IsClosed => Volatile.Read(ref _closed) != 0;

    /// <summary>When something was received last (<see cref="Environment.TickCount64"/>), as far as the receiver has told: <see cref="Touch"/>.</summary>
    public long LastReceivedMs => Volatile.Read(ref _lastReceivedMs);

    /// <summary>Milliseconds since <see cref="LastReceivedMs"/>.</summary>
    public long SilentMs => Environment.TickCount64 - LastReceivedMs;

    /// <summary>Whether nobody between the two sides can read it, or pose as the side that was called.</summary>
    public bool IsEncrypted => _link is TlsLink;

    /// <inheritdoc cref="TlsLink.Key"/>
    public KeyPin Key => (_link as TlsLink)?.Key ?? default;

    /// <inheritdoc cref="TlsLink.WantedOtherKey"/>
    public bool WantedOtherKey => _link is TlsLink { WantedOtherKey: true };

    /// <inheritdoc cref="ILink.TakesTurns"/>
    public bool TakesTurns => _link.TakesTurns;

    /// <summary>The largest length field accepted; raised once the handshake is done.</summary>
    public int FrameLimit { get; set; } = Limits.HandshakeFrameBytes;

    /// <summary>A server sets it before the handshake, if the client is of an older release.</summary>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public FrameChecksum Checksum { get; set; }

    internal OutgoingQueue Outgoing { get; }

    /// <summary>Told when <see cref="PendingBytes"/> has fallen. Any thread; must not block or throw.</summary>
    public Action? OnTaken { get; set; }

    /// <summary>Told when the socket takes nothing any more, with the cause if there is one.</summary>
    internal Action<Exception?>? OnBroken { get; set; }

    /// <summary>Queues a frame. False when the connection is closed, too much waits already, or it is larger than a frame may be: then no byte of it is sent, ever.</summary>
    public bool TrySend(FrameType type, ulong requestId, ReadOnlySpan<byte> body, in FrameOptions options = default)
    {
        if (IsClosed || PendingBytes > MostPendingBytes || body.Length > Limits.FrameBytes - Frame.MostOptionalBytes - Frame.HeaderSize) return false;
        var frame = OutgoingQueue.Scratch;
        try
        {
            FrameWriter.Write(frame, type, requestId, body, options);
            if (Checksum == FrameChecksum.Xxh3) LegacyChecksum.Seal(frame.From(0));
            return Outgoing.TryAppend(frame.Written);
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

    /// <summary>Puts TLS on top of this connection, for a caller that has begun to speak it. Only within <see cref="ReceiveAsync"/>, which has to last as long.</summary>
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

        // The receiving loop may be reading bytes in the pipe's memory: completed here, that memory would serve another connection under its
        // eyes. So the loop is woken and completes its side itself.
        if (receiving) _link.Input.CancelPendingRead();
        else _link.Input.Complete();
        Outgoing.Dispose();
        _link.Dispose();
    }

    /// <summary>Lets what was queued leave, then closes.</summary>
    public async Task CloseAfterSendingAsync()
    {
        using var timeout = new CancellationTokenSource(TimeSpan.FromSeconds(1));
        try
        {
            while (PendingBytes > 0 && !IsClosed) await Task.Delay(TimeSpan.FromMilliseconds(5), timeout.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            // It does not take them: it is closed without.
        }

        Dispose();
    }

    /// <summary>An IPv4 address as one, also if the port is open for IPv6.</summary>
    public static IPEndPoint PlainAddressOf(IPEndPoint remote) => remote.Address.IsIPv4MappedToIPv6 ? new IPEndPoint(remote.Address.MapToIPv4(), remote.Port) : remote;
}
