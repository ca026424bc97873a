using System.Diagnostics;
using KvStore.Bench.Processes;

namespace KvStore.Bench.Coordination;

/// <summary>What the servers of a cluster use in a second.</summary>
/// <param name="Cores">The CPU time of all servers.</param>
/// <param name="BusiestCores">The CPU time of the server that uses most.</param>
/// <param name="WalBytes">The WAL bytes of the server that writes most.</param>
internal readonly record struct ServerUsage(double Cores, double BusiestCores, double WalBytes)
{
    public static async Task<ServerUsage> ObserveAsync(ServerCluster cluster, TimeSpan time, CancellationToken cancellation)
    {
        var before = cluster.Processes.Select(static process => (Process: process, process.CpuSeconds, process.WalBytes)).ToArray();
        var clock = Stopwatch.StartNew();
        await Task.Delay(time, cancellation);
        double seconds = clock.Elapsed.TotalSeconds;
        double[] cores = [.. before.Select(earlier => (earlier.Process.CpuSeconds - earlier.CpuSeconds) / seconds)];
        return new ServerUsage(cores.Sum(), cores.Max(), before.Max(static earlier => earlier.Process.WalBytes - earlier.WalBytes) / seconds);
    }
}
