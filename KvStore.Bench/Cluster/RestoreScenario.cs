using KvStore.Bench.Load;
using KvStore.Bench.Peers.Kvd;
using KvStore.Bench.Processes;

namespace KvStore.Bench.Cluster;

/// <summary>What a restore into a new cluster costs, with its verification and its read-back.</summary>
/// <param name="CpuUs">The nodes' CPU time for each record, until compaction has ended.</param>
internal sealed record RestoreFigures(double SecondsPerGigabyte, double CpuUs, double WriteAmplification);

/// <summary>Restores a snapshot into an empty cluster, and waits until that rests.</summary>
internal static class RestoreScenario
{
    public static async Task<RestoreFigures> RunAsync(KvdCluster cluster, string file, int records, CancellationToken cancellation)
    {
        (string program, string[] arguments) = cluster.CommandLine("--timeout", "60s", "snapshot", "restore", file);
        double before = cluster.CpuSeconds;
        CommandRun run = await CommandRun.RunAsync(program, arguments, cancellation);
        if (run.ExitCode != 0)
            throw new LoadFailedException($"kvctl snapshot restore ended with {run.ExitCode}: {run.Errors}");
        await cluster.RestAfterLoadAsync(cancellation);
        return new RestoreFigures(
            run.Elapsed.TotalSeconds / (new FileInfo(file).Length / 1e9),
            1e6 * (cluster.CpuSeconds - before) / records,
            await GrowthScenario.WriteAmplificationAsync(cluster, cancellation));
    }
}
