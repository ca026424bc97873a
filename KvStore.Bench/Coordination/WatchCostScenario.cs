using KvStore.Bench.Load;
using KvStore.Bench.Peers.Kvd;
using KvStore.Bench.Reports;

namespace KvStore.Bench.Coordination;

/// <summary>What watchers cost kvd while their keys do not change.</summary>
internal static class WatchCostScenario
{
    private const int Writers = 64;
    private const int Prefixes = 100;

    private static readonly LoadTiming Slice = new(TimeSpan.FromSeconds(0.1), TimeSpan.FromSeconds(0.7));

    /// <summary>
    /// Compares the CPU time of a put in a cluster with watchers of other prefixes, and in one without. There are two clusters because a feed outlives its
    /// watchers by a minute. The load alternates in short slices (A B B A), so that drifts of the machine meet both.
    /// </summary>
    public static async Task<IReadOnlyList<ReportRow>> UnwatchedAsync(KvdCluster watched, KvdCluster plain, int pairs, CancellationToken cancellation)
    {
        var keys = new KeySpace(10_000, CoordinationRun.Value.Length);
        await using var clients = new ClientGroup(new Target(Target.Native, watched), cancellation);
        await clients.ResizeAsync(Prefixes);
        await using var watches = new Jobs();
        await clients.StartAsync(watches, 10 * Prefixes,
            (number, job) => clients[number].WatchAsync($"other/{number % Prefixes}/", Deliveries.Ignore, job));
        (List<double> with, List<double> without) = ([], []);
        (KvdCluster Cluster, List<double> Costs)[] order = [(watched, with), (plain, without)];
        for (int pair = 0; pair <= pairs; pair++, Array.Reverse(order))
        {
            foreach ((KvdCluster cluster, List<double> costs) in order)
            {
                double cost = await PutCostAsync(cluster, keys, cancellation);
                // The first pair warms up.
                if (pair > 0)
                    costs.Add(cost);
            }
        }
        double[] ratios = [.. with.Zip(without, static (first, second) => first / second)];
        return
        [
            new ReportRow("unwatched put: servers' CPU with 1,000 watchers of 100 prefixes, against none", with.Average(), null, without.Average(), "us",
                Goal.AtMost(1.02)),
            new ReportRow("unwatched put: standard error of that ratio", Statistics.StandardError(ratios), null, null, "", null),
        ];
    }

    private static async Task<double> PutCostAsync(KvdCluster cluster, KeySpace keys, CancellationToken cancellation)
    {
        await using ILoadTarget target = cluster.CreateTarget(ConnectionDesign.Multiplexed);
        await target.ConnectAsync(Writers, cancellation);
        LoadResult result = await ClosedLoop.MeasureAsync(target, keys, LoadOperation.StrongPut, Writers, Slice, () => cluster.CpuSeconds);
        return result.Failures == 0 ? result.ServerUsPerOperation : throw new LoadFailedException(result.Errors.Keys.First());
    }
}
