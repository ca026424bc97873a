using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Protocol.Health;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Node.Scrub;

/// <summary>
/// Compares the replicas of the partitions that this node leads, one partition after the other, and each once in an interval. An entry in the log says at
/// which state all replicas are read (<see cref="ReplicaReader"/>). A replica that differs from the majority halts, and is rebuilt as a damaged one is.
/// </summary>
internal sealed class Scrubber
{
    /// <summary>A replica that says nothing for so long is gone, has restarted, or applied the entry too late. A link that is cut for a moment costs nothing.</summary>
    private const long SilenceNs = 3 * ReplicaReader.TellEveryNs;

    /// <summary>After a comparison without a result, the next one follows after this time, then after twice as long, and so on.</summary>
    private const long RetryNs = 5_000_000_000;

    private const int MaxDoublings = 16;

    private readonly NodeContext _context;
    private readonly ReplicaMap _replicaMap;
    private readonly Func<NodeId, bool> _isUp;
    private readonly Prng _random;
    private readonly Lock _gate = new();
    private readonly Plan?[] _plans;
    private Round? _round;

    /// <param name="isUp">Whether a node is heard.</param>
    /// <param name="random">Its own. Nobody remembers what an earlier primary compared, so a new one begins at a random place of the interval.</param>
    public Scrubber(NodeContext context, ReplicaMap replicaMap, Func<NodeId, bool> isUp, Prng random)
    {
        (_context, _replicaMap, _isUp, _random) = (context, replicaMap, isUp, random);
        _plans = new Plan?[_context.Topology.PartitionCount];
    }

    /// <summary>When a partition is due. There is one for each that this node leads.</summary>
    private sealed class Plan
    {
        /// <summary>When all replicas were equal for the last time, or when this node began to lead.</summary>
        public required long SinceNs { get; set; }

        public required long DueNs { get; set; }

        /// <summary>When the last comparison began. 0 if there was none.</summary>
        public long BegunNs { get; set; }

        /// <summary>What came of it. Null while it goes on.</summary>
        public Agreement? Result { get; set; }

        public int Failures { get; set; }

        /// <summary>A caller of <see cref="Hurry"/> waits for the next comparison, so the last result does not count any more.</summary>
        public bool IsRequested { get; set; }
    }

    /// <summary>The comparison that is under way.</summary>
    /// <param name="After">The log ended here before the entry.</param>
    private sealed record Round(LocalReplica Replica, Plan Plan, RaftConfiguration Group, LogIndex After)
    {
        public LogIndex Index { get; set; }

        public Dictionary<NodeId, long> HeardNs { get; } = [];

        /// <summary>Null: the replica could not be read.</summary>
        public Dictionary<NodeId, UInt128?> Answers { get; } = [];
    }

    private long IntervalNs => _context.Options.ScrubIntervalMs * 1_000_000L;

    public void Register(NodeServices services)
    {
        var reader = new ReplicaReader(_context, store => _replicaMap.Find(store.Id)?.Store == store, Tell);
        _context.HashWanted = reader.Begin;
        services.Every(NodeServices.SecondNs, Tick);
        services.Handle([PeerFrame.Digest, PeerFrame.Different], (from, type, _, body) => Receive(from, type, body));
        services.Own(reader);
    }

    /// <summary>
    /// Compares soon what was not compared within a time. Returns how far this is in the partitions that this node leads. Callers repeat it. Any thread.
    /// </summary>
    /// <param name="node">Only the partitions with a replica there. None: all.</param>
    public IReadOnlyList<PartitionRepair> Hurry(long withinNs, NodeId node)
    {
        var partitions = new List<PartitionRepair>();
        lock (_gate)
        {
            var fromNs = Math.Max(1, _context.NowNs - withinNs);
            foreach (var held in _replicaMap.All)
            {
                if (!Leads(held) || (!node.IsNone && held.Status.Configuration.ReplicaOn(node) is null)) continue;
                var plan = _plans[held.Id.Value] ??= NewPlan();
                if (plan.BegunNs < fromNs) (plan.DueNs, plan.IsRequested) = (Math.Min(plan.DueNs, _context.NowNs), true);
                else if (plan.Result is not (null or Agreement.Equal)) plan.DueNs = Math.Min(plan.DueNs, plan.BegunNs + RetryNs);
                partitions.Add(new PartitionRepair(held.Id.Value, StateOf(held.Status, plan, fromNs)));
            }

            BeginNext();
        }

        return partitions;
    }

