using KvStore.Bench.Load;
using KvStore.Bench.Peers.Kvd;
using KvStore.Bench.Peers.Redis;
using KvStore.Bench.Processes;
using KvStore.Bench.Reports;

namespace KvStore.Bench.Hardware;

/// <summary>Small requests after and beside heavy work of the disks. These parts share a cluster and its bulk load.</summary>
internal static class BackgroundParts
{
    /// <summary>kvd's tables must be far larger than its cache, or no scan would be cold.</summary>
    private const string SmallCache = "KVD_STORAGE__BLOCK_CACHE=8MiB";

    private static readonly Records Bulk = Records.Large(40_000, 4000);

    public static Task RunAsync(HardwareRun run, string store, string[] parts) =>
        run.WithClusterAsync(store, bed => RunAsync(bed, parts), SmallCache);

    private static async Task RunAsync(Testbed bed, string[] parts)
    {
        Samples idle = await bed.ProbeAsync(bed.WaitAsync(2));
        bed.ReportLatency("put, idle", idle);

        // Only kvd needs so much data in a quick run, to have tables.
        await bed.Clients.FillAsync(bed.IsQuick && !bed.IsNative ? Bulk with { Count = 4000 } : Bulk, bed.Cancellation);

        // kvd begins its last compaction 3 s after a burst.
        await bed.SettleAsync(bed.Cluster is KvdCluster ? 3.5 : 0.5);
        await bed.WaitForBalanceAsync();
        if (parts.Contains("bulk"))
            bed.ReportSlowdown("put, after a bulk load", await bed.ProbeAsync(bed.WaitAsync(1.5)), idle, 0.5, 1.1);
        if (parts.Contains("snapshot"))
            await MeasureSnapshotAsync(bed, idle);
        if (parts.Contains("cold"))
            await ColdScansPart.RunAsync(bed, Bulk);
        if (parts.Contains("sustained"))
            await MeasureSustainedAsync(bed, idle);
    }

    /// <summary>The store's own tool saves a snapshot on the leader's host and disk.</summary>
    private static async Task MeasureSnapshotAsync(Testbed bed, Samples idle)
    {
        int leader = await bed.FindLeaderAsync();
        string file = Path.Combine(bed.Hosts.DirectoryOf(leader), "bench.snapshot");
        (string program, string[] arguments) = bed.Cluster switch
        {
            KvdCluster kvd => kvd.CommandLine("snapshot", "save", file),
            RedisCluster redis => ("redis-cli", ["-u", $"redis://{redis.Primary}", "--rdb", file]),
            _ => ("etcdctl", ["--endpoints", bed.EtcdUrls[leader], "snapshot", "save", file]),
        };
        double startMs = Monotonic.NowMs;
        string[] command = [.. bed.Hosts.CommandPrefix(leader), program, .. arguments];
        Samples beside = await bed.ProbeAsync(CommandRun.RequireAsync(command, bed.Cancellation));
        bed.Report("snapshot: time", (Monotonic.NowMs - startMs) / 1e3, "s");
        bed.ReportSlowdown("put, beside a snapshot", beside, idle, 0.99, 3);
        await bed.SettleAsync(0.2);
    }

    /// <summary>The load fills a memtable of kvd in 11 s, so each window has a flush and a new WAL segment.</summary>
    private static async Task MeasureSustainedAsync(Testbed bed, Samples idle)
    {
        await using var others = new ClientPool(bed.Cluster);
        await others.ConnectAsync(bed.Cancellation);
        Task end = bed.WaitAsync(12);
        Task<Samples> heavy = others.Loop(LoadOperation.StrongPut, 1500, Records.Large(100_000, 4096)).RunAsync(end);
        Samples[] both = await Task.WhenAll(bed.ProbeAsync(end), heavy);
        bed.ReportSlowdown("put, beside 1,500 puts of 4 KiB a second", both[0], idle, 0.99, 3);
        bed.ReportLatency("put of 4 KiB, 1500/s", both[1]);
    }
}
