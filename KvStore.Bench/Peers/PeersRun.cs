using KvStore.Bench.Load;
using KvStore.Bench.Peers.Kvd;
using KvStore.Bench.Processes;
using KvStore.Bench.Reports;

namespace KvStore.Bench.Peers;

/// <summary>Runs all stores at once, and measures them in alternation for each number of clients.</summary>
internal sealed class PeersRun(PeersOptions options, StoreCatalog stores, TextWriter progress)
{
    private const int ToolPairs = 50;

    /// <summary>The ratio of the times of `kvctl version`, from fork to exit.</summary>
    public static async Task<Spread> CompareToolStartAsync(KvdBinary ours, KvdBinary baseline, CancellationToken cancellation)
    {
        var ratios = new List<double>();
        for (int pair = 0; pair < ToolPairs; pair++)
            ratios.Add(await TimeAsync(ours) / await TimeAsync(baseline));
        return Spread.Of(ratios);

        async Task<TimeSpan> TimeAsync(KvdBinary binary) => await CommandRun.RunAsync(binary.ControlPath, ["version"], cancellation) switch
        {
            { ExitCode: 0 } run => run.Elapsed,
            var run => throw new LoadFailedException($"{binary.ControlPath} version ended with {run.ExitCode}: {run.Errors}"),
        };
    }

    /// <param name="isSecured">Whether all connections use TLS, those between the servers included.</param>
    /// <param name="cancellation">Ends the servers.</param>
    public async Task<IReadOnlyList<LoadSeries>> RunAsync(bool isSecured, CancellationToken cancellation)
    {
        await using var clusters = new ClusterSet();
        foreach (string name in options.Stores.Distinct())
            clusters.Add(stores.Create(name, isSecured: isSecured));
        if (options.Baseline is { } baseline)
            clusters.Add(stores.CreateBaseline(baseline, isSecured));
        await Alternation.StartAsync(clusters, options.Keys, cancellation);

        var measured = new List<LoadSeries>();

        // Many clients come first, because the runtime optimizes the generator only after many calls.
        foreach (int clients in options.ClientCounts.Distinct().OrderDescending())
        {
            // The windows of the same operation follow each other, because most comparisons are between them.
            LoadSeries[] series =
            [
                .. Enum.GetValues<LoadOperation>()
                    .SelectMany(operation => clusters.Select(cluster => new LoadSeries(cluster, operation, clients)))
                    .Where(static each => PeersGoals.Needs(LoadCell.Of(each))),
            ];
            progress.Write($"{PeersReport.TransportOf(isSecured)}, {clients} client(s), round");
            TimeSpan window = clients == 1 ? options.Window / 2 : options.Window;
            await new Alternation(options.Keys, options.Rounds, window, progress).MeasureAsync(series, cancellation);
            measured.InsertRange(0, series);
        }
        return measured;
    }
}
