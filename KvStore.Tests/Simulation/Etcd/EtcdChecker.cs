using KvStore.Core.Node;
using KvStore.Core.Node.Etcd;
using KvStore.Core.Node.Etcd.Messages;
using KvStore.Core.Node.Etcd.StateMachine;
using KvStore.Core.Node.Leases.StateMachine;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Simulation.Runs;

namespace KvStore.Tests.Simulation.Etcd;

/// <summary>Reads the history of the etcd keys from a cluster at rest, and compares the calls, the pages and the replicas with it.</summary>
internal sealed class EtcdChecker(SimCluster cluster)
{
    private const long NsPerMs = 1_000_000;

    /// <summary>A poll that a fault has swallowed lasts until its deadline.</summary>
    private const long CatchesUpWithinMs = SimHistoryWatcher.MaxWaitMs + 7_000;

    private readonly long _beganMs = new SimClock(cluster.World).WallMs;

    public ObservedEtcdCalls History { get; } = new();

    public RowRecorder Rows { get; } = new(cluster);

    /// <summary>Those of the last check.</summary>
    public EtcdCounts Counts { get; private set; }

    private PartitionId Partition => cluster.Topology.PartitionOf(EtcdKeys.Prefix);

    private List<KvNode> Holders => [.. cluster.Running.Where(node => node.Replicas.Any(replica => replica.Id == Partition))];

    /// <summary>Whether rows leave by age during a run.</summary>
    public static bool HasShortHistory(SimCluster cluster) => cluster.Options.EtcdHistoryMs < EtcdHistoryRow.SlotMs;

    /// <summary>Runs the world until the watchers have caught up, and checks then.</summary>
    /// <param name="isFaultless">Whether every call must have been served.</param>
    public List<Violation> Check(IReadOnlyList<SimHistoryWatcher> followers, bool isFaultless)
    {
        var revision = Holders.Max(RevisionOn);
        var hasCaughtUp = cluster.World.RunUntil(() => followers.All(follower => follower.Next > revision), CatchesUpWithinMs * NsPerMs);
        var newest = Holders.MaxBy(node => node.Storage.Find(Partition)!.Applied.Index)!;

        // Wrong clocks that outvote the right ones can move log time so far that rows expire. Then there is no order to compare with.
        if (newest.Storage.Find(Partition)!.Applied.TimeMs >= _beganMs + EtcdHistoryRow.SlotMs) return [];
        var order = new SerialOrder();
        if (ReadRows(newest, order) is { } broken) return [new Violation("etcd-rows", broken)];
        var authors = new RowAuthors(History, order);
        List<Violation> violations =
        [
            .. As("etcd-responses", authors.PlaceAnswered()),
            .. As("etcd-rows", authors.MatchRest()),
            .. As("etcd-order", authors.RealTimeProblems(isFaultless)),
            .. As("etcd-responses", authors.PlaceErrors()),
            .. As("etcd-leases", new EtcdLeaseCheck(History, order, authors).Problems(LeasesOn(newest))),
            .. As("etcd-watch", History.Pages.Select(new HistoryPageCheck(History, order, HasShortHistory(cluster)).Problem)),
            .. As("etcd-watch", [hasCaughtUp ? null : $"at rest at revision {revision}, a watcher waits for {followers.Min(follower => follower.Next)}"]),
            .. As("etcd-state", Holders.Select(node => StateProblem(node, order))),
            .. As("service", isFaultless ? ServiceProblems() : []),
        ];
        Counts = EtcdCounts.Of(History, order, authors);
        return violations;
    }

    private static IEnumerable<Violation> As(string check, IEnumerable<string?> problems) =>
        problems.OfType<string>().Take(2).Select(problem => new Violation(check, problem));

    /// <summary>
    /// The link loses some replies on purpose. A poll must not sleep through the revision that it waits for. One for a
    /// compacted revision must be refused at once; <see cref="HistoryPageCheck"/> verifies that refusal.
    /// </summary>
    private IEnumerable<string> ServiceProblems() => History.Calls
        .Where(seen => seen.Failure is { Code: not KvError.ConnectionLost } || seen.CompletedNs - seen.InvokedNs > 1_000 * NsPerMs)
        .Select(seen => $"without a fault: {seen}")
        .Concat(History.Pages.Where(page => page.Request.WaitMs > 0 && page.Reply.Next == page.Request.Revision)
            .Where(page => page.Reply.Oldest == 0 || page.CompletedNs - page.InvokedNs > 1_000 * NsPerMs)
            .Where(page => History.Calls.Exists(seen => seen.Revision >= page.Reply.Next && seen.CompletedNs < page.CompletedNs - (1_000 * NsPerMs)))
            .Select(page => $"without a fault, {page} has waited in vain"));

    private long RevisionOn(KvNode node)
    {
        using var view = node.Coordinator.Reads.PinBoth(Partition);
        return new EtcdHistoryView(view, mayWait: true).Revision;
    }

    /// <summary>Returns what is wrong with the rows, or null. The check of convergence compares those of the other replicas.</summary>
    private string? ReadRows(KvNode node, SerialOrder order)
    {
        using var view = node.Coordinator.Reads.PinBoth(Partition);
        for (var history = new EtcdHistoryView(view, mayWait: true); order.Last < history.Revision;)
        {
            var next = order.Last + 1;
            var row = RowRecorder.Read(history, next) ?? (next < history.Compacted || HasShortHistory(cluster) ? Rows.Find(next) : null);
            if ((row is null ? $"row {next} is missing" : order.Add(row)) is { } problem) return problem;
        }

        return null;
    }

    private HashSet<long> LeasesOn(KvNode node)
    {
        using var system = node.Storage.Find(Partition)!.PinSystem();
        return [.. LeaseRecords.All(system).Where(lease => EtcdKeys.Prefix.SequenceEqual(lease.Name)).Select(lease => (long)lease.Id)];
    }

    private string? StateProblem(KvNode node, SerialOrder order)
    {
        var (records, revision) = (new List<KeyValue>(), Math.Max(1, RevisionOn(node)));
        using var view = node.Storage.Find(Partition)!.Pin();
        for (var all = view.Scan(EtcdKeys.All.Start.Span, EtcdKeys.All.End.Span, includeOverlay: false); all.MoveNext();)
        {
            if (all.Info is not { IsTombstone: false, Revisions: var (create, mod, version) }) continue;
            records.Add(KeyValues.Of(all.Key, new HistoryRecord(default, create, mod, version, all.Info.Lease, all.Value.ToArray())));
        }

        var due = order.StateAt(Math.Min(revision, order.Last)).Values.ToList();
        return revision <= order.Last && records.SequenceEqual(due) ? null : SeenCall.Show($"at revision {revision}, {node.Self} has "
            + $"[{string.Join(' ', records.Except(due))}], but the history gives [{string.Join(' ', due.Except(records))}]");
    }
}
