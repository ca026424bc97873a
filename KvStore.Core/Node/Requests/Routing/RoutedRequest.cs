using KvStore.Core.Node.Cluster.FailureDetection;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Tracing.Runtime;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Requests.Routing;

/// <summary>
/// A request that belongs to one partition's leader: a write, or a read that needs it. It finds the leader, here or one hop away,
/// waits while there is none, and ends with exactly one reply.
/// </summary>
/// <remarks>
/// A write with an idempotency id may always be sent again, and so may reads, and changes of the cluster. Any other write is sent again only if it certainly
/// had no effect: it never left this node, the leader refused it, or the peer said Goodbye without an answer to it (see
/// <see cref="MayHaveLargeReply"/>). If its connection died, its outcome is unknown.
/// </remarks>
internal abstract class RoutedRequest
{
    /// <summary>The memory of a request without its body.</summary>
    private const int Overhead = 512;

    private readonly IReplySink _sink;
    private readonly ulong _requestId;
    private readonly Author? _author;
    private readonly TraceContext _trace;
    private readonly PooledBytes _body;
    private readonly Lock _gate = new();
    private bool _ended;

    /// <summary>What is known of the effect of the attempts that have ended.</summary>
    private volatile Outcome _known;

    /// <param name="coordinator">Finds the node that must answer.</param>
    /// <param name="context">The context of the request.</param>
    /// <param name="type">The type of the frame that forwards the request.</param>
    /// <param name="body">The body of that frame.</param>
    /// <param name="partition">The partition of the request.</param>
    protected RoutedRequest(Coordinator coordinator, in RequestContext context, FrameType type, ReadOnlySpan<byte> body, PartitionId partition)
    {
        Coordinator = coordinator;
        _sink = context.Sink;
        _requestId = context.Id;
        _author = context.Author;
        _trace = context.Trace;
        Type = type;
        _known = Outcomes.AtFirst(type.HasEffect());
        DeadlineNs = context.DeadlineNs;
        Client = context.Client;
        Forwarded = context.By == Identity.Node;
        Partition = partition;
        StartedNs = coordinator.ThisNode.NowNs;
        IsKept = HeapLimit.AdmitsClient(body.Length) && _sink.TryKeep(body.Length + Overhead);
        _body = PooledBytes.CopyOf(IsKept ? body : default);
    }

    /// <inheritdoc cref="IReplySink.CapacityBytes"/>
    public int CapacityBytes => _sink.CapacityBytes;

    /// <inheritdoc cref="IReplySink.FreesCapacity"/>
    public bool FreesCapacity => _sink.FreesCapacity;

    /// <summary>Whether there is memory for the request. If not, it must be refused.</summary>
    public bool IsKept { get; }

    public int BodyBytes => _body.Length;

    public PartitionId Partition { get; }

    /// <summary>The partition that its errors name; null if it is not about a single one.</summary>
    protected virtual PartitionId? Concerns => Partition;

    public FrameType Type { get; }

    /// <inheritdoc cref="RequestContext.Client"/>
    public ClientAddress Client { get; }

    /// <inheritdoc cref="IReplySink.IsOpen"/>
    public bool IsOpen => _sink.IsOpen;

    /// <summary>Whether the request is a read whose client has disconnected.</summary>
    public bool IsPointless => !Type.HasEffect() && !IsOpen;

    /// <summary>When it must be answered (ns since boot).</summary>
    public long DeadlineNs { get; }

    public long StartedNs { get; }

    /// <summary>When it was last passed on, or given to the shard here (ns since boot).</summary>
    public long RoutedNs { get; set; }

    /// <summary>When a parked request is retried (ns since boot), unless a leader becomes known earlier.</summary>
    public long DueNs { get; protected set; }

    /// <summary>The target of the last attempt.</summary>
    public NodeId Asked { get; set; }

    /// <summary>Whether the request came from another node. Then this node answers it, or passes it on once.</summary>
    public bool Forwarded { get; }

    /// <summary>Puts and deletes. Only one that <see cref="HasId"/> may be sent twice.</summary>
    public bool IsWrite => RequestTypes.Find(Type)?.Effect == RequestEffect.Write;

    /// <summary>Whether the write has an idempotency id, by which the next leader knows its outcome.</summary>
    public virtual bool HasId => false;

    /// <summary>Whether the reply to this write may take the bulk lane, where a Goodbye can overtake it.</summary>
    public virtual bool MayHaveLargeReply => IsWrite && RequestTypes.Find(Type)!.HasLargeReply;

    /// <summary>Whether such a reply would be lost now. The peer must then send the write again later.</summary>
    public bool LacksReplyLane => MayHaveLargeReply && _sink is PeerSink { HasBulkLane: false };

    public abstract RequestKind Kind { get; }

    /// <summary>Needs two of three replicas: a strong write or a quorum read.</summary>
    public abstract bool NeedsMajority { get; }

    /// <summary>Its error if a majority of the replicas cannot be reached.</summary>
    public virtual KvError WithoutMajority => NeedsMajority ? KvError.NoQuorum : KvError.Unavailable;

