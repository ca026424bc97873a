using System.Diagnostics;
using System.Text;
using KvStore.Bench.Load;
using KvStore.Bench.Peers.Kvd;
using KvStore.Bench.Processes;
using KvStore.Bench.Reports;

namespace KvStore.Bench.Cluster;

/// <summary>What a cluster of one size costs. CPU times are those of all nodes together.</summary>
/// <param name="ImportUs">CPU time for each imported record, until compaction has ended.</param>
/// <param name="CompactionUs">The part of it that compaction took.</param>
/// <param name="FirstScanMs">CPU time of the first scan after the import, which sorts the memtables' keys.</param>
/// <param name="ScanMs">CPU time of a later scan of 100 records.</param>
/// <param name="SnapshotUs">CPU time for each record of a snapshot.</param>
/// <param name="MemoryMegabytes">The largest resident set of a node after all that.</param>
/// <param name="RestartSeconds">From the start of all killed nodes until the cluster is healthy.</param>
internal sealed record GrowthFigures(
    int Records, double ImportUs, double CompactionUs, double WriteAmplification, double FirstScanMs, double ScanMs, double SnapshotUs,
    double MemoryMegabytes, double RestartSeconds)
{
    public RestoreFigures Restore { get; init; } = new(0, 0, 0);
}

/// <summary>Imports records into an empty cluster, waits until it rests, and then scans it, saves a snapshot and restarts it.</summary>
internal sealed class GrowthScenario(KvdCluster cluster, KeySpace keys)
{
    private const int Scans = 21;
    private const int Restarts = 3;

    public static async Task<double> WriteAmplificationAsync(KvdCluster cluster, CancellationToken cancellation)
    {
        double compacted = await cluster.SumMetricAsync("kvd_compaction_bytes_total", cancellation);
        return compacted == 0 ? 1 : 1 + (compacted / await cluster.SumMetricAsync("kvd_flush_bytes_total", cancellation));
    }

    /// <param name="file">Gets the snapshot.</param>
    /// <param name="cancellation">Ends the run.</param>
    public async Task<GrowthFigures> RunAsync(string file, CancellationToken cancellation)
    {
        double before = cluster.CpuSeconds;
        await BulkImport.RunAsync(cluster, keys, cancellation);
        await cluster.RestAfterLoadAsync(cancellation);
        double import = cluster.CpuSeconds - before;
        double compaction = cluster.Processes.Sum(static process => process.CpuSecondsOf("compaction"));
        double amplification = await WriteAmplificationAsync(cluster, cancellation);

        var scans = new List<double>();
        for (long i = 0; i < Scans; i++)
        {
            string start = Encoding.ASCII.GetString(keys[(int)(i * keys.Count / Scans)].Span);
            scans.Add(await CpuOfAsync(["scan", "--limit", "100", "--start", start], cancellation));
        }
        double snapshot = await CpuOfAsync(["snapshot", "save", file], cancellation);

        return new GrowthFigures(
            keys.Count, 1e6 * import / keys.Count, 1e6 * compaction / keys.Count, amplification, 1e3 * scans[0],
            1e3 * Statistics.Median(scans.Skip(1)), 1e6 * snapshot / keys.Count, Memory.LargestMegabytes(cluster), await RestartAsync(cancellation));
    }

    private async Task<double> CpuOfAsync(string[] command, CancellationToken cancellation)
    {
        (string program, string[] arguments) = cluster.CommandLine(command);
        double before = cluster.CpuSeconds;
        CommandRun run = await CommandRun.RunAsync(program, arguments, cancellation);
        return run.ExitCode == 0 ? cluster.CpuSeconds - before : throw new LoadFailedException($"kvctl {command[0]} ended with {run.ExitCode}: {run.Errors}");
    }

    private async Task<double> RestartAsync(CancellationToken cancellation)
    {
        var seconds = new List<double>();
        for (int round = 0; round < Restarts; round++)
        {
            await cluster.StopAsync(cleanly: false);
            long started = Stopwatch.GetTimestamp();
            await cluster.StartAsync(cancellation);
            seconds.Add(Stopwatch.GetElapsedTime(started).TotalSeconds);
        }
        return Statistics.Median(seconds);
    }
}
