using System.Collections.Immutable;
using System.IO.Hashing;
using System.Text;
using KvStore.Core.Node;
using KvStore.Core.Node.FastWrites.Replicas;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Simulation.Ageing;
using KvStore.Tests.Simulation.Checkers;
using KvStore.Tests.Simulation.Coordination;
using KvStore.Tests.Simulation.Etcd;
using KvStore.Tests.Simulation.Floods;

namespace KvStore.Tests.Simulation.Runs;

/// <summary>
/// One run: a cluster, its clients and its faults for a while; then everything is healed, the cluster must come to rest with all replicas
/// equal, and the checkers look at what was seen.
/// </summary>
internal sealed class SimulationRun : IDisposable
{
    /// <summary>Keys that are written when all is over, to see that it can be done.</summary>
    public const string LastWritesPrefix = "z";

    private const long NsPerMs = 1_000_000;
    private const long LookEveryNs = 10 * NsPerMs;
    private const long QuietLookEveryNs = 200 * NsPerMs;
    private const ulong MaxStaleAtRestMs = 1_000;
    private const long GatherAfterNs = 1_000 * NsPerMs;
    private const long RestWithinNs = 60_000 * NsPerMs;
    private readonly Scenario _scenario;
    private readonly SimCluster _cluster;
    private readonly Nemesis _nemesis;
    private readonly SeenHistory _history = new();
    private readonly List<SimClient> _clients = [];
    private readonly List<Violation> _violations = [];
    private readonly RaftChecker _raft = new();
    private readonly AcknowledgedEntries _acknowledged = new();
    private readonly DurableStateChecker _promises;
    private readonly MergeChecker _merges = new();
    private readonly IdempotencyChecker _repeats = new();
    private readonly EntrySent _onEntrySent;
    private readonly CoordinationChecker _coordination;
    private readonly CoordinationClients _coordinating;
    private readonly EtcdChecker _etcd;
    private readonly EtcdClients _etcdClients;
    private readonly bool _hasWrongClock;
    private readonly AgedRun? _aged;
    private readonly FloodChecker? _floods;
    private FaultTimes _faults = FaultTimes.Unknown;
    private bool _reportedSlowerDisk;

    private SimulationRun(Scenario scenario)
    {
        _scenario = scenario;
        _hasWrongClock = scenario.ClockErrorMs > 0;
        _cluster = new SimCluster(scenario.Seed, scenario.Options) { HoldsPages = true };
        if (ReadLeasePlan.IsFor(scenario.Seed))
            _cluster.HostAdded = host => host.Options = ReadLeasePlan.OptionsOf(scenario, _cluster.Hosts.Count);
        _cluster.WalBytesPerSecond = scenario.WalBytesPerSecond;
        _cluster.Network.MinDelayNs = scenario.MinDelayNs;
        _cluster.Network.JitterNs = scenario.JitterNs;
        _promises = new DurableStateChecker(_acknowledged);
        _onEntrySent = _merges.OnSent;
        _onEntrySent += _repeats.OnSent;
        _nemesis = new Nemesis(_cluster, scenario.Hosts) { Gone = OnGone, Turning = LookNow, CutsOff = OnCutOff };
        _cluster.Network.Sent = (from, type, body) =>
        {
            _promises.OnSent(_cluster.World.NowNs, from, type, body);
            SentEntries.Read(type, body, _onEntrySent);
            _nemesis.OnSent(from, type, body);
        };
        if (AgePlan.IsFor(scenario.Seed)) _aged = new AgedRun(_cluster, new Prng(scenario.Seed ^ 0xA6ED), Note);
        if (FloodPlan.IsFor(scenario.Seed)) _floods = new FloodChecker(_cluster, scenario, Note);
        _nemesis.Began = active => _floods?.Clients.Begin(active);
        _coordination = new CoordinationChecker(_cluster);
        _coordinating = new CoordinationClients(_cluster, _coordination.History, new Prng(scenario.Seed ^ 0xC00_4D17));
        _etcd = new EtcdChecker(_cluster);
        _etcdClients = new EtcdClients(_cluster, _etcd.History, new Prng(scenario.Seed ^ 0xE7CD), scenario.ValueBytes);
        var random = new Prng(scenario.Seed ^ 0xC11E_4715);
        for (var i = 1; i <= scenario.Clients; i++)
            _clients.Add(new SimClient(_cluster, scenario, new ClientNotes(_cluster, _history, i) { Shown = OnShown, Answered = OnAnswered },
                random.Fork())
            { Acknowledged = _nemesis.OnAnswered });
    }

