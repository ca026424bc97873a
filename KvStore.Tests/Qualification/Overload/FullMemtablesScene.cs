using System.Security.Cryptography;
using KvStore.Tests.Processes;

namespace KvStore.Tests.Qualification.Overload;

/// <summary>Many flows write large values, five times as fast as the disks take them, and fill memtables.</summary>
internal static class FullMemtablesScene
{
    private const int Seconds = 30;
    private const int ValueBytes = 256 << 10;
    private const int PerSecond = 5 * NarrowDisks.MBps * 1_000_000 / ValueBytes;

    public static async Task RunAsync(Checks checks, string name, string listener, CancellationToken stop)
    {
        using var cluster = new KvdCluster(ClusterOptions.Production);
        cluster.Variables["KVD_STORAGE__MEMTABLE"] = "16MiB";
        using var disks = new NarrowDisks(cluster);
        await disks.MountAsync();
        await using var tenants = await Tenants.CreateAsync(checks, cluster.Start(), stop);
        using var writer = await WriterGroup.ConnectAsync(listener, tenants.ManyHosts);
        var (prefix, value) = (Target.KeyspaceOf(listener), RandomNumberGenerator.GetBytes(ValueBytes));
        disks.Throttle();
        var heavy = await tenants.RunAsync(
            name, prefix, Seconds, writer,
            () => PutLoad.OpenLoopAsync(PerSecond, Seconds, n => writer.PutAsync($"{prefix}heavy/{n}", value), stop),
            stop);
        var lateMBps = heavy.Goodput(Seconds / 2.0, Seconds) * ValueBytes / 1e6;
        checks.Check($"{name}: heavy writes go on ({lateMBps:F1} MB/s in the second half)", lateMBps > 0);
    }
}
