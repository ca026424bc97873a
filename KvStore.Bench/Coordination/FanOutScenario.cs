using System.Diagnostics;
using KvStore.Bench.Probes;
using KvStore.Bench.Processes;
using KvStore.Bench.Reports;
using static System.FormattableString;

namespace KvStore.Bench.Coordination;

/// <summary>Each client watches a prefix: what that costs without changes, and what one change costs.</summary>
internal sealed record FanOutScenario(int Watchers)
{
    private const int WarmUps = 3;

    /// <summary>The time after a delivery in which the watchers ask again.</summary>
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(100);

    public int Keys { get; init; } = 10;

    public bool HasTag { get; init; }

    /// <summary>Whether each watcher has its own prefix. Then there are no changes.</summary>
    public bool IsDistinct { get; init; }

    public TimeSpan Idle { get; init; }

    public int Changes { get; init; }

    private string Name => Invariant($"{Watchers:N0} watchers of ")
        + (IsDistinct ? "distinct prefixes" : Invariant($"{Keys:N0} keys")) + (HasTag ? " with a hash tag" : "");

    public async Task<IReadOnlyList<Cost>> MeasureAsync(ClientGroup clients)
    {
        await clients.ResizeAsync(Watchers);
        string root = clients.NewPrefix(HasTag);
        await clients.FillAsync(IsDistinct ? Keys * Watchers : Keys, key => $"{PrefixOf(key / Keys)}{key % Keys}");
        var deliveries = new Deliveries(WarmUps + Changes, Watchers);
        await using var watches = new Jobs();
        await clients.StartAsync(
            watches, Watchers, (at, job) => clients[at].WatchAsync(PrefixOf(at), deliveries.NewWatcher(), job));

        // This comes first, because a change makes all waits over HTTP end at the same time.
        List<Cost> costs = Idle > TimeSpan.Zero ? [await IdleAsync(clients)] : [];
        if (Changes > 0)
            costs.AddRange(await ChangeAsync(clients, PrefixOf(0) + "0", deliveries));
        return costs;

        string PrefixOf(int watcher) => IsDistinct ? $"{root}{watcher}/" : root;
    }

    private async Task<Cost> IdleAsync(ClientGroup clients)
    {
        await Task.Delay(CoordinationRun.Settling, clients.Cancellation);
        ServerUsage usage = await ServerUsage.ObserveAsync(clients.Target.Cluster, Idle, clients.Cancellation);
        return new($"{Name}: idle CPU", 100 * usage.Cores, "%") { OverEtcd = Goal.AtMost(IsDistinct ? 5 : 2.5) };
    }

    private async Task<Cost[]> ChangeAsync(ClientGroup clients, string key, Deliveries deliveries)
    {
        ServerCluster cluster = clients.Target.Cluster;
        for (int change = 0; change < WarmUps; change++)
            await PutAsync(change);
        var received = new ReceivedBytes();
        double cpuBefore = cluster.CpuSeconds;
        var clock = Stopwatch.StartNew();
        var delays = new List<double>();
        while (delays.Count < Changes)
            delays.Add(await PutAsync(WarmUps + delays.Count));
        (double busySeconds, TimeSpan elapsed) = (cluster.CpuSeconds - cpuBefore, clock.Elapsed);
        double bytes = (double)received.Count / Changes / Watchers;
        ServerUsage idle = await ServerUsage.ObserveAsync(cluster, elapsed, clients.Cancellation);
        double cpuMs = 1e3 * (busySeconds - (idle.Cores * elapsed.TotalSeconds)) / Changes;
        return
        [
            new($"{Name}: CPU of a change", cpuMs, "ms") { OverEtcd = Goal.AtMost(2) },
            new($"{Name}: delay of a change", Statistics.Median(delays), "ms"),
            new($"{Name}: bytes of a change for each", bytes, "B") { Goal = Goal.AtMost(1_000) },
        ];

        async Task<double> PutAsync(int change)
        {
            double ms =
                await deliveries.TimeAsync(change, value => clients[0].PutAsync(key, value), clients.Cancellation);
            await Task.Delay(Pause, clients.Cancellation);
            return ms;
        }
    }
}
