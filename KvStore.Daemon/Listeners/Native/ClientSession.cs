using KvStore.Core.Io;
using KvStore.Core.Node.Requests;
using KvStore.Core.Node.Runtime;
using KvStore.Daemon.Framing;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Listeners.Native;

/// <summary>One client connection after the handshake. It reads requests in order, and sends replies as they are ready.</summary>
internal sealed class ClientSession : IClientConnection, IReplySink, IDisposable
{
    private const uint DefaultDeadlineMs = 5_000;
    private const uint MaxDeadlineMs = 3_600_000;
    private const int MaxSilenceMs = 3 * Limits.PingAfterMs;

    /// <summary>
    /// The session takes few requests until the first replies show how large they are. 1,024 gets of a large value would keep this node and the primary busy
    /// for seconds, although the client may never read the replies.
    /// </summary>
    private const int FirstExpectedReplyBytes = 1 << 20;

    /// <summary>While no reply comes, the expected size falls by an eighth in each such interval.</summary>
    private const int ExpectLessEveryMs = 15;

    /// <summary>The time that an evicted client has to close its connection.</summary>
    private static readonly TimeSpan s_evictionTimeout = TimeSpan.FromSeconds(1);

    private readonly FrameConnection _connection;
    private readonly IListenerHost _host;
    private readonly IClock _clock;
    private readonly FrameOptions _replyOptions;
    private readonly ClientAddress _address;
    private readonly ClientMemory.Account _memory;
    private readonly ClientMemory.Buffered _unread;
    private readonly ClientMemory.Buffered _arriving;
    private PollSink? _polls;
    private QueueProbe _probe;
    private ulong _topologyVersion;
    private int _pending;
    private int _expectedReplyBytes = FirstExpectedReplyBytes;
    private long _expectLessAtMs;
    private int _isEvicted;

    /// <summary>There was no memory for a reply.</summary>
    private volatile bool _isBehind;

    /// <param name="compress">Whether the client accepts compressed replies.</param>
    /// <param name="topologyVersion">The version that the client got in the handshake.</param>
    public ClientSession(FrameConnection connection, IListenerHost host, Login login, ClientMemory memory, IClock clock, bool compress, ulong topologyVersion)
    {
        (_connection, _host, Login, _clock, _topologyVersion) = (connection, host, login, clock, topologyVersion);
        _replyOptions = new FrameOptions(Compress: compress);
        _address = ClientAddress.Of(_connection.Remote);
        _memory = new ClientMemory.Account(memory, _address.Host);
        (_unread, _arriving) = (new ClientMemory.Buffered(_memory), new ClientMemory.Buffered(_memory));
        _connection.OnTaken = CountUnread;
    }

    internal enum KeepAlive
    {
        None,
        Ping,
        Close,
    }

    /// <inheritdoc cref="Hello.WriteOrigin"/>
    public WriteOrigin WriteOrigin { get; init; }

    /// <inheritdoc cref="RequestContext.IsRestore"/>
    public bool IsRestore { get; init; }

    public Login Login { get; }

    public ulong Host => _address.Host;

    public int Pending => Volatile.Read(ref _pending);

    public long SilentMs => _connection.SilentMs;

    public bool IsOpen => !_connection.IsClosed;

    public int CapacityBytes
    {
        get
        {
            var unread = _connection.PendingBytes;
            return (int)Math.Max(Math.Max(0, ClientMemory.StepBytes - unread), _unread.CapacityBeside(unread));
        }
    }

    /// <summary>Receives until the client disconnects.</summary>
    public Task RunAsync(LargeFrames large) => FrameReceiver.RunAsync(_connection, Handle, HasCapacity, large, RefuseLarge, _arriving.TrySet);

    public void Reply(ulong requestId, in Answer answer)
    {
        // The estimate is the largest of the latest replies. An error does not say how large the reply would have been. Two threads may lose an update.
        var expected = Volatile.Read(ref _expectedReplyBytes);
        if (answer.Type != FrameType.Error) Volatile.Write(ref _expectedReplyBytes, Math.Max(answer.Body.Length, expected - (expected / 8)));
        Send(requestId, answer);
        Interlocked.Decrement(ref _pending);
    }

