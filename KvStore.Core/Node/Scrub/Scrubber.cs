using KvStore.Core.Health;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Node.Scrub;

/// <summary>
/// Scrubs the partitions that this node leads, one at a time and each once per interval. A log entry fixes the state at which all replicas compute their
/// digests (<see cref="ReplicaReader"/>). A replica that differs from the majority halts, and is repaired like a corrupt one.
/// </summary>
internal sealed class Scrubber
{
    /// <summary>
    /// A replica that is silent for this long is down, has restarted, or applied the entry too late. A briefly cut link does not end the scrub.
    /// </summary>
    private const long SilenceNs = 3 * ReplicaReader.ReportEveryNs;

    /// <summary>After a comparison without a result, the next one follows after this time, then after twice as long, and so on.</summary>
    private const long RetryNs = 5_000_000_000;

    private const int MaxDoublings = 16;

    /// <summary>Even with a wrong clock, an age must fit into nanoseconds.</summary>
    private const long MaxAgeMs = long.MaxValue / 2_000_000;

    private readonly NodeContext _context;
    private readonly ReplicaMap _replicaMap;
    private readonly Func<NodeId, bool> _isUp;
    private readonly Prng _random;
    private readonly ScrubTimes _times;
    private readonly Lock _gate = new();
    private readonly Schedule?[] _schedules;
    private Round? _round;

    /// <param name="isUp">Whether a peer is alive.</param>
    /// <param name="random">The first scrubs of the partitions begin at random points of the interval.</param>
    public Scrubber(NodeContext context, ReplicaMap replicaMap, Func<NodeId, bool> isUp, Prng random, ScrubTimes times)
    {
        (_context, _replicaMap, _isUp, _random, _times) = (context, replicaMap, isUp, random, times);
        _schedules = new Schedule?[_context.Topology.PartitionCount];
    }

    /// <summary>The scrub schedule of a partition that this node leads.</summary>
    private sealed class Schedule
    {
        /// <summary>When all replicas were equal for the last time, or the <see cref="ScrubTime"/> from before this node began to lead.</summary>
        public required long SinceNs { get; set; }

        public required long DueNs { get; set; }

        /// <summary>When the last comparison began. 0 if there was none.</summary>
        public long BegunNs { get; set; }

        /// <summary>The result of the last comparison, or null while it runs.</summary>
        public Agreement? Result { get; set; }

        /// <summary>
        /// The start of the last finished comparison, if it found the replicas equal. 0 if they differed, or if a new
        /// one was requested.
        /// </summary>
        public long EqualNs { get; set; }

        public int Failures { get; set; }

        /// <summary>A caller of <see cref="Expedite"/> waits for the next comparison, so the last result does not count any more.</summary>
        public bool IsRequested { get; set; }
    }

    /// <summary>The comparison that is in progress.</summary>
    /// <param name="After">The end of the log before the scrub entry.</param>
    private sealed record Round(LocalReplica Replica, Schedule Schedule, RaftConfiguration Group, LogIndex After)
    {
        public LogIndex Index { get; set; }

        public Dictionary<NodeId, long> ReportedNs { get; } = [];

        /// <summary>Each node's digest, or null if its replica could not be read.</summary>
        public Dictionary<NodeId, UInt128?> Answers { get; } = [];
    }

    private long IntervalNs => _context.Options.ScrubIntervalMs * 1_000_000L;

    /// <param name="runOnDisk">Runs work that may block.</param>
    public void Register(NodeServices services, Action<Action> runOnDisk)
    {
        var reader = new ReplicaReader(_context, store => _replicaMap.Find(store.Id)?.Store == store, SendReport);
        _context.ScrubRequested = reader.Begin;
        services.Every(NodeServices.SecondNs, () => Tick(runOnDisk));
        services.Handle([PeerFrame.Digest, PeerFrame.DigestMismatch], (from, type, _, body) => Receive(from, type, body));
        services.Own(reader);
    }

    /// <summary>
    /// Schedules an early scrub of the partitions that were not compared within the given time. Returns the progress of those that this node leads, so callers
    /// poll it. Any thread.
    /// </summary>
    /// <param name="node">Limits the scrub to the partitions with a replica on this node. None means all partitions.</param>
    public IReadOnlyList<PartitionRepair> Expedite(long withinNs, NodeId node)
    {
        var partitions = new List<PartitionRepair>();
        lock (_gate)
        {
            var fromNs = Math.Max(1, _context.NowNs - withinNs);
            foreach (var held in _replicaMap.All)
            {
                if (!Leads(held) || (!node.IsNone && held.Status.Configuration.ReplicaOn(node) is null)) continue;
                var schedule = _schedules[held.Id.Value] ??= NewSchedule(held.Id);
                if (schedule.BegunNs < fromNs) schedule.EqualNs = 0;
                if (schedule.BegunNs < fromNs) (schedule.DueNs, schedule.IsRequested) = (Math.Min(schedule.DueNs, _context.NowNs), true);
                else if (schedule.Result is not (null or Agreement.Equal)) schedule.DueNs = Math.Min(schedule.DueNs, schedule.BegunNs + RetryNs);
                partitions.Add(new PartitionRepair(held.Id.Value, StateOf(held.Status, schedule, fromNs)));
            }

            BeginNext();
        }

        return partitions;
    }

