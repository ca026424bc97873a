using System.Text;
using KvStore.Core.Node.Leases.StateMachine;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Simulation.Runs;

namespace KvStore.Tests.Simulation.Coordination;

/// <summary>Compares what watchers, holders, writers and replicas have with a <see cref="PartitionModel"/> of each committed log.</summary>
internal sealed class CoordinationChecker
{
    private const long NsPerMs = 1_000_000;
    private const long CatchesUpWithinMs = 5_000;
    private const long LookEveryMs = 50;

    private readonly SimCluster _cluster;
    private readonly SentLog _log;
    private readonly Dictionary<string, ushort> _partitions = [];

    /// <summary>Create it before the first election.</summary>
    public CoordinationChecker(SimCluster cluster)
    {
        (_cluster, _log) = (cluster, new SentLog(cluster.World));
        cluster.Network.Sent += _log.OnSent;
    }

    public CoordinationHistory History { get; } = new();

    /// <summary>How many leases the last check has found to have expired.</summary>
    public int Expiries { get; private set; }

    private long NowMs => _cluster.World.NowNs / NsPerMs;

    private IEnumerable<Replica> Replicas => _cluster.Running.SelectMany(node => node.Replicas);

    /// <summary>Runs the world until each watcher has shown what a quorum scan shows: the live records of the primaries.</summary>
    public List<Violation> AwaitWatchers(IEnumerable<SimWatcher> watchers)
    {
        var behind = watchers.ToList();
        for (var untilMs = NowMs + CatchesUpWithinMs; ; _cluster.World.RunFor(LookEveryMs * NsPerMs))
        {
            var live = Replicas.Where(replica => replica.Raft.Role == RaftRole.Leader)
                .SelectMany(replica => RecordsOf(replica, (ulong)replica.Context.Clock.ExpiryNowMs(replica.Store.Applied.LogTime)))
                .OrderBy(record => record.Key, StringComparer.Ordinal).ToList();
            behind.RemoveAll(watcher => watcher.Last is { IsStale: false } last && WatchCheck.RecordsOf(last).SequenceEqual(Shown(watcher.Seen, live)));
            if (behind.Count > 0 && NowMs < untilMs) continue;
            return behind.ConvertAll(watcher => new Violation("watch", $"at rest, {watcher.Seen} has "
                + $"{(watcher.Last is { } last ? WatchCheck.Show(WatchCheck.RecordsOf(last)) + last.StaleReason : "no update")}, and the primaries have "
                + WatchCheck.Show(Shown(watcher.Seen, live))));
        }
    }

    /// <param name="clockErrorMs">See <see cref="Scenario.ClockErrorMs"/>.</param>
    public List<Violation> Check(FaultTimes faults, long? clockErrorMs)
    {
        var seen = History.Watches.SelectMany(watch => watch.Updates).SelectMany(update => update.Update?.Events ?? [])
            .Select(change => (Encoding.UTF8.GetString(change.Key.Span), change.Revision.Index))
            .Concat(Replicas.SelectMany(replica => RecordsOf(replica, 0)).Select(record => (record.Key, record.Value.Index))).ToHashSet();
        List<Violation> violations = [.. As("watch", History.Watches.Select(WatchCheck.EventProblemOf))];
        Expiries = 0;
        foreach (var replicas in Replicas.GroupBy(replica => replica.Id))
        {
            var (partition, applied) = (replicas.Key, replicas.Select(replica => replica.Store.Applied).MaxBy(state => state.Index));
            var model = new PartitionModel((key, index) => seen.Contains((key, index)));
            foreach (var (entry, termBeganMs) in _log.Through(partition, applied.Term, applied.Index)) model.Apply(entry, termBeganMs);
            Expiries += model.Ends.Count(end => end.IsExpiry);
            var writes = History.Writes.FindAll(write => write.Partition == partition.Value);
            var leases = new LeaseCheck(model, History.Leases.FindAll(lease => PartitionOf(lease.Name) == partition.Value), faults);
            violations.AddRange(As("results", writes.Select(write => ResultProblem(write, model))));
            violations.AddRange(As("model", replicas.Where(replica => replica.Store.Applied.Index == applied.Index).Select(one => StateProblem(one, model))));
            violations.AddRange(As("lease", leases.Problems(NowMs, (fromMs, untilMs) => _log.HasElection(partition, fromMs, untilMs))));
            violations.AddRange(As("lock", leases.LockProblems()));
            violations.AddRange(As("watch", WatchProblems(partition, model, writes.FindAll(write => write.Index != 0), faults, clockErrorMs)));
        }

        return violations;
    }

