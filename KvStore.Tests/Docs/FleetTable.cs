using static KvStore.Tests.Docs.PerformancePage;

namespace KvStore.Tests.Docs;

/// <summary>The table of `bench coordination`, whose rows are named "TARGET: FIGURE".</summary>
internal static class FleetTable
{
    private static readonly string[] Targets = ["etcd", "native", "HTTP", "etcd listener"];

    public static string Of(BenchResults results)
    {
        var figures = results.Names.Select(name => name.Split(": ", 2)).Where(name => Targets.Contains(name[0]))
            .GroupBy(name => name[1], name => name[0]);
        var rows = new List<string[]>();
        foreach (var scenario in figures.GroupBy(targets => targets.Key.Split(": ")[0]))
        {
            foreach (var (index, targets) in scenario.Index())
            {
                var label = index == 0 ? targets.Key : $"… {targets.Key[(scenario.Key.Length + 2)..]}";
                rows.Add([label, .. Cells(results, targets)]);
            }
        }

        return Table(["figure (over etcd)", .. Targets], [.. rows]);
    }

    private static string[] Cells(BenchResults results, IGrouping<string, string> targets)
    {
        var etcd = targets.Contains("etcd") ? results.Figure($"etcd: {targets.Key}", "peer") : 0;
        return [.. Targets.Select(target => targets.Contains(target) ? CellOf(target) : "")];

        string CellOf(string target)
        {
            var name = $"{target}: {targets.Key}";
            if (target == "etcd") return Cell(etcd, results.Unit(name));
            var ours = results.Figure(name);
            return Cell(ours, results.Unit(name)) + (etcd > 0 ? $" ({Cell(ours / etcd, "×")})" : "");
        }
    }
}
