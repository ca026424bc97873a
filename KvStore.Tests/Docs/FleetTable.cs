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
        return Table(["figure (over etcd)", .. Targets], [.. figures.Select(targets => Row(results, targets))]);
    }

    private static string[] Row(BenchResults results, IGrouping<string, string> targets)
    {
        var etcd = targets.Contains("etcd") ? results.Figure($"etcd: {targets.Key}", "peer") : 0;
        return [targets.Key, .. Targets.Select(target => targets.Contains(target) ? CellOf(target) : "")];

        string CellOf(string target)
        {
            var name = $"{target}: {targets.Key}";
            if (target == "etcd") return Cell(etcd, results.Unit(name));
            var ours = results.Figure(name);
            return Cell(ours, results.Unit(name)) + (etcd > 0 ? $" ({Cell(ours / etcd, "×")})" : "");
        }
    }
}
