using System.Text.Json.Nodes;

namespace KvStore.Bench.Reports;

/// <summary>Collects a row for each round, and keeps the medians so far in a file, so that a run may end early.</summary>
/// <param name="keepsOthers">Whether the file keeps its rows that this run does not measure.</param>
internal sealed class RoundsReport(string? path, bool keepsOthers)
{
    private readonly string[] _earlier = keepsOthers && File.Exists(path) ? File.ReadAllLines(path) : [];
    private readonly List<ReportRow> _rounds = [];

    public IReadOnlyList<ReportRow> Medians => [.. _rounds.GroupBy(static row => row.Name).Select(MedianOf)];

    /// <param name="round">Has either our figure or a peer's. Its details are of type double.</param>
    public void Add(ReportRow round) => _rounds.Add(round);

    public void Save()
    {
        if (path is null)
            return;
        HashSet<string> measured = [.. _rounds.Select(static row => row.Name)];
        IEnumerable<string> kept = _earlier.Where(line => !measured.Contains((string)JsonNode.Parse(line)!["name"]!));
        File.WriteAllLines(path, [.. kept, .. Medians.Select(JsonReport.Line)]);
    }

    private static ReportRow MedianOf(IEnumerable<ReportRow> ofOneName)
    {
        ReportRow[] rounds = [.. ofOneName];
        var spread = Spread.Of(rounds.Select(static row => row.Ours ?? row.Peer ?? double.NaN));
        var details = new Dictionary<string, object>
        {
            ["rounds"] = rounds.Length,
            ["min"] = spread.Min,
            ["max"] = spread.Max,
        };
        foreach (string name in rounds[0].Details.Keys)
            details[name] = Statistics.Median(rounds.Select(row => (double)row.Details[name]));
        ReportRow median = rounds[0] with { Details = details };
        return median.Ours is null ? median with { Peer = spread.Median } : median with { Ours = spread.Median };
    }
}