    public static RunResult Of(ulong seed, int durationMs) => Of(Scenario.Draw(seed, durationMs));

    public static RunResult Of(Scenario scenario)
    {
        // Without faults, each etcd call has a second. Tiny appends shrink the window for fragments to 8 KiB, so a slow
        // link would carry less than the clients write.
        if (scenario is { HasEtcd: true, Faults.IsEmpty: true, JitterNs: > NsPerMs, ValueBytes: > 1_000 })
            scenario = scenario with { Options = scenario.Options with { MaxAppendBytes = SimCluster.SmallOptions.MaxAppendBytes } };
        using var run = new SimulationRun(scenario);
        return run.Run();
    }

    public void Dispose() => _cluster.Dispose();

    private RunResult Run()
    {
        IReadOnlyList<ReplicaContent> replicas = [];
        try
        {
            Look();
            _cluster.Bootstrap(_scenario.Nodes, _scenario.Partitions);
            _aged?.Begin();
            _scenario.SlowerDisk?.Install(_cluster);
            _nemesis.Plan(_scenario.Faults);
            _faults = new FaultTimes(_scenario.Faults, _cluster.World.NowNs / NsPerMs, _cluster.World);
            foreach (var client in _clients) client.Start();

            // The checks of leases and locks assume that clocks run alike.
            if (!ReadLeasePlan.IsFor(_scenario.Seed)) _coordinating.Start();
            _floods?.Start();
            if (_scenario.HasEtcd) _etcd.Rows.Record();
            if (_scenario.HasEtcd) _etcdClients.Start();
            var liveness = SlowPlan.IsFor(_scenario.Seed) ? new LivenessProbe(_cluster, _scenario) : null;
            _cluster.World.RunFor(_scenario.DurationMs * NsPerMs);
            if (liveness?.Stop() is { } stall) Note("liveness", $"{stall}:\n{Standing()}");
            foreach (var client in _clients) client.Stop();
            _coordinating.Stop();
            _etcdClients.Stop();
            _nemesis.HealAll();
            _aged?.ReturnAbsentMembers();
            _floods?.AwaitCalm();
            _healedNs = _cluster.World.NowNs;
            replicas = Rest();
            if (replicas.Count > 0)
                _violations.AddRange([.. _coordination.AwaitWatchers(_coordinating.Watchers), .. _coordination.Check(_faults, _scenario.ClockErrorMs)]);
            if (replicas.Count > 0 && _scenario.HasEtcd) _violations.AddRange(_etcd.Check(_etcdClients.Followers, _scenario.Faults.IsEmpty));
            if (replicas.Count > 0) _floods?.CheckAtRest();
            if (replicas.Count > 0) _aged?.CheckAtRest(_coordinating.Watchers);
        }
        catch (Exception failure) when (failure is not OutOfMemoryException)
        {
            _violations.Add(new Violation("crash", failure.ToString()));
        }

        var survivors = _cluster.Running.Select(node => node.Self.Value).Concat(_cluster.HandedOver.Where(node => !_nemesis.MayFailToReadWal(node)));
        var isFaultless = _scenario.Faults.All(fault => fault.IsPlanned);
        return Judged(_history.With(replicas, _scenario.ClockErrorMs, _cluster.Starts, isFaultless, _merges, survivors, _scenario.DropsDead));
    }

    /// <summary>All replicas must agree, and take writes again, within a while.</summary>
    private List<ReplicaContent> Rest()
    {
        var isAtRest = false;

        // Large writes that only one node has take longer over a slow link. So it continues while they become fewer.
        for (var (before, left) = (long.MaxValue, DetachedWrites); !isAtRest && left < before; (before, left) = (left, DetachedWrites))
            isAtRest = _cluster.World.RunUntil(HasComeToRest, RestWithinNs + ReturnWithinNs);
        foreach (var stop in _nemesis.Stops) _violations.Add(new Violation("stop", stop));
        foreach (var refusal in _nemesis.Refusals) _violations.Add(new Violation("start", refusal));
        if (!isAtRest)
        {
            var afterMs = (_cluster.World.NowNs - _healedNs) / NsPerMs;
            _violations.Add(new Violation("rest", $"not at rest {afterMs} ms after all was healed:\n{Standing()}\n{Pending()}"));
        }

        return isAtRest ? FinalState.Read(_cluster.Running) : [];
    }

