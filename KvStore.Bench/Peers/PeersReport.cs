using KvStore.Bench.Load;
using KvStore.Bench.Peers.Kvd;
using KvStore.Bench.Reports;

namespace KvStore.Bench.Peers;

/// <summary>What `peers` measured with or without TLS: the stores' settings, the figures of each operation, and the comparisons.</summary>
internal sealed class PeersReport(IReadOnlyList<LoadSeries> measured, bool isSecured)
{
    /// <summary>The figures of an operation beside its rate. CPU time and counts are per operation, for all servers together.</summary>
    private static readonly (string Heading, string Field, Func<LoadWindow, double> Of)[] Figures =
    [
        ("p50 us", "p50_us", static window => window.Load.P50Us),
        ("p99 us", "p99_us", static window => window.Load.P99Us),
        ("server us", "server_us_per_op", static window => window.Load.ServerUsPerOperation),
        ("generator us", "generator_us_per_op", static window => window.Load.GeneratorUsPerOperation),
        ("generator %", "generator_percent", static window => 100 * window.GeneratorShare),
        ("syncs", "syncs_per_op", static window => window.Syncs),
        ("switches", "switches_per_op", static window => window.Switches),
        ("segments", "segments_per_op", static window => window.Segments),
    ];

    private readonly int[] _clientCounts = [.. measured.Select(static series => series.Clients).Distinct()];

    public static string TransportOf(bool isSecured) => isSecured ? "TLS" : "plain";

    public static ReportRow RatioRow(string name, Spread ratio, Goal? goal) => new(name, ratio.Median, null, null, "x", goal)
    {
        Details = new Dictionary<string, object> { ["min"] = ratio.Min, ["max"] = ratio.Max },
    };

    public void Print(TextWriter output)
    {
        output.WriteLine($"\n== {TransportOf(isSecured)} ==");
        foreach (LoadSeries series in measured.DistinctBy(static series => series.Cluster))
            output.WriteLine($"{series.Cluster.Name}: {series.Cluster.Settings}");
        output.WriteLine($"\n{Operations()}\n{Comparisons()}");
    }

    /// <summary>The comparisons, then one row per series: `ours` for kvd, `peer` for the others.</summary>
    public IEnumerable<ReportRow> JsonRows() => PeersGoals.Comparisons
        .SelectMany(comparison => _clientCounts.Select(clients => RowOf(comparison, clients))).OfType<ReportRow>()
        .Concat(measured.Select(RowOf));

    private static Spread RateOf(LoadSeries series) => Spread.Of(series.Rounds.Select(static window => window.Load.OperationsPerSecond));

    private static long FailuresOf(LoadSeries series) => series.Rounds.Sum(static window => window.Load.Failures);

    private string Operations()
    {
        var table = new TextTable(2, ["store", "operation", "clients", "ops/s (min-max)", .. Figures.Select(static figure => figure.Heading), "errors"]);
        foreach (LoadSeries series in measured)
        {
            string? error = series.Rounds.SelectMany(static window => window.Load.Errors).OrderByDescending(static each => each.Value).FirstOrDefault().Key;
            table.Add(
            [
                series.Cluster.Name, LoadCell.Of(series).OperationName, $"{series.Clients}", $"{RateOf(series)}",
                .. Figures.Select(figure => TextTable.Number(Statistics.Median(series.Rounds.Select(figure.Of)))),
                error is null ? "0" : $"{FailuresOf(series)} ({error})",
            ]);
        }
        return table.ToString();
    }

    private string Comparisons()
    {
        var table = new TextTable(1, ["median (min-max)", .. _clientCounts.Select(static clients => $"{clients} client(s)"), "goal", "for", "ok"]);
        foreach (Comparison comparison in PeersGoals.Comparisons.Where(comparison => comparison.RatioOf(measured, _clientCounts[0]) is not null))
        {
            table.Add(
            [
                comparison.Name,
                .. _clientCounts.Select(clients => $"{comparison.RatioOf(measured, clients)}"),
                comparison.GoalFor(isSecured)?.ToString() ?? "-",
                string.Join(", ", comparison.GoalClients),
                string.Join(", ", comparison.GoalClients.Select(clients => GoalTable.Verdict(RowOf(comparison, clients)?.Ok))),
            ]);
        }
        return table.ToString();
    }

    private ReportRow? RowOf(Comparison comparison, int clients) => comparison.RatioOf(measured, clients) is { } ratio
        ? RatioRow(
            $"{comparison.Name}, N={clients}, {TransportOf(isSecured)}", ratio, comparison.GoalClients.Contains(clients) ? comparison.GoalFor(isSecured) : null)
        : null;

    private ReportRow RowOf(LoadSeries series)
    {
        (LoadCell cell, Spread rate) = (LoadCell.Of(series), RateOf(series));
        var details = new Dictionary<string, object>
        {
            ["store"] = cell.Store,
            ["operation"] = cell.OperationName,
            ["clients"] = series.Clients,
            ["transport"] = TransportOf(isSecured),
            ["min"] = rate.Min,
            ["max"] = rate.Max,
            ["errors"] = FailuresOf(series),
        };
        foreach ((_, string field, Func<LoadWindow, double> of) in Figures)
            details[field] = Statistics.Median(series.Rounds.Select(of));
        bool isOurs = cell.Store is "kvd" or KvdCluster.EtcdName;
        string name = $"{cell.Store} {cell.OperationName}, N={series.Clients}, {TransportOf(isSecured)}";
        return new ReportRow(name, isOurs ? rate.Median : null, isOurs ? null : rate.Median, null, "ops/s", null) { Details = details };
    }
}