    /// <summary>What this node has found or replaced on its own disk within a time. Any thread.</summary>
    public IReadOnlyList<RepairEvent> Events(long withinNs) => _replicaMap.Repairs.Within(withinNs, _context.NowNs);

    private void Tick(Action<Action> runOnDisk)
    {
        lock (_gate)
        {
            if (_round is { } round && (!Leads(round.Replica) || HasGoneSilent(round))) End(round);
            BeginNext();
            if (_context.Clock.IsAgreed) _times.Follow(Array.ConvertAll(_replicaMap.All, held => held.Id), _context.Clock.WallMs);
            _times.Save(runOnDisk);

            // A replica that was closed meanwhile still has a schedule.
            _context.Counters.NotComparedForNs = _replicaMap.All.Where(Leads).Select(held => _schedules[held.Id.Value]).OfType<Schedule>()
                .Select(schedule => _context.NowNs - schedule.SinceNs).DefaultIfEmpty().Max();
        }
    }

    private void Receive(NodeId from, PeerFrame type, ReadOnlySpan<byte> body)
    {
        if (type == PeerFrame.Digest && ReplicaReport.TryDecode(body) is { } report) OnReport(from, report);
        else if (type == PeerFrame.DigestMismatch && DivergenceNotice.TryDecode(body) is { } notice) Halt(notice);
    }

    private static bool Leads(LocalReplica held) => held.Status.Read().Role == RaftRole.Leader;

    private bool HasGoneSilent(Round round) =>
        round.ReportedNs.Any(reported => !round.Answers.ContainsKey(reported.Key) && _context.NowNs - reported.Value > SilenceNs);

    private Schedule NewSchedule(PartitionId partition)
    {
        // An interval of more than 24 days has more milliseconds than one draw covers.
        var stepMs = (_context.Options.ScrubIntervalMs / int.MaxValue) + 1;
        var delayMs = _random.Next((int)(_context.Options.ScrubIntervalMs / stepMs)) * stepMs;
        var nowMs = _context.Clock.WallMs;
        var last = _times.Find(partition, nowMs) ?? new ScrubTime(nowMs, IsScrubbed: false);
        var sinceNs = _context.NowNs - (Math.Min(nowMs - last.SinceMs, MaxAgeMs) * 1_000_000);
        return new() { SinceNs = sinceNs, DueNs = sinceNs + (last.IsScrubbed ? IntervalNs : delayMs * 1_000_000) };
    }

    private RepairState StateOf(ReplicaStatus status, Schedule schedule, long fromNs)
    {
        var result = schedule.BegunNs >= fromNs && !schedule.IsRequested ? schedule.Result : null;

        // An equal result counts while the partition is read again. Otherwise a repair would never finish if a pass
        // takes longer than the interval.
        var isRepeated = _round?.Schedule == schedule && schedule.EqualNs >= fromNs;
        return result == Agreement.Equal || isRepeated ? RepairState.Equal
            : _round?.Schedule == schedule ? RepairState.Reading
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
            ref var schedule = ref _schedules[held.Id.Value];
            if (!Leads(held))
            {
                schedule = null;
                continue;
            }

            schedule ??= NewSchedule(held.Id);

            // A partition with a corrupt replica is scrubbed as soon as that replica is replaced or no longer reported.
            if (HasCorruption(held.Status)) schedule.DueNs = Math.Min(schedule.DueNs, _context.NowNs);
            if (schedule.DueNs <= _context.NowNs && (next is null || schedule.DueNs < _schedules[next.Id.Value]!.DueNs)
                && CanBeCompared(held.Status)) next = held;
        }