    /// <summary>A member that has flapped waits before it takes its share back. One that is down now may still be rebuilt.</summary>
    private long ReturnWithinNs => SitePlan.IsFor(_scenario.Seed)
        ? 2 * _cluster.Topology.Members.Max(member => member.Absence.Backoff) * _scenario.Options.DeadNodeTimeoutMs * NsPerMs
        : 0;

    private long DetachedWrites => _cluster.Running.Sum(node => node.Counters.DetachedWrites);

    private long _healedNs;
    private long _nextLookNs;
    private readonly Dictionary<ushort, SimReply> _lastWrites = [];
    private readonly Dictionary<(int Node, ushort Partition, ReadConsistency Consistency), SimReply> _lastReads = [];
    private int _lastTries;

    /// <summary>Looks now and then. After each event it would take longer than the run itself.</summary>
    private bool HasComeToRest()
    {
        if (_cluster.World.NowNs < _nextLookNs) return false;
        _nextLookNs = _cluster.World.NowNs + LookEveryNs;
        return _clients.All(c => c.IsIdle) && TakesRequests() && IsRepaired() && IsAtRest();
    }

    /// <summary>A strong write to each partition, repeated until it is acknowledged; then reads of it at each node, repeated until they are answered.</summary>
    private bool TakesRequests()
    {
        if (!_nemesis.AreMembersUp) return false;
        var all = true;
        for (ushort partition = 0; partition < _scenario.Partitions; partition++)
        {
            var reply = _lastWrites.GetValueOrDefault(partition);
            var running = _cluster.Running.Select(n => (int)n.Self.Value).ToList();
            if (reply is { IsDone: true, Type: FrameType.WriteReply })
            {
                foreach (var node in running)
                    all &= Answers(node, partition, ReadConsistency.Quorum) & Answers(node, partition, ReadConsistency.Local) & Answers(node, partition,
                        ReadConsistency.Nearest);
                continue;
            }

            all = false;
            if (reply is { IsDone: false }) continue;
            _lastTries++;
            _lastWrites[partition] = _cluster.Put(running[_lastTries % running.Count], KeyOf(partition), $"z.{_lastTries}", timeoutMs: 2_000);
        }

        return all;
    }

    /// <summary>Whether a node answers what was written last, or something as new; a local read with a bound that says so.</summary>
    private bool Answers(int node, ushort partition, ReadConsistency consistency)
    {
        var reply = _lastReads.GetValueOrDefault((node, partition, consistency));
        if (reply is { IsDone: false }) return false;
        if (reply is { Type: FrameType.GetReply } && GetReply.DecodeSingle(reply.Body) is var read && read.Found
            && (consistency == ReadConsistency.Quorum || read.StalenessMs <= MaxStaleAtRestMs)) return true;
        _lastReads[(node, partition, consistency)] = _cluster.Get(node, KeyOf(partition), consistency);
        return false;
    }

    private string KeyOf(ushort partition)
    {
        for (var i = 0; ; i++)
            if (_cluster.PartitionOf($"{LastWritesPrefix}{i}").Value == partition) return $"{LastWritesPrefix}{i}";
    }

    /// <summary>As after `kvctl repair`: all replicas of each partition have been read to their ends, and were equal.</summary>
    private bool IsRepaired()
    {
        var partitions = Scrubs();
        return partitions.Count == _scenario.Partitions && partitions.All(partition => partition.State == RepairState.Equal)
            && _cluster.Running.All(node => node.Storage.ReadStatistics().CorruptTables == 0);
    }

    private List<PartitionRepair> Scrubs() =>
        [.. _cluster.Running.SelectMany(node => node.Coordinator.Scrubber.Expedite(_cluster.World.NowNs - _healedNs, default))];

