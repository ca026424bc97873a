using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Replicas.Reads;
using KvStore.Core.Node.Requests.Routing;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Requests.Data;

/// <summary>
/// Confirms a read of many partitions with one exchange for each peer, so that this node can read its own replicas
/// (decision 067). After any doubt, <see cref="Holds"/> is false, and the caller asks the leaders instead. Any thread.
/// </summary>
internal sealed class NodeRound : IReplySink, IBarrierCompletion
{
    /// <summary>How long a read waits for this node's disk. The shard notices the end at its next tick.</summary>
    private const long CatchUpNs = 20_000_000;

    /// <summary>After a failed round, none begins for so many times its duration.</summary>
    private const int RestFactor = 10;

    private readonly Coordinator _coordinator;
    private readonly RequestContext _context;
    private readonly long _startedNs;
    private readonly Dictionary<PartitionId, Part> _parts = [];
    private readonly Dictionary<NodeId, List<ReplicaTerm>> _questions = [];
    private Action? _then;
    private int _open;
    private int _behind = 1;
    private volatile bool _hasFailed;

    private NodeRound(Coordinator coordinator, in RequestContext context) =>
        (_coordinator, _context, _startedNs) = (coordinator, context, coordinator.ThisNode.NowNs);

    public bool IsOpen => _context.Sink.IsOpen;

    /// <summary>Returns null if the read needs no round, or if a round would not spare it the leaders.</summary>
    public static NodeRound? Plan(
        Coordinator coordinator, in RequestContext context, ReadConsistency consistency,
        IEnumerable<PartitionId> partitions)
    {
        var node = coordinator.ThisNode;
        if (consistency.MayBeStale() || node.Topology.Level.Number < FeatureLevel.NodeRounds
            || node.NowNs < coordinator.RoundsResumeNs) return null;
        var round = new NodeRound(coordinator, context);
        foreach (var partition in partitions)
        {
            if (round._parts.ContainsKey(partition) || coordinator.Reads.CanAnswer(consistency, partition, default))
                continue;
            if (!round.TryAdd(partition)) return null;
        }

        return round._parts.Count > 0 ? round : null;
    }

    /// <param name="then">Is called once, on any thread. It must not block, and must not throw.</param>
    public void Start(Action then)
    {
        (_then, _open) = (then, _parts.Count);
        foreach (var (peer, terms) in _questions)
        {
            using var rental = SpareBuffers.Rent(out var body);
            ReplicaTerm.Encode(body, terms);
            var context = _context with { Sink = this, Id = peer.Value };
            _coordinator.Route(new RequestToNode(
                _coordinator, context, FrameType.ReadIndexes, body.Written, peer, isReplaceable: true));
        }
    }

    /// <summary>
    /// Whether each follower here has exactly its leader's state. Ask before and after the read. A later state is
    /// no better: the leader may not show it yet, so the next read could go back.
    /// </summary>
    public bool Holds()
    {
        if (_hasFailed) return false;
        foreach (var (partition, part) in _parts)
        {
            var held = part.Held;
            if (part.Leader.IsNone || (held.Store.Applied.Index == part.ReadIndex && !held.Store.HasOverlay
                && !held.Status.IsCorrupt && ReferenceEquals(_coordinator.Reads.Find(partition), held))) continue;
            Fail();
            return false;
        }

        return true;
    }

    public bool TryKeep(int bytes) => _context.Sink.TryKeep(bytes);

    public void Forget(int bytes) => _context.Sink.Forget(bytes);

    /// <summary>The first answer about a partition decides, so one slow witness delays nothing.</summary>
    public void Reply(ulong requestId, in Answer answer)
    {
        lock (_parts)
        {
            if (_open == 0) return;
            var isSound = answer.TryRead(FrameType.ReadIndexesReply, ReplicaTerm.Decode, out var terms)
                && terms.Count == _questions[new NodeId((ushort)requestId)].Count && terms.TrueForAll(Take);
            if (isSound && _open > 0) return;
            if (!isSound) Fail();
            _open = 0;
        }

        if (!_hasFailed) CatchUp();
        OnCaughtUp();
    }

    public void OnBarrier(PartitionId partition, BarrierVerdict verdict, NodeId leader) => OnCaughtUp();

    /// <summary>A partition that this node leads needs another voter as a witness. Others need their leaders.</summary>
    private bool TryAdd(PartitionId partition)
    {
        if (_coordinator.Reads.Find(partition) is not { HasData: true, Status.IsCorrupt: false } held) return false;
        var leads = held.Status.Role == RaftRole.Leader;
        var part = _parts[partition] = new Part(held, leads ? default : _coordinator.Heartbeats.LeaderHint(partition));
        var own = part.Asked = ReplicaTerm.Of(held);
        if (!leads) return TryAsk(part.Leader, own);
        var hasWitness = false;
        foreach (var voter in held.Status.Configuration.Voters) hasWitness |= TryAsk(voter.Node, own);
        return hasWitness;
    }

    private bool TryAsk(NodeId peer, in ReplicaTerm own)
    {
        if (!_questions.TryGetValue(peer, out var terms))
        {
            var heartbeats = _coordinator.Heartbeats;
            if (peer.IsNone || peer == _coordinator.ThisNode.Self || !heartbeats.IsConnected(peer)
                || heartbeats.IsSilent(peer)) return false;
            _questions[peer] = terms = [];
        }

        terms.Add(own);
        return true;
    }

    private bool Take(ReplicaTerm theirs)
    {
        if (!_parts.TryGetValue(theirs.Partition, out var part)) return false;
        if (part.ReadIndex != LogIndex.Zero) return true;
        part.ReadIndex = part.Leader.IsNone ? theirs.ReadIndexOf(part.Held) : theirs.ReadIndex;
        _open--;
        return part.ReadIndex != LogIndex.Zero;
    }

    /// <summary>A follower learns of a commit only with a later message, so the round tells it.</summary>
    private void CatchUp()
    {
        foreach (var (partition, part) in _parts)
        {
            if (part.Held.Store.Applied.Index >= part.ReadIndex) continue;
            Interlocked.Increment(ref _behind);
            var isPosted = part.Held.Shard.TryPostRead(new ReadBarrier
            {
                Partition = partition,
                DeadlineNs = _coordinator.ThisNode.NowNs + CatchUpNs,
                Completion = this,
                Consistency = ReadConsistency.Nearest,
                AllowsFollower = true,
                AtLeast = new Primitives.Version(part.Asked.Term, part.ReadIndex),
                IsCommitted = true,
            });
            if (!isPosted) OnCaughtUp();
        }
    }

    private void OnCaughtUp()
    {
        if (Interlocked.Decrement(ref _behind) == 0) _then!();
    }

    private void Fail()
    {
        var nowNs = _coordinator.ThisNode.NowNs;
        _hasFailed = true;
        _coordinator.RoundsResumeNs = nowNs + (RestFactor * (nowNs - _startedNs));
    }

    /// <param name="leader">None if this node leads.</param>
    private sealed class Part(LocalReplica held, NodeId leader)
    {
        public LocalReplica Held => held;

        public NodeId Leader => leader;

        public ReplicaTerm Asked { get; set; }

        /// <summary>0 until the partition is confirmed.</summary>
        public LogIndex ReadIndex { get; set; }
    }
}
