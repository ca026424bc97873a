using System.Diagnostics;
using KvStore.Bench.Processes;

namespace KvStore.Bench.Coordination;

/// <summary>What the servers of a cluster use in a second.</summary>
/// <param name="Cores">The CPU time of all servers.</param>
/// <param name="DiskBytes">What a server writes to its disk, on average.</param>
/// <param name="WalBytes">The WAL bytes of the server that writes most.</param>
internal readonly record struct ServerUsage(double Cores, double DiskBytes, double WalBytes)
{
    public static async Task<ServerUsage> ObserveAsync(ServerCluster cluster, TimeSpan time, CancellationToken cancellation)
    {
        var before = cluster.Processes.Select(static now => (Now: now, now.DiskBytes, now.WalBytes)).ToArray();
        double cpuBefore = cluster.CpuSeconds;
        var clock = Stopwatch.StartNew();
        await Task.Delay(time, cancellation);
        double seconds = clock.Elapsed.TotalSeconds;
        return new ServerUsage(
            (cluster.CpuSeconds - cpuBefore) / seconds,
            before.Average(static server => server.Now.DiskBytes - server.DiskBytes) / seconds,
            before.Max(static server => server.Now.WalBytes - server.WalBytes) / seconds);
    }
}