    private void Send(ulong requestId, in Answer answer)
    {
        var body = answer.Body;
        _host.CountFrameSent();

        // A client may leave while it waits for changes. That ends its request, but is no failure.
        if (answer.Type == FrameType.Error && IsOpen)
            _host.Activity.OnError(Login.Principal?.Author, answer.Error.Code);

        // The reply to a write is sent in any case: it is small, and must not become a refusal.
        var fits = _unread.TrySet(_connection.PendingBytes + body.Length);
        if (!fits) _isBehind = true;
        if (!fits && answer.Type.IsReadReply())
        {
            RefuseAsOverloaded(requestId, OverloadCause.UnreadAnswers);
        }
        else if (!_connection.TrySend(answer.Type, requestId, body, _replyOptions) && body.Length > Limits.ReplyBytes)
        {
            _connection.SendError(requestId, KvError.TooLarge, "the answer is larger than a frame may be: ask for less at a time");
        }
    }

    public bool TryKeep(int bytes) => _memory.TryKeep(bytes);

    public void Forget(int bytes) => _memory.Forget(bytes);

    public void Announce(int bytes) => Volatile.Write(ref _expectedReplyBytes, Math.Max(bytes, Volatile.Read(ref _expectedReplyBytes)));

    /// <summary>Refuses a request, or with id 0 the connection, and logs it.</summary>
    public void RefuseAsOverloaded(ulong requestId, string reason, bool hasEffect = false)
    {
        _host.NoteOverload(reason);
        _connection.SendError(requestId, KvError.Overloaded, reason, hasEffect);
    }

    public void Tick()
    {
        var keepAlive = KeepAliveFor(SilentMs, _connection.StalledMs());
        AnnounceTopology(_host.TopologyVersion);
        CountUnread();
        if (keepAlive == KeepAlive.Ping) _connection.TrySend(FrameType.Ping, 0, default);
        if (keepAlive == KeepAlive.Close) Close();
    }

    /// <summary>The Goodbye tells the client that its unanswered requests have no effect.</summary>
    public async Task DrainAsync()
    {
        while (Pending > 0 && IsOpen) await Task.Delay(TimeSpan.FromMilliseconds(1));
        _connection.TrySend(FrameType.Goodbye, 0, default);
    }

    public async Task EvictAsync()
    {
        // This is a full barrier: either DrainAsync counts a concurrent request as pending, or the request sees the flag.
        Interlocked.Exchange(ref _isEvicted, 1);
        var timeout = Task.Delay(s_evictionTimeout);
        _ = DrainAsync();
        while (IsOpen && !timeout.IsCompleted) await Task.Delay(TimeSpan.FromMilliseconds(10));
        Close();
    }

    public void Close() => _connection.Dispose();

    /// <summary>Returns the memory of the closed connection. Requests may still be in flight.</summary>
    public void Dispose()
    {
        _unread.Dispose();
        _arriving.Dispose();
        _memory.Dispose();
    }

    /// <summary>Requests in flight do not count as a sign of life: one may wait for a minute on a connection that is long gone.</summary>
    internal static KeepAlive KeepAliveFor(long silentMs, long stalledMs) =>
        silentMs > MaxSilenceMs || stalledMs > Limits.StalledConnectionMs ? KeepAlive.Close : silentMs > Limits.PingAfterMs ? KeepAlive.Ping : KeepAlive.None;

    private void CountUnread() => _unread.TrySet(_connection.PendingBytes);

    private void AnnounceTopology(ulong version)
    {
        if (Interlocked.Exchange(ref _topologyVersion, version) == version) return;
        using var body = new FrameBuffer();
        new TopologyChanged(version).Encode(body);
        _connection.TrySend(FrameType.TopologyChanged, 0, body.Written);
    }

    /// <summary>Whether to read another request. After a reply has found no memory, the client must read the others first.</summary>
    private bool HasCapacity()
    {
        var unread = _connection.PendingBytes;

        // Pongs and refusals were sent without being counted.
        if (unread > ClientMemory.StepBytes && !_unread.TrySet(unread)) _isBehind = true;
        if (_isBehind) _isBehind = unread > ClientMemory.StepBytes;
        var expected = Volatile.Read(ref _expectedReplyBytes);
        if (!_isBehind && Pending < Limits.PendingRequests && unread + ((long)Pending * expected) < Limits.PendingReplyBytes) return true;

        // Requests may wait long for other reasons than memory, and reveal nothing about the size of their replies meanwhile.
        var nowMs = Environment.TickCount64;
        if (unread > 0 || nowMs < _expectLessAtMs) return false;
        _expectLessAtMs = nowMs + ExpectLessEveryMs;
        Volatile.Write(ref _expectedReplyBytes, expected - (expected / 8));
        return false;
    }

