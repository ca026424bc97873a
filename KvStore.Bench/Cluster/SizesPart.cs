using System.CommandLine;
using KvStore.Bench.Load;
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

    private static readonly int[] Sizes = [3, 6, 9];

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
        await using var clusters = new ClusterSet();
        clusters.AddRange(common.Catalog(arguments).CreateKvdOfSizes(Sizes));
        await Alternation.StartAsync(clusters, keys, cancellation);
        LoadSeries[] all =
        [
            .. from operation in Operations.Keys
               from cluster in clusters
               select new LoadSeries(cluster, operation, ClientsPerThreeNodes * cluster.Size / 3),
        ];
        await Console.Error.WriteAsync("sizes, round");
        await new Alternation(keys, quick ? 1 : 7, TimeSpan.FromSeconds(quick ? 0.3 : 1), Console.Error).MeasureAsync(all, cancellation);
        if (all.SelectMany(static series => series.Rounds).SelectMany(static window => window.Load.Errors.Keys).FirstOrDefault() is { } error)
            throw new LoadFailedException($"an operation failed, so the costs are not those of a healthy cluster: {error}");
        return [.. all.SelectMany(series => RowsOf(series, all.First(smallest => smallest.Operation == series.Operation)))];
    }

    private static IEnumerable<ReportRow> RowsOf(LoadSeries series, LoadSeries smallest)
    {
        string name = $"{Operations[series.Operation]}, {series.Cluster.Size} nodes";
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
        Goal? goal = series is { Operation: LoadOperation.StrongPut, Cluster.Size: 9 } ? Goal.AtLeast(2.3) : null;
        yield return new ReportRow($"{name}: capacity over {smallest.Cluster.Size} nodes", gain.Median, null, null, "x", goal)
        {
            Details = new Dictionary<string, object> { ["min"] = gain.Min, ["max"] = gain.Max },
        };

        double Median(Func<LoadWindow, double> figure) => Statistics.Median(series.Rounds.Select(figure));
    }
}
