using System.CommandLine;
using KvStore.Bench.Load;
using KvStore.Bench.Peers.Kvd;
using KvStore.Bench.Processes;
using KvStore.Bench.Reports;

namespace KvStore.Bench.Cluster;

/// <summary>
/// `sizes`: how the capacity grows from 3 to 6 and 9 nodes, with their default numbers of partitions. On separate machines, the busiest node limits a cluster.
/// So its CPU time for each operation of the whole cluster predicts the capacity, even where all nodes share the cores of one machine.
/// </summary>
internal sealed class SizesPart(CommonOptions common) : IClusterPart
{
    private const int ClientsPerThreeNodes = 64;

    private static readonly (int Nodes, int Clusters)[] Sizes = [(3, 1), (6, 1), (9, 1), (9, 3)];

    private static readonly Dictionary<LoadOperation, string> Operations = new()
    {
        [LoadOperation.StrongPut] = "strong put",
        [LoadOperation.FastPut] = "fast put",
        [LoadOperation.LocalGet] = "get",
    };

    public string Name => "sizes";

    public IReadOnlyList<Option> Options => [];

    public async Task<IReadOnlyList<ReportRow>> RunAsync(ParseResult arguments, CancellationToken cancellation)
    {
        bool quick = arguments.GetValue(common.Quick);
        var keys = new KeySpace(quick ? 10_000 : 100_000, 256);
        KvdCluster[] all = [.. common.Catalog(arguments).CreateKvdOfSizes(Sizes)];
        await using var clusters = new ClusterSet();
        clusters.AddRange(all);
        await Alternation.StartAsync(clusters, keys, cancellation);
        var alternation = new Alternation(keys, quick ? 1 : 7, TimeSpan.FromSeconds(quick ? 0.3 : 1), Console.Error);
        KvdCluster[] whole = all[..^1];
        LoadSeries[] healthy = [.. Operations.Keys.SelectMany(operation => whole.Select(cluster => SeriesOf(cluster, operation)))];
        LoadSeries separate = SeriesOf(all[^1], LoadOperation.StrongPut);
        await MeasureAsync([.. healthy, separate]);

        await all[^1].StopAsync(cleanly: false);
        await Task.WhenAll(whole.Select(cluster => cluster.FailOverAsync(cancellation)));
        LoadSeries[] degraded = [.. whole.Select(cluster => SeriesOf(cluster, LoadOperation.StrongPut))];
        await MeasureAsync(degraded);
        return
        [
            .. healthy.SelectMany(series =>
                RowsOf(Operations[series.Operation], series, healthy.First(smallest => smallest.Operation == series.Operation))),
            .. degraded.SelectMany(series => RowsOf("strong put with one node down", series, degraded[0])),
            CostBeside(separate, healthy.Last(static series => series.Operation == LoadOperation.StrongPut)),
        ];

        async Task MeasureAsync(LoadSeries[] series)
        {
            Console.Error.Write("sizes, round");
            await alternation.MeasureAsync(series, cancellation);
            if (series.SelectMany(static one => one.Rounds).SelectMany(static window => window.Load.Errors.Keys).FirstOrDefault() is { } error)
                throw new LoadFailedException($"an operation failed, so the costs are not those of a working cluster: {error}");
        }
    }

    private static LoadSeries SeriesOf(KvdCluster cluster, LoadOperation operation) => new(cluster, operation, ClientsPerThreeNodes * cluster.Size / 3);

    /// <summary>Separate clusters have the same clients and connections, and share no work. So they show what one large cluster could cost.</summary>
    private static ReportRow CostBeside(LoadSeries separate, LoadSeries whole)
    {
        var cost = Spread.OfRatios(CostsOf(whole), CostsOf(separate));
        return new ReportRow("strong put, 9 nodes: CPU over three clusters of 3", cost.Median, null, null, "x", Goal.AtMost(1.2))
        {
            Details = new Dictionary<string, object> { ["min"] = cost.Min, ["max"] = cost.Max, ["separate_us_per_op"] = Statistics.Median(CostsOf(separate)) },
        };

        static IEnumerable<double> CostsOf(LoadSeries series) => series.Rounds.Select(static window => window.Load.ServerUsPerOperation);
    }

    private static IEnumerable<ReportRow> RowsOf(string request, LoadSeries series, LoadSeries smallest)
    {
        string name = $"{request}, {series.Cluster.Size} nodes";
        yield return new ReportRow($"{name}: CPU of the busiest node", Median(static window => window.BusiestUs), null, null, "us", null)
        {
            Details = new Dictionary<string, object>
            {
                ["clients"] = series.Clients,
                ["server_us_per_op"] = Median(static window => window.Load.ServerUsPerOperation),
                ["syncs_per_op"] = Median(static window => window.Syncs),
                ["segments_per_op"] = Median(static window => window.Segments),
            },
        };
        if (series == smallest)
            yield break;
        var gain = Spread.OfRatios(smallest.Rounds.Select(static window => window.BusiestUs), series.Rounds.Select(static window => window.BusiestUs));
        Goal? goal = series is { Operation: LoadOperation.StrongPut, Cluster.Size: 9 } ? Goal.AtLeast(2) : null;
        yield return new ReportRow($"{name}: capacity over {smallest.Cluster.Size} nodes", gain.Median, null, null, "x", goal)
        {
            Details = new Dictionary<string, object> { ["min"] = gain.Min, ["max"] = gain.Max },
        };

        double Median(Func<LoadWindow, double> figure) => Statistics.Median(series.Rounds.Select(figure));
    }
}
