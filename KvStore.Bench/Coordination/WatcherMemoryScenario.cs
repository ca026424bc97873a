using KvStore.Bench.Reports;

namespace KvStore.Bench.Coordination;

/// <summary>The growth of the servers' resident memory for each client that watches. It needs a new cluster.</summary>
internal static class WatcherMemoryScenario
{
    public static async Task<Cost> MeasureAsync(Target target, int watchers, CancellationToken cancellation)
    {
        await CoordinationRun.WarmUpAsync(target, cancellation);
        long before = target.Cluster.ResidentBytes;
        await using var clients = new ClientGroup(target, cancellation);
        await clients.ResizeAsync(watchers);
        await using var watches = new Jobs();
        await clients.StartAsync(watches, watchers, (at, job) => clients[at].WatchAsync("m/", Deliveries.Ignore, job));
        await Task.Delay(CoordinationRun.Settling, cancellation);
        double kilobytes = (target.Cluster.ResidentBytes - before) / 1e3 / watchers;
        return new("servers' memory for each watcher", kilobytes, "kB") { OverEtcd = Goal.AtMost(1) };
    }
}