    private static IEnumerable<Violation> As(string check, IEnumerable<string?> problems) =>
        problems.OfType<string>().Take(2).Select(problem => new Violation(check, problem));

    private static IEnumerable<KeyValuePair<string, ModelRecord>> Shown(SeenWatch watch, List<KeyValuePair<string, ModelRecord>> records) =>
        records.Where(record => watch.Covers(record.Key))
            .Select(record => watch.Options.KeysOnly ? KeyValuePair.Create(record.Key, record.Value with { Value = "" }) : record);

    private static List<KeyValuePair<string, ModelRecord>> RecordsOf(Replica replica, ulong nowMs)
    {
        var records = new List<KeyValuePair<string, ModelRecord>>();
        using var view = replica.Store.Pin();
        for (var all = view.Scan(SimWriter.Utf8(CoordinationHistory.Prefix), SimWriter.Utf8(CoordinationHistory.Prefix + "~"), false); all.MoveNext();)
        {
            if (all.Info.IsDead((long)nowMs)) continue;
            var info = all.Info;
            var record = new ModelRecord(Encoding.UTF8.GetString(all.Value), info.Revision.Version.Index.Value, (ulong)info.ExpiresAtMs, info.Lease);
            records.Add(KeyValuePair.Create(Encoding.UTF8.GetString(all.Key), record));
        }

        return records;
    }

    /// <summary>Each reply to a write, also to a repeat, must have the outcome, the sums and the previous values of the first entry with its id.</summary>
    private static string? ResultProblem(ToldWrite write, PartitionModel model)
    {
        if (!model.Outcomes.TryGetValue(write.Id, out var due)) return $"write {write.Id} was answered ({write.Error}), but is not in the log";
        var returned = write.Results.Select(result => (result.Sum, result.Previous is { } value ? Encoding.UTF8.GetString(value.Span) : null)).ToList();
        return (write.Error, write.Index) == (due.Error, due.Index) && returned.SequenceEqual(due.Returned) ? null
            : $"write {write.Id} was answered at {write.AtMs} ms with error {write.Error}, index {write.Index} and {string.Join(' ', returned)}, "
                + $"but the log gives {due.Error}, {due.Index} and {string.Join(' ', due.Returned)}";
    }

    private static string? StateProblem(Replica replica, PartitionModel model)
    {
        var (nowMs, name) = ((ulong)replica.Store.Applied.TimeMs, $"partition {replica.Id} on {replica.Context.Self}");
        var (records, due) = (RecordsOf(replica, nowMs), model.States[^1].Records.Where(record => !record.Value.IsExpired(nowMs)).ToList());
        if (!records.SequenceEqual(due))
            return $"{name} has {string.Join(' ', records.Except(due))}, but its log gives {string.Join(' ', due.Except(records))}";
        using var system = replica.Store.PinSystem();
        var leases = LeaseRecords.All(system).FindAll(lease => !EtcdKeys.Prefix.SequenceEqual(lease.Name))
            .ConvertAll(lease => (lease.Id, lease.Version.Index.Value));
        var dueLeases = model.Leases.Values.Select(lease => (lease.Id, lease.Version)).ToList();
        return leases.SequenceEqual(dueLeases) ? null : $"{name} has the leases {string.Join(' ', leases)}, but its log gives {string.Join(' ', dueLeases)}";
    }

    private IEnumerable<string?> WatchProblems(PartitionId partition, PartitionModel model, List<ToldWrite> acknowledged, FaultTimes faults, long? clockErrorMs)
    {
        var epochMs = new SimClock(_cluster.World).WallMs - NowMs;

        // With tiny replies and a tiny feed, each change makes a listing begin again.
        var canFollow = _cluster.Options.FeedBytes >= 1 << 20 || _cluster.Options.PollReplyBytes >= 1 << 20;
        foreach (var watch in History.Watches)
        {
            if ((watch.Options.IsKey || watch.Prefix.Contains('}', StringComparison.Ordinal)) && PartitionOf(watch.Prefix) != partition.Value) continue;
            yield return new WatchCheck(watch, partition.Value, model, key => PartitionOf(key) == partition.Value, LatestTimeAt)
                .Problem(acknowledged, (fromMs, untilMs) => canFollow && watch.IsPrompt && untilMs < NowMs && faults.IsCalm(fromMs, untilMs));
        }

        ulong LatestTimeAt(long atMs) => clockErrorMs is { } errorMs ? (ulong)(epochMs + atMs + errorMs + 5) : ulong.MaxValue;
    }

    private ushort PartitionOf(string key) => _partitions.TryGetValue(key, out var known) ? known : _partitions[key] = _cluster.PartitionOf(key).Value;
}
