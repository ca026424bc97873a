using System.Diagnostics;
using System.Runtime;
using KvStore.Bench.Processes;

namespace KvStore.Bench.Load;

/// <summary>One kind of operation on one running cluster, with one connection per client, and its window of each round.</summary>
internal sealed record LoadSeries(ServerCluster Cluster, LoadOperation Operation, int Clients)
{
    public List<LoadWindow> Rounds { get; } = [];
}

/// <summary>
/// Measures clusters that all run at once, in short alternating windows. The speed of a machine drifts by more than the differences in question, so only
/// windows that lie close together can be compared.
/// </summary>
internal sealed class Alternation(KeySpace keys, int rounds, TimeSpan window, TextWriter progress)
{
    private const int FillClients = 256;

    private const int MaxWarmUpRounds = 20;

    /// <summary>The warm-up ends with a round in which the JIT compiler has run for less than this share of the time.</summary>
    private const double MaxCompilingShare = 0.02;

    /// <summary>A client opens its connection to a node at the first request for that node. With this many keys per node, it nearly always asks all.</summary>
    private const int FirstReadsPerNode = 4;

    /// <summary>Starts the clusters, and writes every key to each.</summary>
    public static async Task StartAsync(IReadOnlyList<ServerCluster> clusters, KeySpace keys, CancellationToken cancellation)
    {
        await Task.WhenAll(clusters.Select(cluster => cluster.StartAsync(cancellation)));
        foreach (ServerCluster cluster in clusters)
        {
            await using ILoadTarget target = cluster.CreateTarget(ConnectionDesign.Multiplexed);
            await target.ConnectAsync(FillClients, cancellation);
            await ClosedLoop.FillAsync(target, keys, cluster.FillOperation, FillClients, cancellation);
        }
    }

    /// <summary>Warms up, and then measures each series once in each round. Returns the windows of each series.</summary>
    public static async Task<List<TWindow>[]> RunAsync<TSeries, TWindow>(
        IReadOnlyList<TSeries> all, Func<TSeries, TimeSpan, Task<TWindow>> measure, int rounds, TimeSpan window, TextWriter progress)
    {
        // The runtime optimizes the generator in stages, for many seconds. Until then the generator is up to twice as slow, and takes the servers' cores.
        for (int warmUp = 0; warmUp < MaxWarmUpRounds; warmUp++)
        {
            (TimeSpan compiling, long started) = (JitInfo.GetCompilationTime(), Stopwatch.GetTimestamp());
            foreach (TSeries series in all)
                await measure(series, window / 2);
            if (JitInfo.GetCompilationTime() - compiling < Stopwatch.GetElapsedTime(started) * MaxCompilingShare)
                break;
        }
        List<TWindow>[] windows = [.. all.Select(static _ => new List<TWindow>())];
        for (int round = 1; round <= rounds; round++)
        {
            progress.Write($" {round}");

            // The order is reversed in every other round, so that no series always follows the background work of the same other one.
            foreach ((int index, TSeries series) in round % 2 == 1 ? all.Index() : all.Index().Reverse())
                windows[index].Add(await measure(series, window));
        }
        progress.WriteLine();
        return windows;
    }

    /// <summary>Adds one window per round to each series. All series of a cluster must have the same number of clients, whose connections they share.</summary>
    public async Task MeasureAsync(IReadOnlyList<LoadSeries> all, CancellationToken cancellation)
    {
        var targets = new Dictionary<ServerCluster, ILoadTarget>();
        try
        {
            foreach (LoadSeries series in all.DistinctBy(static series => series.Cluster))
                await ConnectAsync(targets[series.Cluster] = series.Cluster.CreateTarget(ConnectionDesign.PerClient), series, cancellation);
            List<LoadWindow>[] measured = await RunAsync(all, MeasureAsync, rounds, window, progress);
            foreach ((LoadSeries series, List<LoadWindow> windows) in all.Zip(measured))
                series.Rounds.AddRange(windows);
        }
        finally
        {
            foreach (ILoadTarget target in targets.Values)
                await target.DisposeAsync();
        }

        Task<LoadWindow> MeasureAsync(LoadSeries series, TimeSpan time)
        {
            cancellation.ThrowIfCancellationRequested();
            return LoadWindow.MeasureAsync(series.Cluster, targets[series.Cluster], keys, series.Operation, series.Clients, time, cancellation);
        }
    }

    private async Task ConnectAsync(ILoadTarget target, LoadSeries series, CancellationToken cancellation)
    {
        int clients = series.Clients;
        await target.ConnectAsync(clients, cancellation);
        LoadOperation read = target.Supports(LoadOperation.QuorumGet) ? LoadOperation.QuorumGet : LoadOperation.LocalGet;
        await Parallel.ForAsync(0, clients, new ParallelOptions { MaxDegreeOfParallelism = 16, CancellationToken = cancellation }, async (client, _) =>
        {
            for (int key = 0; key < FirstReadsPerNode * series.Cluster.Size; key++)
                await target.RunOnceAsync(client, read, keys[key % keys.Count], default);
        });
    }
}
