using System.CommandLine;
using KvStore.Bench.Load;
using KvStore.Bench.Processes;
using KvStore.Bench.Reports;

namespace KvStore.Bench.Cluster;

/// <summary>
/// `sizes`: what a put costs on all nodes together, in clusters of 3, 5 and 9 nodes with their default numbers of partitions. A put always has three replicas,
/// but a larger cluster spreads the same load over more logs and links, so fewer puts share a sync and a frame. The puts of one client share
/// nothing at any size, so they show the work itself.
/// </summary>
internal sealed class SizesPart(CommonOptions common) : IClusterPart
{
    private static readonly int[] Sizes = [3, 5, 9];

    public string Name => "sizes";

    public IReadOnlyList<Option> Options => [];

    public async Task<IReadOnlyList<ReportRow>> RunAsync(ParseResult arguments, CancellationToken cancellation)
    {
        bool quick = arguments.GetValue(common.Quick);
        var keys = new KeySpace(quick ? 10_000 : 100_000, 256);
        await using var clusters = new ClusterSet();
        clusters.AddRange(common.Catalog(arguments).CreateKvdOfSizes(Sizes));
        await Alternation.StartAsync(clusters, keys, cancellation);
        var alternation = new Alternation(keys, quick ? 1 : 7, TimeSpan.FromSeconds(quick ? 0.5 : 1), Console.Error);
        return
        [
            .. await CompareAsync(alternation, clusters, clients: 64, cancellation),
            .. await CompareAsync(alternation, clusters, clients: 1, cancellation),
        ];
    }

    private static async Task<List<ReportRow>> CompareAsync(Alternation alternation, ClusterSet clusters, int clients, CancellationToken cancellation)
    {
        LoadOperation[] operations = [LoadOperation.StrongPut, LoadOperation.FastPut];
        LoadSeries[] all = [.. operations.SelectMany(operation => clusters.Select(cluster => new LoadSeries(cluster, operation, clients)))];
        await Console.Error.WriteAsync($"sizes, {clients} client(s), round");
        await alternation.MeasureAsync(all, cancellation);
        if (all.SelectMany(static series => series.Rounds).SelectMany(static window => window.Load.Errors.Keys).FirstOrDefault() is { } error)
            throw new LoadFailedException($"a put failed, so the costs are not those of a healthy cluster: {error}");
        return [.. all.Select(series => RowOf(series, all.First(smallest => smallest.Operation == series.Operation)))];
    }

    /// <summary>The cost in the smallest cluster stands in the column of the peer.</summary>
    private static ReportRow RowOf(LoadSeries series, LoadSeries smallest)
    {
        string mode = series.Operation == LoadOperation.StrongPut ? "strong" : "fast";
        string name = $"CPU of a {mode} put, {series.Cluster.Size} nodes, {series.Clients} client(s)"
            + $" ({TextTable.Number(Median(series, static window => window.Syncs))} syncs,"
            + $" {TextTable.Number(Median(series, static window => window.Segments))} segments)";
        bool isCompared = series != smallest;
        return new ReportRow(name, CpuUs(series), isCompared ? CpuUs(smallest) : null, null, "us", isCompared ? Goal.AtMost(1.3) : null);
    }

    private static double CpuUs(LoadSeries series) => Median(series, static window => window.Load.ServerUsPerOperation);

    private static double Median(LoadSeries series, Func<LoadWindow, double> figure) => Statistics.Median(series.Rounds.Select(figure));
}
