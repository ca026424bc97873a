using KvStore.Bench.Processes;
using KvStore.Bench.Reports;

namespace KvStore.Bench.Coordination;

/// <summary>The growth of the resident memory of all three servers, for each watcher of a prefix. It needs a new cluster.</summary>
internal sealed class WatcherMemoryScenario(WatcherLayout layout) : IComparedScenario
{
    private readonly Dictionary<string, double> _bytes = [];

    public async Task MeasureAsync(ServerCluster cluster, CancellationToken cancellation)
    {
        await CoordinationRun.WarmUpAsync(cluster, cancellation);
        long before = cluster.ResidentBytes;
        await using ClientGroup clients = await ClientGroup.ConnectAsync(cluster, layout.Clients, cancellation);
        await clients.WatchAsync(layout.Watchers, "memory/"u8.ToArray(), static () => { }, cancellation);
        await Task.Delay(CoordinationRun.Settling, cancellation);
        _bytes[cluster.Name] = cluster.ResidentBytes - before;
    }

    public IEnumerable<ReportRow> Rows() =>
        [ComparedRow.Of($"servers' memory per watcher, {layout}", _bytes, bytes => bytes / 1e3 / layout.Watchers, "kB", Goal.AtMost(1))];
}
