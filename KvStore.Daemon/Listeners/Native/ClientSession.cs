using System.Buffers.Binary;
using System.Net;
using KvStore.Core.Io;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Node.Requests;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Ring;
using KvStore.Daemon.Hosting;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Listeners.Native;

/// <summary>One client connection after the handshake: requests in, replies out in any order.</summary>
internal sealed class ClientSession : IReplySink, IDisposable
{
    private const uint DefaultDeadlineMs = 5_000;

    /// <summary>No client can make a request live longer than this.</summary>
    private const uint LongestDeadlineMs = 3_600_000;

    /// <summary>
    /// Until the first answers show how large they are, few requests are taken. 1,024 gets of a large value would keep this node and the primary busy for
    /// seconds, although the client may never read the answers.
    /// </summary>
    private const int FirstExpectedReplyBytes = 1 << 20;

    /// <summary>As long as no answer comes, each of them is expected to be an eighth smaller after this time.</summary>
    private const int ExpectLessEveryMs = 15;

    /// <summary>For a client to close its connection after a Goodbye.</summary>
    private static readonly TimeSpan GoodbyeTimeout = TimeSpan.FromSeconds(1);

    private readonly NodeHost _host;
    private readonly IClock _clock;
    private readonly FrameOptions _replyOptions;
    private readonly ClientAddress _address;
    private readonly ClientMemory.Account _memory;
    private readonly ClientMemory.Buffered _unread;
    private readonly ClientMemory.Buffered _arriving;
    private ulong _topologyVersion;
    private Topology? _lookedAt;
    private int _pending;
    private int _expectedReplyBytes = FirstExpectedReplyBytes;
    private long _expectLessAtMs;
    private int _isLeaving;

    /// <summary>There was no memory for an answer.</summary>
    private volatile bool _isBehind;

    /// <param name="connection">Answers go there; its owner closes it.</param>
    /// <param name="host">Gets the requests.</param>
    /// <param name="clock">For deadlines.</param>
    /// <param name="compress">Whether the client accepts it.</param>
    /// <param name="memory">Of all clients.</param>
    /// <param name="topologyVersion">That the client was told of.</param>
    public ClientSession(FrameConnection connection, NodeHost host, IClock clock, bool compress, ClientMemory memory, ulong topologyVersion)
    {
        (Connection, _host, _clock, _topologyVersion) = (connection, host, clock, topologyVersion);
        _replyOptions = new FrameOptions(Compress: compress);
        _address = AddressOf(connection.Remote);
        _memory = new ClientMemory.Account(memory, _address.Host);
        (_unread, _arriving) = (new ClientMemory.Buffered(_memory), new ClientMemory.Buffered(_memory));
        connection.OnTaken = CountUnread;
    }

    public FrameConnection Connection { get; }

    public required Access Access { get; set; }

    /// <summary>That it has shown.</summary>
    public ReadOnlyMemory<byte> Secret { get; init; }

    /// <inheritdoc cref="ClientAddress.Host"/>
    public ulong Host => _address.Host;

    /// <summary>Its place is for somebody else: it takes no more requests.</summary>
    public bool IsLeaving => Volatile.Read(ref _isLeaving) != 0;

    /// <summary>Requests that are not answered.</summary>
    public int Pending => Volatile.Read(ref _pending);

    /// <summary>Any thread. The client may be gone: then nobody is waiting.</summary>
    public void Reply(ulong requestId, in Answer answer)
    {
        var body = answer.Body;
        _host.CountFrameSent();

        // The largest of the latest answers. A refusal does not say how large the answer would have been. Two threads may lose one of their two; it is an
        // estimate.
        var expected = Volatile.Read(ref _expectedReplyBytes);
        if (answer.Type != FrameType.Error) Volatile.Write(ref _expectedReplyBytes, Math.Max(body.Length, expected - (expected / 8)));

        // The answer to a write is sent in any case: it is small, and must not become a refusal.
        var fits = _unread.TrySet(Connection.PendingBytes + body.Length);
        if (!fits) _isBehind = true;
        if (!fits && answer.Type is FrameType.GetReply or FrameType.ScanReply or FrameType.ExportReply or FrameType.ConflictsReply) Refuse(requestId);
        else if (!Connection.TrySend(answer.Type, requestId, body, _replyOptions) && body.Length > Limits.ReplyBytes)
            ServerReplies.SendError(Connection, requestId, KvError.TooLarge, "the answer is larger than a frame may be: ask for less at a time");
        Interlocked.Decrement(ref _pending);
    }