    /// <summary>What this node has found or replaced on its own disk within a time. Any thread.</summary>
    public IReadOnlyList<RepairEvent> Events(long withinNs) => _replicaMap.Repairs.Within(withinNs, _context.NowNs);

    private void Tick()
    {
        lock (_gate)
        {
            if (_round is { } round && (!Leads(round.Replica) || HasGoneSilent(round))) End(round);
            BeginNext();

            // A replica that was closed meanwhile still has a plan.
            _context.Counters.NotComparedForNs = _replicaMap.All.Where(Leads).Select(held => _plans[held.Id.Value]).OfType<Plan>()
                .Select(plan => _context.NowNs - plan.SinceNs).DefaultIfEmpty().Max();
        }
    }

    private void Receive(NodeId from, PeerFrame type, ReadOnlySpan<byte> body)
    {
        if (type == PeerFrame.Digest && ReplicaReport.TryDecode(body) is { } report) OnReport(from, report);
        else if (type == PeerFrame.Different && DivergenceNotice.TryDecode(body) is { } notice) Halt(notice);
    }

    private static bool Leads(LocalReplica held) => held.Status.Read().Role == RaftRole.Leader;

    private bool HasGoneSilent(Round round) =>
        round.HeardNs.Any(heard => !round.Answers.ContainsKey(heard.Key) && _context.NowNs - heard.Value > SilenceNs);

    private Plan NewPlan()
    {
        // An interval of more than 24 days has more milliseconds than one draw covers.
        var stepMs = (_context.Options.ScrubIntervalMs / int.MaxValue) + 1;
        var delayMs = _random.Next((int)(_context.Options.ScrubIntervalMs / stepMs)) * stepMs;
        return new() { SinceNs = _context.NowNs, DueNs = _context.NowNs + (delayMs * 1_000_000) };
    }

    private RepairState StateOf(ReplicaStatus status, Plan plan, long fromNs)
    {
        var result = plan.BegunNs >= fromNs && !plan.IsRequested ? plan.Result : null;
        return result == Agreement.Equal ? RepairState.Equal
            : _round?.Plan == plan ? RepairState.Reading
            : result == Agreement.NoMajority ? RepairState.NoMajority
            : HasCorruption(status) || result == Agreement.MostEqual ? RepairState.Replacing
            : CanBeCompared(status) ? RepairState.Waiting
            : RepairState.Incomplete;
    }

    private void BeginNext()
    {
        if (_round is not null) return;
        LocalReplica? next = null;
        foreach (var held in _replicaMap.All)
        {
            ref var plan = ref _plans[held.Id.Value];
            if (!Leads(held))
            {
                plan = null;
                continue;
            }

            plan ??= NewPlan();

            // A replica that was replaced, or says no longer that it should be, is looked at soon.
            if (HasCorruption(held.Status)) plan.DueNs = Math.Min(plan.DueNs, _context.NowNs);
            if (plan.DueNs <= _context.NowNs && (next is null || plan.DueNs < _plans[next.Id.Value]!.DueNs) && CanBeCompared(held.Status)) next = held;
        }

        if (next is null) return;
        _round = new Round(next, _plans[next.Id.Value]!, next.Status.Configuration, next.Status.Read().LastIndex);
        (_round.Plan.BegunNs, _round.Plan.Result, _round.Plan.IsRequested) = (_context.NowNs, null, false);
        foreach (var voter in _round.Group.Voters) _round.HeardNs[voter.Node] = _context.NowNs;
        next.Shard.Post(ShardEvent.HashNeeded(next.Id));
    }

    /// <summary>While replicas move, are damaged or are away, there would be no result.</summary>
    private bool CanBeCompared(ReplicaStatus status)
    {
        var group = status.Configuration;
        return !HasCorruption(status) && !group.IsJoint && group.Learners.IsEmpty && group.Voters.All(voter => IsHere(voter.Node));
    }