    /// <summary>Waits, until its deadline, for a node that can answer; otherwise it is refused at once when there is none.</summary>
    public virtual bool MayWait => true;

    /// <summary>Whether a node that is not the leader may answer now.</summary>
    public virtual bool MayServeWithoutLeader => false;

    /// <summary>Whether <see cref="MayServeWithoutLeader"/> will be true if there is still no leader after a while.</summary>
    public virtual bool WillServeWithoutLeader => false;

    /// <summary>The message if another node does not answer by the deadline.</summary>
    public virtual string WhyLate => "the primary did not answer in time";

    /// <summary>Counts as a request of its own in the metrics.</summary>
    protected virtual bool IsObserved => true;

    protected Coordinator Coordinator { get; }

    /// <summary>Whether the primary needs the author: as the owner of a lease, or for a key history.</summary>
    protected virtual bool NeedsAuthor => false;

    /// <summary>The author, or null if it is not needed.</summary>
    protected Author? Author => NeedsAuthor ? _author : null;

    /// <summary>The author by which an overloaded primary tells the writers of one host apart. Null if there is none.</summary>
    protected Author? FlowAuthor =>
        _author is null or { Kind: AuthorKind.Anonymous } || !IsWrite ? null
        : _author.IsManual ? _author with { WriteOrigin = WriteOrigin.Program }
        : _author;

    /// <inheritdoc cref="NodeTimes.Begun"/>
    protected long BegunNs { get; set; }

    /// <inheritdoc cref="NodeTimes.Confirmed"/>
    protected long ConfirmedNs { get; set; }

    /// <summary>The node that must answer, as far as is known now. None if no node can.</summary>
    public virtual NodeId TargetOf(Heartbeats heartbeats) => heartbeats.LeaderHint(Partition);

    /// <summary>The next node on the way to the one that must answer. None if there is no way, or if another node has passed the request on already.</summary>
    public virtual NodeId NextTo(NodeId target, Heartbeats heartbeats) => Forwarded ? default : heartbeats.NextHopTo(target);

    /// <summary>Discards the times of this attempt, because another one will follow.</summary>
    public void OnParked() => (RoutedNs, BegunNs, ConfirmedNs) = (0, 0, 0);

    /// <summary>Hands it to the leader on this node. False when the shard's queue is full.</summary>
    public bool TryRunHere(Shard shard)
    {
        // The gate keeps the body alive: a deadline may end the request on another thread meanwhile.
        lock (_gate) return _ended || RunHere(shard, _body.Span);
    }

    /// <summary>Hands it to the connection to another node. False when not a byte of it was or will be sent.</summary>
    /// <param name="to">The node that must answer.</param>
    /// <param name="next">The next hop: that node, or a relay.</param>
    public bool TryForward(FragmentSender sender, NodeId to, NodeId next, ulong id, long nowNs)
    {
        lock (_gate)
        {
            if (_ended) return true;
            var buffer = SpareBuffers.Rent();
            ForwardCodec.WriteAuthor(buffer, Author ?? FlowAuthor);
            ForwardCodec.WriteRequest(buffer, to, Type, DeadlineNs - nowNs, Client, _body.Span);
            if (!Coordinator.KnowsDefaultReads(to))
                ConsistencyNames.ReplaceDefault(Type, buffer.From(buffer.Length - _body.Length));
            var sent = sender.Send(next, PeerFrame.Forward, id, buffer, Client) == KvError.None;
            SpareBuffers.Return(buffer);
            if (sent) RoutedNs = nowNs;
            return sent;
        }
    }

    /// <summary>Refused, without effect, because the node that was asked is not the leader: it may be sent elsewhere.</summary>
    public void OnNotPrimary(NodeId leader)
    {
        if (Forwarded) EndWithError(KvError.NotLeader, "this node is not the partition's primary", leader: leader);
        else Coordinator.WaitForPrimary(this);
    }

    /// <summary>Continues without the leader, which cannot be reached. Called only if <see cref="MayServeWithoutLeader"/>.</summary>
    public virtual void ServeWithoutLeader() => throw new InvalidOperationException($"{Kind} needs the primary");

    /// <summary>This attempt had no effect. If an earlier one may have had one, the outcome is unknown.</summary>
    public void EndWithError(KvError code, string message, IReadOnlyList<MissingNode>? missing = null, NodeId leader = default)
    {
        Coordinator.ThisNode.NoteRefusal(code, message);
        EndRefused(code, message, missing, leader);
    }

    /// <param name="leader">Set if the primary refuses it, so that the client tries no other node.</param>
    public void EndOverloaded(OverloadCause cause, NodeId leader = default) =>
        EndRefused(KvError.Overloaded, Coordinator.ThisNode.NoteRefusal(cause), missing: null, leader);

    /// <inheritdoc cref="EndWithError(KvError, string, IReadOnlyList{MissingNode}?, NodeId)"/>
    public void EndWithError(in RequestFault fault) => EndWithError(fault.Code, fault.Message);

    /// <summary>Ends a request that <see cref="IsPointless"/>: it would keep its memory until the deadline.</summary>
    public void GiveUp() => EndWithError(KvError.Unavailable, Failure.ClientHasLeft);