    private bool IsAtRest()
    {
        var document = _cluster.Topology;
        if (document.Operations.Any(operation => operation.IsOpen) || _cluster.Running.Any(node => node.Topology.Version != document.Version)
            || !_cluster.IsSettled()) return false;
        if (document.Members.Any(member => member.Absence.IsAbsent)) return false;
        if (_cluster.HandingOver > 0 || _cluster.Running.Any(node => node.Counters.DetachedWrites > 0)) return false;
        foreach (var replicas in Replicas().GroupBy(r => r.Replica.Id))
        {
            if (replicas.Any(r => r.Replica.Status.Halt is not null)) return false;
            var last = replicas.First().Replica.Raft.Log.LastIndex;
            if (replicas.Any(r => r.Replica.Raft.Log.LastIndex != last || r.Replica.Store.Applied.Index != last)) return false;
        }

        return true;
    }

    private IEnumerable<(KvNode Node, Replica Replica)> Replicas() => _cluster.Running.SelectMany(node => node.Replicas.Select(replica => (node, replica)));

    private string Standing() => string.Join('\n', Replicas().OrderBy(r => r.Replica.Id.Value).Select(r =>
    {
        var raft = r.Replica.Raft;
        var halt = r.Replica.Status.Halt is null ? "" : " halted";
        return $"partition {r.Replica.Id} {r.Node.Self}: {raft.Role} term {raft.Term} leader {raft.Leader} last {raft.Log.LastIndex} durable {raft.Durable} "
            + $"commit {raft.Commit} applied {raft.Applied}{halt}{Unsettled(r.Replica)}";
    })) + $"\n{_cluster.Running.Sum(node => node.Counters.DetachedWrites)} writes wait to be merged; {_clients.Count(c => !c.IsIdle)} clients wait; "
        + $"last writes: {string.Join(", ", _lastWrites.Where(w => !w.Value.IsDone || w.Value.Error is not null).Select(w => $"{w.Key}: {w.Value}"))}; "
        + $"last reads: {string.Join(", ", _lastReads.Where(r => r.Value.Value is null).Select(r => $"{r.Key}: {r.Value}"))}";

    private string Unsettled(Replica replica) => _cluster.IsSettled(replica.Id) ? ""
        : $"; has {replica.Raft.Configuration}, wanted {string.Join(' ', _cluster.WantedOf(replica.Id))}";

    private string Pending() =>
        $"members up: {_nemesis.AreMembersUp}; handing over: {_cluster.HandingOver}; "
        + $"not scrubbed: {string.Join(", ", Scrubs().Where(one => one.State != RepairState.Equal))}; "
        + $"open: {string.Join(", ", _cluster.Topology.Operations.Where(one => one.IsOpen).Select(one => one.Title))}; "
        + $"absent: {string.Join(' ', _cluster.Topology.Members.Where(one => one.Absence.IsAbsent).Select(one => one.Id))}; "
        + $"topology versions: {string.Join(", ", _cluster.Running.Select(node => $"{node.Self} {node.Topology.Version}"))}";

    private void OnGone(int node)
    {
        foreach (var client in _clients) client.OnGone(node);
    }

    private void OnCutOff(int node, long untilNs)
    {
        foreach (var client in _clients) client.Gather(node, untilNs + GatherAfterNs);
        _etcdClients.Gather(node, untilNs + GatherAfterNs);
    }

    private void OnShown(ObservedRead read)
    {
        var isShownTooEarly = read.IsQuorum && !read.Version.IsNone
            && !_raft.HasCommitted(_cluster.Running, new PartitionId(read.Partition), new LogIndex(read.Version.Index));
        if (isShownTooEarly) Note("uncommitted", $"an uncommitted value is read: {read}");
    }

    private void OnAnswered(ObservedWrite write)
    {
        if (AckedByCheck.NamesUnsyncedPrimary(_cluster, write)) Note("acked-by", $"the primary had not synced it: {write}");
    }

    private void Look()
    {
        LookNow();
        _cluster.World.After(_aged is { IsAtRest: true } ? QuietLookEveryNs : LookEveryNs, Look);
    }