        if (next is null) return;
        _round = new Round(next, _schedules[next.Id.Value]!, next.Status.Configuration, next.Status.Read().LastIndex);
        (_round.Schedule.BegunNs, _round.Schedule.Result, _round.Schedule.IsRequested) = (_context.NowNs, null, false);
        foreach (var voter in _round.Group.Voters) _round.ReportedNs[voter.Node] = _context.NowNs;
        next.Shard.Post(ShardEvent.HashNeeded(next.Id));
    }

    /// <summary>A scrub has no result while a replica is moving, corrupt or down.</summary>
    private bool CanBeCompared(ReplicaStatus status)
    {
        var group = status.Configuration;
        return !HasCorruption(status) && !group.IsJoint && group.Learners.IsEmpty && group.Voters.All(voter => IsUp(voter.Node));
    }

    private bool HasCorruption(ReplicaStatus status) => status.IsCorrupt || status.OtherCorruptUntilNs > _context.NowNs;

    private bool IsUp(NodeId node) => node == _context.Self || _isUp(node);

    private void SendReport(NodeId leader, ReplicaReport report)
    {
        if (leader == _context.Self)
        {
            OnReport(leader, report);
            return;
        }

        // A follower does not learn the result. If it becomes the primary, its own last read counts.
        if (report is { HasEnded: true, Digest: not null })
            lock (_gate) _times.OnScrubbed(report.Partition, _context.Clock.WallMs);

        var body = new ByteBuffer();
        report.Encode(body);
        _context.Transport.TrySend(leader, PeerLane.Bulk, PeerFrame.Digest, 0, body.Written);
    }

    private void OnReport(NodeId from, ReplicaReport report)
    {
        lock (_gate)
        {
            if (_round is not { } round || round.Replica.Id != report.Partition || report.Index <= round.After) return;
            if (report.Index < round.Index || !round.ReportedNs.ContainsKey(from)) return;

            // A node that was removed and added again replays the scrub entry on a new replica, which has a later configuration.
            if (round.Replica.Status.Configuration.ReplicaOn(from) != round.Group.ReplicaOn(from)) return;
            if (report.Index > round.Index) round.Answers.Clear();
            round.Index = report.Index;
            round.ReportedNs[from] = _context.NowNs;
            if (!report.HasEnded) return;
            round.Answers[from] = report.Digest;

            // The replicas are equal only if all digests are. A replica that could not be read ends the round, and is replaced first.
            if (report.Digest is not null && round.Answers.Count < round.ReportedNs.Count) return;
            End(round);
            BeginNext();
        }
    }

    private void End(Round round)
    {
        _round = null;
        var digests = round.Answers.Where(answer => answer.Value is not null).ToDictionary(answer => answer.Key, answer => answer.Value!.Value);
        var result = DigestComparison.Of(round.ReportedNs.Count, digests);
        var schedule = round.Schedule;
        if (result.Agreement != Agreement.Incomplete) round.Replica.Status.ReplicasDiffer = result.Agreement == Agreement.NoMajority;

        // A replica that did not answer may still break the tie.
        if (result.Agreement == Agreement.NoMajority && round.Answers.Count < round.ReportedNs.Count) result = result with { Agreement = Agreement.Incomplete };
        schedule.Result = result.Agreement;
        schedule.EqualNs = result.Agreement == Agreement.Equal ? schedule.BegunNs : 0;
        if (result.Agreement == Agreement.Equal)
        {
            Interlocked.Increment(ref _context.Counters.PartitionsCompared);
            (schedule.SinceNs, schedule.Failures) = (_context.NowNs, 0);
            _times.OnScrubbed(round.Replica.Id, _context.Clock.WallMs);
            schedule.DueNs = _context.NowNs + (schedule.IsRequested ? 0 : IntervalNs);
            return;
        }

        schedule.DueNs = _context.NowNs + Math.Min(IntervalNs, RetryNs << Math.Min(schedule.Failures++, MaxDoublings));
        if (result.Agreement == Agreement.NoMajority)
        {
            Interlocked.Increment(ref _context.Counters.DifferentReplicas);
            _context.Log.Warn(
                $"partition {round.Replica.Id.Value}: the replicas on {Spoken.And(digests.Keys.Order().Select(_context.NameOf))} differ after index "
                + $"{round.Index}, though no file is corrupt. No majority of replicas agrees, so none is replaced. "
                + "This is a bug in kvd: please report it, and keep the data directories.");
        }

        foreach (var node in result.Different) Report(round, node);
    }

    private void Report(Round round, NodeId node)
    {
        Interlocked.Increment(ref _context.Counters.DifferentReplicas);
        _context.Log.Warn(
            $"partition {round.Replica.Id.Value}: the replica on {_context.NameOf(node)} differs from the others after index {round.Index}, "
            + "though no file is corrupt. It is replaced. This is a bug in kvd: please report it.");
        if (round.Group.ReplicaOn(node) is not { } replica) return;
        var notice = new DivergenceNotice(round.Replica.Id, replica, round.Index);
        if (node == _context.Self)
        {
            Halt(notice);
            return;
        }

        var body = new ByteBuffer();
        notice.Encode(body);
        _context.Transport.TrySend(node, PeerLane.Control, PeerFrame.DigestMismatch, 0, body.Written);
    }

    private void Halt(DivergenceNotice notice)
    {
        var (partition, replica, index) = notice;
        if (_replicaMap.Find(partition) is { } held && held.Replica == replica) held.Shard.Post(ShardEvent.IsDifferent(partition, index));
    }
}