    /// <summary>Ends the request with an unknown outcome: a write may have taken effect, or may still do so.</summary>
    public void EndUnknown(KvError code, string message) => End(Failure.NoVerdict(code, message, Type.HasEffect(), Concerns));

    /// <summary>The outcome of the write is not known. If it has an id, the next leader is asked.</summary>
    public void OnLost(KvError code, string message)
    {
        if (!HasId || Forwarded || Coordinator.ThisNode.NowNs >= DeadlineNs)
        {
            EndUnknown(code, message);
            return;
        }

        OnAttempt(Outcome.Unknown);
        Coordinator.WaitForPrimary(this);
    }

    /// <summary>An attempt has failed.</summary>
    /// <param name="told">What is known of its effect.</param>
    /// <param name="code">The error code, if another node sent one.</param>
    public void OnAttempt(Outcome told, KvError code = KvError.None) => _known = _known.After(told, HasId && code.IsVerdict());

    /// <summary>Takes the answer of the leader on another node. If it is an error, <see cref="OnAttempt"/> was called before.</summary>
    public virtual void OnAnswered(in Answer answer, ErrorReply? error)
    {
        if (error is { IsPrimaryOverloaded: true } && TryRepeatAfterOverload()) return;
        if (error is { Outcome: Outcome.NotApplied } && _known == Outcome.Unknown) EndUnknown(error.Code, error.Message);
        else End(answer, error?.Code ?? KvError.None, error?.Outcome ?? Outcome.Applied);
    }

    /// <summary>An unexpected error ends this request only. Its outcome is unknown.</summary>
    public void Fail(Exception cause)
    {
        var fault = Failure.Of(cause, Coordinator.ThisNode.Log);
        EndUnknown(fault.Code, fault.Message);
    }

    /// <summary>
    /// Sends the answer, which was made here or comes unchanged from the leader. Shards, heartbeats and timers call this, so a failure must not escape.
    /// </summary>
    public void End(in Answer answer, KvError error, Outcome outcome)
    {
        if (!TryEnd()) return;

        // The times are recorded before the reply, because the client may ask for its trace at once.
        var times = IsObserved ? Note(answer, error, outcome) : default;
        try
        {
            _sink.Reply(_requestId, answer);
            if (IsObserved && !Forwarded && Coordinator.Tracer.Wants(times.AnsweredNs - StartedNs, _trace))
                Coordinator.Tracer.Report(new TracedRequest(Kind, NeedsMajority, Partition, error, _author, Client, _trace, times));
        }
        catch (Exception cause)
        {
            Failure.Of(cause, Coordinator.ThisNode.Log);
        }
    }

    /// <summary>
    /// Parks a refused write if an earlier attempt may have had an effect. Only a primary can tell, and the client may
    /// not have the id to ask with.
    /// </summary>
    protected bool TryRepeatAfterOverload()
    {
        const long spareNs = 500_000_000;
        if (_known != Outcome.Unknown || !HasId || Forwarded || Coordinator.ThisNode.NowNs + spareNs >= DeadlineNs) return false;
        Coordinator.WaitForPrimary(this);
        return true;
    }

    /// <summary>Reads the body. Returns null if the request has ended.</summary>
    protected string? Describe(Func<ReadOnlySpan<byte>, string?> read)
    {
        lock (_gate) return _ended ? null : read(_body.Span);
    }

    protected abstract bool RunHere(Shard shard, ReadOnlySpan<byte> body);

    /// <summary>The id under which the nodes keep the times of the completed request.</summary>
    protected virtual TimesRequest IdOf(in Answer answer) => default;

    protected void End(ErrorReply error)
    {
        using var body = new FrameBuffer();
        error.Encode(body);
        End(new Answer(FrameType.Error, body.Written), error.Code, error.Outcome);
    }

    private void EndRefused(KvError code, string message, IReadOnlyList<MissingNode>? missing, NodeId leader)
    {
        if (_known == Outcome.Unknown) EndUnknown(code, message);
        else End(Failure.Refusal(code, message, Type.HasEffect(), Concerns, missing, leader));
    }

    private RequestTimes Note(in Answer answer, KvError error, Outcome outcome)
    {
        var node = Coordinator.ThisNode;
        var answeredNs = node.NowNs;
        node.Observer.OnRequest(Kind, NeedsMajority, error, outcome, answeredNs - StartedNs);
        var isDoneHere = Asked == node.Self || BegunNs != 0 || ConfirmedNs != 0;
        var times = new RequestTimes(error == KvError.None ? IdOf(answer) : default, isDoneHere ? default : Asked, StartedNs, RoutedNs, BegunNs, ConfirmedNs,
            answeredNs);
        if (error == KvError.None) Coordinator.ShardOf(Partition).Latest.Add(times);
        return times;
    }

    /// <summary>Returns false if the request has already ended.</summary>
    private bool TryEnd()
    {
        lock (_gate)
        {
            if (_ended) return false;
            _ended = true;
            _body.Release();
        }

        if (IsKept) _sink.Forget(_body.Length + Overhead);
        return true;
    }
}