    public bool IsOpen => !Connection.IsClosed;

    public int CapacityBytes
    {
        get
        {
            var unread = Connection.PendingBytes;
            return (int)Math.Max(Math.Max(0, ClientMemory.StepBytes - unread), _unread.CapacityBeside(unread));
        }
    }

    public bool TryKeep(int bytes) => _memory.TryKeep(bytes);

    public void Forget(int bytes) => _memory.Forget(bytes);

    /// <summary>Looks how much the client has read.</summary>
    public void CountUnread() => _unread.TrySet(Connection.PendingBytes);

    /// <summary>Lets the client know of a topology that is newer than the one it was told of.</summary>
    public void TellTopology(ulong version)
    {
        if (Interlocked.Exchange(ref _topologyVersion, version) == version) return;
        using var body = new FrameBuffer();
        new TopologyChanged(version).Encode(body);
        Connection.TrySend(FrameType.TopologyChanged, 0, body.Written);
    }

    /// <summary>Looks again what the client may do. False if that is nothing any more.</summary>
    public bool Renew(ClusterFile cluster, ulong nowMs)
    {
        if (Access.IsFixed) return true;
        if (ReferenceEquals(cluster.Topology, _lookedAt)) return Access.Token is not { EndsMs: > 0 and var endMs } || endMs > nowMs;
        if (Access.Of(cluster, Secret.Span, nowMs) is not { } access) return false;

        // A key may have ended because it was stolen. The thief could read every connection that was made with it.
        if (access.Token is not null && Connection.IsEncrypted && !cluster.Keys.Any(key => key.Pin == Connection.Key)) return false;
        (Access, _lookedAt) = (access, cluster.Topology);
        return true;
    }

    /// <summary>Whether it came with a secret or a key that is being replaced.</summary>
    public bool IsOutdated(ClusterFile cluster) =>
        (cluster.Topology.Tokens is { } tokens && tokens.Any(token => token.IsBeingReplaced && AccessToken.HashOf(Secret.Span).AsSpan().SequenceEqual(token.Hash.Span)))
        || (Connection.IsEncrypted && Connection.Key != cluster.Keys[^1].Pin);

    internal static ClientAddress AddressOf(IPEndPoint? remote)
    {
        if (remote is null) return default;
        var bytes = remote.Address.GetAddressBytes();
        var host = bytes.Length == sizeof(uint) ? BinaryPrimitives.ReadUInt32BigEndian(bytes) : BinaryPrimitives.ReadUInt64BigEndian(bytes);
        return new ClientAddress(host, (ushort)remote.Port);
    }

    public void Announce(int bytes) => Volatile.Write(ref _expectedReplyBytes, Math.Max(bytes, Volatile.Read(ref _expectedReplyBytes)));

    /// <summary>Receives until the client leaves. While it leaves its answers unread it is not read from.</summary>
    public Task RunAsync(LargeFrames large) => FrameReceiver.RunAsync(Connection, Handle, HasCapacity, large, RefuseLarge, _arriving.TrySet);

    /// <summary>
    /// The node takes no more requests. When all that it took are answered, the client is told that the others have no effect, and closes.
    /// </summary>
    public async Task LeaveAsync()
    {
        while (Pending > 0 && !Connection.IsClosed) await Task.Delay(TimeSpan.FromMilliseconds(1));
        Connection.TrySend(FrameType.Goodbye, 0, default);
    }

    /// <summary>From now on, <see cref="IsLeaving"/>. <see cref="GiveWayAsync"/> has to follow.</summary>
    public void StopTaking() => Interlocked.Exchange(ref _isLeaving, 1);

    /// <summary>Says goodbye, and cuts off whoever stays or has requests under way that take long.</summary>
    public async Task GiveWayAsync()
    {
        var timeout = Task.Delay(GoodbyeTimeout);
        _ = LeaveAsync();
        while (!Connection.IsClosed && !timeout.IsCompleted) await Task.Delay(TimeSpan.FromMilliseconds(10));
        Connection.Dispose();
    }

    /// <summary>The connection has ended. Requests may still be under way.</summary>
    public void Dispose()
    {
        _unread.Dispose();
        _arriving.Dispose();
        _memory.Dispose();
    }

