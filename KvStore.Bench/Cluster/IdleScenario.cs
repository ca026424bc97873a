using KvStore.Bench.Processes;
using KvStore.Bench.Reports;

namespace KvStore.Bench.Cluster;

/// <summary>What a cluster costs without requests: CPU and memory of its most expensive node.</summary>
internal static class IdleScenario
{
    private static readonly TimeSpan Settling = TimeSpan.FromSeconds(5);

    /// <param name="observed">Length of the measured time.</param>
    public static async Task<IReadOnlyList<ReportRow>> RunAsync(ServerCluster cluster, TimeSpan observed, CancellationToken cancellation)
    {
        await Task.Delay(Settling, cancellation);
        double[] before = [.. cluster.Processes.Select(static process => process.CpuSeconds)];
        await Task.Delay(observed, cancellation);
        double maxCpu = cluster.Processes.Zip(before, static (process, earlier) => process.CpuSeconds - earlier).Max();
        return
        [
            FigureRow.Of(cluster, "idle CPU of a node", 100 * maxCpu / observed.TotalSeconds, "% of a core", Goal.AtMost(0.5)),
            FigureRow.Of(cluster, "idle RSS of a node", Memory.LargestMegabytes(cluster), "MB", Goal.AtMost(80)),
        ];
    }
}