    private void LookNow()
    {
        foreach (var problem in _raft.Look(_cluster.Running)) Note("raft", problem);
        foreach (var problem in _promises.Look(_cluster.Running)) Note("promises", problem);
        foreach (var problem in _repeats.Look(_cluster.Running)) Note("once", problem);
        _merges.Look(_cluster.Running);
        if (_hasWrongClock) _history.Ties.AddRange(ClockTie.Of(_cluster.Running, _cluster.World.NowNs));
        foreach (var node in _cluster.Running)
        {
            _reportedSlowerDisk |= node.Self.Value == _scenario.SlowerDisk?.Node
                && node.ConditionOf(node.Self).HasFlag(NodeCondition.SlowerDisk);
            if (node.Storage.Counters.Corruptions > 0 && !_nemesis.MayFindCorruption(node.Self.Value))
                Note("damage", $"{node.Self} has found corruption, and no fault caused any");
            if (node.Counters.DifferentReplicas > 0) Note("different", $"{node.Self} has found replicas that differ though no file is corrupt");
        }
    }

    private void Note(string check, string problem)
    {
        // A violation is found again by every later check, so the list is capped.
        if (_violations.Count < 20) _violations.Add(new Violation(check, $"{_cluster.World.NowNs / NsPerMs} ms: {problem}"));
    }

    private RunResult Judged(ObservedHistory history)
    {
        var checks = (IHistoryCheck[])
            [new LinearizabilityCheck(), new DurabilityCheck(), new DivergenceCheck(), new ConvergenceCheck(), new VersionOrderCheck(), new OutcomeCheck(),
                new StalenessCheck(), new AtomicityCheck(), new TimeToLiveCheck(), new PageCheck(), new ReplicaOrderCheck(), new AckedByCheck(_acknowledged),
                new ServiceCheck(_faults.IsNearSkip)];
        foreach (var check in checks)
            foreach (var problem in check.Check(history).Take(3)) _violations.Add(new Violation(check.Name, problem));
        return new RunResult(
            _scenario, _violations, _cluster.World.Random.NextUInt64(), HashOf(history), _cluster.World.Steps,
            history.Writes.Count(w => w.IsApplied), history.Writes.Count(w => w.Outcome == Outcome.NotApplied),
            history.Writes.Count(w => w.Outcome == Outcome.Unknown), history.Reads.Count, CountBatches(history, w => w.IsApplied),
            CountBatches(history, w => w.Error == KvError.ConditionFailed),
            CountBatches(history, w => w is { IsApplied: true, IsStrong: false }), _history.GetsOfMany, history.Pages.Count(p => p.After.Length > 0),
            DurabilityCheck.CutFastWrites(history).Count(), _nemesis.Counts, _cluster.Timeline)
        {
            Fragments = _cluster.Network.Fragments,
            ReportedSlowerDisk = _reportedSlowerDisk,
            Merged = _merges.Merged.Count,
            ToldLater = _history.ToldLater,
            Coordination = CoordinationCounts.Of(_coordination),
            Age = _aged?.Counts ?? default,
            Floods = _floods?.Counts ?? default,
            Etcd = _etcd.Counts,
            Operations = [.. (_cluster.Topology?.Operations ?? []).Select(each => $"{(each.IsReturn ? "Return" : each.Kind)} {each.Result}")],
            Detached = history.Writes.Count(w => w.IsDetached),
            Conflicts = history.Replicas.GroupBy(replica => replica.Partition).Sum(g => g.First().Journal.Count),
        };
    }

    private static int CountBatches(ObservedHistory history, Func<ObservedWrite, bool> ended) =>
        history.Writes.Where(w => w.Batch is not null && ended(w)).GroupBy(w => w.Batch).Count(batch => batch.Count() > 1);

    private static ulong HashOf(ObservedHistory history)
    {
        var hash = new XxHash3();
        foreach (var write in history.Writes) hash.Append(Encoding.UTF8.GetBytes(write.ToString()));
        foreach (var read in history.Reads) hash.Append(Encoding.UTF8.GetBytes(read.ToString()));
        foreach (var replica in history.Replicas)
            foreach (var (key, record) in replica.Records)
                hash.Append(Encoding.UTF8.GetBytes($"{replica.Partition} {replica.Node} {replica.Applied} {key} {record}"));
        return hash.GetCurrentHashAsUInt64();
    }
}