    /// <summary>A client that does not read its answers is not read from. If there was no memory for one, it has to read the others first.</summary>
    private bool HasCapacity()
    {
        var unread = Connection.PendingBytes;

        // Pongs and refusals are sent without a look at the memory.
        if (unread > ClientMemory.StepBytes && !_unread.TrySet(unread)) _isBehind = true;
        if (_isBehind) _isBehind = unread > ClientMemory.StepBytes;
        var expected = Volatile.Read(ref _expectedReplyBytes);
        if (!_isBehind && Pending < Limits.PendingRequests && unread + ((long)Pending * expected) < Limits.PendingReplyBytes) return true;

        // Requests may wait long for something else than room, and say nothing about the size of their answers.
        var nowMs = Environment.TickCount64;
        if (unread > 0 || nowMs < _expectLessAtMs) return false;
        _expectLessAtMs = nowMs + ExpectLessEveryMs;
        Volatile.Write(ref _expectedReplyBytes, expected - (expected / 8));
        return false;
    }

    private void Refuse(ulong requestId) => _host.RefuseAsOverloaded(
        Connection, requestId, "requests and answers of the client's host take too much of this node's memory: read answers as they come, or ask for less at a time");

    private bool RefuseLarge(in Frame frame)
    {
        _host.CountFrameReceived();
        _host.RefuseAsOverloaded(Connection, frame.RequestId, "too many requests arrive at this node at once: there is no memory for this one", frame.Type.HasEffect());
        return true;
    }

    private (KvError Code, string Reason)? RefusalOf(FrameType type, ReadOnlySpan<byte> body)
    {
        try
        {
            return Access.RefusalOf(type, body) is { } refusal ? (KvError.Unauthorized, refusal) : null;
        }
        catch (WireException malformed)
        {
            return (KvError.InvalidRequest, malformed.Message);
        }
    }

    private bool Handle(in Frame frame)
    {
        _host.CountFrameReceived();
        switch (frame.Type)
        {
            case FrameType.Ping:
                Connection.TrySend(FrameType.Pong, frame.RequestId, default);
                return true;
            case FrameType.Pong:
                return true;
            case FrameType.Hello:
                ServerReplies.SendError(Connection, 0, KvError.InvalidRequest, "a second Hello");
                return false;
        }

        if (frame.RequestId == 0)
        {
            // An error with id 0 would say that the connection is being closed.
            ServerReplies.SendError(Connection, 0, KvError.InvalidRequest, "a request with id 0");
            return false;
        }

        Interlocked.Increment(ref _pending);
        if (IsLeaving)
        {
            _host.RefuseAsOverloaded(Connection, frame.RequestId, "this connection ends, because clients of another host need its place", frame.Type.HasEffect());
            Interlocked.Decrement(ref _pending);
            return true;
        }

        var deadlineMs = frame.DeadlineMs == 0 ? DefaultDeadlineMs : Math.Min(frame.DeadlineMs, LongestDeadlineMs);
        if (frame.WaitedMs >= deadlineMs)
        {
            ServerReplies.SendError(
                Connection, frame.RequestId, KvError.DeadlineExceeded, "too many earlier requests of the connection were not answered in time", frame.Type.HasEffect());
            Interlocked.Decrement(ref _pending);
            return true;
        }

        using var body = FrameBody.Open(frame, Connection.FrameLimit);
        if (Access == Access.Open && _host.Lifecycle.Cluster is { Topology.IsSecured: true } cluster && !Renew(cluster, _host.Lifecycle.Node?.Coordinator.TimeMs ?? 0))
        {
            // The cluster has been secured. Whoever has a token says so with another Hello. A Goodbye would say that earlier requests under way have no effect.
            if (Pending == 1) Connection.TrySend(FrameType.Goodbye, 0, default);
            Interlocked.Decrement(ref _pending);
            return false;
        }

        if (RefusalOf(frame.Type, body.Span) is var (code, reason))
        {
            if (code == KvError.Unauthorized) _host.NoteRefusal(Connection.RemoteName, reason);
            ServerReplies.SendError(Connection, frame.RequestId, code, reason, frame.Type.HasEffect());
            Interlocked.Decrement(ref _pending);
            return true;
        }

        if (frame.Type == FrameType.ChangeTopology) _host.NoteChange(Connection.RemoteName, body.Span);
        _host.Handle(new RequestFrame
        {
            Type = frame.Type,
            Body = body.Span,
            Context = new RequestContext
            {
                Sink = this,
                Id = frame.RequestId,
                DeadlineNs = _clock.BootTimeNs + ((deadlineMs - frame.WaitedMs) * 1_000_000L),
                By = Connection.IsLocal ? Identity.Operator : Identity.Anybody,
                Client = _address,
                Trace = frame.Trace,
            },
        });
        return true;
    }
}
