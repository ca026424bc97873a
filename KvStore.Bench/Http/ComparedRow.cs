using KvStore.Bench.Reports;

namespace KvStore.Bench.Http;

/// <summary>A row with kvd's figure as ours and etcd's as the peer's. Its goal is for their ratio, so it needs both.</summary>
internal static class ComparedRow
{
    public static ReportRow Of<T>(string name, Dictionary<string, T> byStore, Func<T, double> figure, string unit, Goal? goal)
    {
        return new ReportRow(name, FigureOf("kvd"), FigureOf("etcd"), null, unit, byStore.Count == 2 ? goal : null);

        double? FigureOf(string store) => byStore.TryGetValue(store, out T? samples) ? figure(samples) : null;
    }
}