    private bool RefuseLarge(in Frame frame)
    {
        _host.CountFrameReceived();
        var hasEffect = frame.Type.HasEffect();
        var message = _host.NoteOverload(OverloadCause.Memory, hasEffect ? RequestKind.Put : RequestKind.Get);
        _connection.SendError(frame.RequestId, KvError.Overloaded, message, hasEffect);
        return true;
    }

    private bool Handle(in Frame frame)
    {
        _host.CountFrameReceived();
        switch (frame.Type)
        {
            case FrameType.Ping:
                _connection.TrySend(FrameType.Pong, frame.RequestId, default);
                return true;
            case FrameType.Pong:
                _probe.OnPong(StandingQueue.TargetNs(_host.BaseWriteNs), _clock.BootTimeNs);
                return true;
            case FrameType.Hello:
                _connection.SendError(0, KvError.InvalidRequest, "a second Hello");
                return false;
            case var _ when frame.RequestId == 0:
                // An error with id 0 says that the connection is being closed.
                _connection.SendError(0, KvError.InvalidRequest, "a request with id 0");
                return false;
            default:
                return Submit(frame);
        }
    }

    /// <summary>False ends the connection.</summary>
    private bool Submit(in Frame frame)
    {
        Interlocked.Increment(ref _pending);
        var remainingMs = (frame.DeadlineMs == 0 ? DefaultDeadlineMs : Math.Min(frame.DeadlineMs, MaxDeadlineMs)) - (long)frame.WaitedMs;
        var isEvicted = Volatile.Read(ref _isEvicted) != 0;
        if (isEvicted || remainingMs <= 0)
        {
            var (id, hasEffect) = (frame.RequestId, frame.Type.HasEffect());
            if (isEvicted) RefuseAsOverloaded(id, "this connection ends, because clients of another host need its connection slot", hasEffect);
            else _connection.SendError(id, KvError.DeadlineExceeded, "too many earlier requests of the connection were not answered in time", hasEffect);
            Interlocked.Decrement(ref _pending);
            return true;
        }

        using var body = FrameBody.Open(frame, _connection.FrameLimit);

        // The connections are checked only once a second, and a waiter takes its lock by an ordinary write.
        if (!Login.Revalidate() || Login.Principal is not { } principal)
        {
            // The token has ended, or the cluster has been secured, and a client with a token reconnects. A Goodbye
            // would claim that earlier requests in flight have no effect.
            if (Pending == 1) _connection.TrySend(FrameType.Goodbye, 0, default);
            Interlocked.Decrement(ref _pending);
            return false;
        }

        var isPoll = frame.Type == FrameType.Changes;
        if (isPoll) Interlocked.Decrement(ref _pending);
        var nowNs = _clock.BootTimeNs;
        if (frame.Type == FrameType.Write && Pending > 1 && _probe.OnWrite(nowNs)) _connection.TrySend(FrameType.Ping, 0, default);
        var context = new RequestContext
        {
            Sink = isPoll ? _polls ??= new PollSink(this) : this,
            Id = frame.RequestId,
            DeadlineNs = nowNs + (remainingMs * 1_000_000),
            IsExcess = frame.Type == FrameType.Write && _probe.TryShed(
                _connection.EmptyReads, StandingQueue.TargetNs(_host.BaseWriteNs, body.Span.Length), nowNs),
            IsRestore = IsRestore,
            Principal = principal,
            Author = WriteOrigin.IsManual ? principal.ManualAuthor(WriteOrigin) : null,
            Client = _address,
            Trace = frame.Trace,
        };
        _host.Handle(new RequestFrame { Type = frame.Type, Body = body.Span, Context = context });
        return true;
    }

    /// <summary>
    /// Answers the polls of watches. They do not count as pending, because they may wait long, and would stop the connection and delay a drain. The node limits
    /// their number. A connection that ends drops them.
    /// </summary>
    private sealed class PollSink(ClientSession session) : IReplySink
    {
        public bool IsOpen => session.IsOpen;

        public int CapacityBytes => session.CapacityBytes;

        public void Reply(ulong requestId, in Answer answer) => session.Send(requestId, answer);

        public bool TryKeep(int bytes) => session.TryKeep(bytes);

        public void Forget(int bytes) => session.Forget(bytes);
    }
}