    private bool HasCorruption(ReplicaStatus status) => status.IsCorrupt || status.OtherCorruptUntilNs > _context.NowNs;

    private bool IsHere(NodeId node) => node == _context.Self || _isUp(node);

    private void Tell(NodeId asker, ReplicaReport report)
    {
        if (asker == _context.Self)
        {
            OnReport(asker, report);
            return;
        }

        var body = new ByteBuffer();
        report.Encode(body);
        _context.Transport.TrySend(asker, PeerLane.Bulk, PeerFrame.Digest, 0, body.Written);
    }

    private void OnReport(NodeId from, ReplicaReport report)
    {
        lock (_gate)
        {
            if (_round is not { } round || round.Replica.Id != report.Partition || report.Index <= round.After || report.Index < round.Index || !round.HeardNs.ContainsKey(from)) return;
            if (report.Index > round.Index) round.Answers.Clear();
            round.Index = report.Index;
            round.HeardNs[from] = _context.NowNs;
            if (!report.HasEnded) return;
            round.Answers[from] = report.Digest;

            // Without all digests the replicas cannot be called equal. A damaged one is replaced first.
            if (report.Digest is not null && round.Answers.Count < round.HeardNs.Count) return;
            End(round);
            BeginNext();
        }
    }

    private void End(Round round)
    {
        _round = null;
        var digests = round.Answers.Where(answer => answer.Value is not null).ToDictionary(answer => answer.Key, answer => answer.Value!.Value);
        var result = DigestComparison.Of(round.HeardNs.Count, digests);
        var plan = round.Plan;
        if (result.Agreement != Agreement.Incomplete) round.Replica.Status.ReplicasDiffer = result.Agreement == Agreement.NoMajority;

        // A replica that was away may decide.
        if (result.Agreement == Agreement.NoMajority && round.Answers.Count < round.HeardNs.Count) result = result with { Agreement = Agreement.Incomplete };
        plan.Result = result.Agreement;
        if (result.Agreement == Agreement.Equal)
        {
            Interlocked.Increment(ref _context.Counters.PartitionsCompared);
            (plan.SinceNs, plan.Failures) = (_context.NowNs, 0);
            plan.DueNs = _context.NowNs + (plan.IsRequested ? 0 : IntervalNs);
            return;
        }

        plan.DueNs = _context.NowNs + Math.Min(IntervalNs, RetryNs << Math.Min(plan.Failures++, MaxDoublings));
        if (result.Agreement == Agreement.NoMajority)
        {
            Interlocked.Increment(ref _context.Counters.DifferentReplicas);
            _context.Log.Warn($"partition {round.Replica.Id.Value}: the replicas on {Spoken.And(digests.Keys.Order().Select(_context.NameOf))} differ after index {round.Index}, though no file is damaged. No majority of replicas agrees, so none is replaced. This is a bug in kvd: please report it, and keep the data directories.");
        }

        foreach (var node in result.Different) Report(round, node);
    }

    private void Report(Round round, NodeId node)
    {
        Interlocked.Increment(ref _context.Counters.DifferentReplicas);
        _context.Log.Warn($"partition {round.Replica.Id.Value}: the replica on {_context.NameOf(node)} differs from the others after index {round.Index}, though no file is damaged. It is replaced. This is a bug in kvd: please report it.");
        if (round.Group.ReplicaOn(node) is not { } replica) return;
        var notice = new DivergenceNotice(round.Replica.Id, replica, round.Index);
        if (node == _context.Self)
        {
            Halt(notice);
            return;
        }

        var body = new ByteBuffer();
        notice.Encode(body);
        _context.Transport.TrySend(node, PeerLane.Control, PeerFrame.Different, 0, body.Written);
    }

    private void Halt(DivergenceNotice notice)
    {
        var (partition, replica, index) = notice;
        if (_replicaMap.Find(partition) is { } held && held.Replica == replica) held.Shard.Post(ShardEvent.IsDifferent(partition, index));
    }
}
