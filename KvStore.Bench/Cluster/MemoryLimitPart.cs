using System.CommandLine;
using KvStore.Bench.Load;
using KvStore.Bench.Peers.Kvd;
using KvStore.Bench.Probes;
using KvStore.Bench.Processes;
using KvStore.Bench.Reports;

namespace KvStore.Bench.Cluster;

/// <summary>`memory`: uniformly random gets, while each node holds ten times as much data as its cgroup allows memory. Needs root.</summary>
internal sealed class MemoryLimitPart(CommonOptions common) : IClusterPart
{
    private const int Clients = 16;

    private readonly Option<int?> _limit = MemoryLimit.CreateOption("memory: the limit of each node in MiB (default 256, with --quick 128)");

    public string Name => "memory";

    public IReadOnlyList<Option> Options => [_limit];

    public async Task<IReadOnlyList<ReportRow>> RunAsync(ParseResult arguments, CancellationToken cancellation)
    {
        bool quick = arguments.GetValue(common.Quick);
        var limit = new MemoryLimit(arguments.GetValue(_limit) ?? (quick ? 128 : 256));
        var disk = new BlockDevice(arguments.GetValue(common.DataParent)!);
        using MemoryCgroup first = new("n1", limit.Bytes), second = new("n2", limit.Bytes), third = new("n3", limit.Bytes);
        MemoryCgroup[] cgroups = [first, second, third];

        // Larger values are imported sooner.
        int valueBytes = quick ? 2_000 : GrowthPart.ValueBytes;
        var keys = new KeySpace(limit.RecordsOf(valueBytes), valueBytes);
        Console.Error.WriteLine($"memory: {keys.Count} records");
        await using var cluster = (KvdCluster)common.Catalog(arguments).Create("kvd");
        await cluster.StartAsync(cancellation);
        await BulkImport.RunAsync(cluster, keys, cancellation);
        await cluster.RestAsync(cancellation);
        await cluster.StopAsync(cleanly: true);
        BlockDevice.Uncache(cluster.DataPath);
        cluster.CommandPrefix = server => [.. cgroups[server].CommandPrefix, "env", $"KVD_STORAGE__BLOCK_CACHE={limit.CacheBytes >> 20}MiB"];
        await cluster.StartAsync(cancellation);
        await cluster.RestAsync(cancellation);
        return await MeasureAsync(cluster, keys, disk, TimeSpan.FromSeconds(quick ? 3 : 10), $"{limit}", cancellation);
    }

    private static async Task<IReadOnlyList<ReportRow>> MeasureAsync(
        KvdCluster cluster, KeySpace keys, BlockDevice disk, TimeSpan duration, string setting, CancellationToken cancellation)
    {
        await using ILoadTarget target = cluster.CreateTarget(ConnectionDesign.Multiplexed);
        await target.ConnectAsync(Clients, cancellation);
        await GetAsync(target, keys, duration); // This fills the caches.
        (long Reads, long Bytes) before = disk.Count();
        LoadResult gets = await GetAsync(target, keys, duration);
        (long Reads, long Bytes) after = disk.Count();
        return
        [
            FigureRow.Of(cluster, $"disk reads of a get, {setting}", (after.Reads - before.Reads) / (double)gets.Operations, "reads", Goal.AtMost(1.2)),
            FigureRow.Of(cluster, "their size, per get", (after.Bytes - before.Bytes) / 1024.0 / gets.Operations, "KiB", null),
            FigureRow.Of(cluster, $"gets of {Clients} clients", gets.OperationsPerSecond, "ops/s", null),
            FigureRow.Of(cluster, "their median", gets.P50Us, "us", null),
            FigureRow.Of(cluster, "their p99", gets.P99Us, "us", null),
            FigureRow.Of(cluster, "RSS of a node under the limit", Memory.LargestMegabytes(cluster), "MB", null),
        ];
    }

    private static async Task<LoadResult> GetAsync(ILoadTarget target, KeySpace keys, TimeSpan duration)
    {
        LoadResult gets = await ClosedLoop.MeasureAsync(target, keys, LoadOperation.LocalGet, Clients, new LoadTiming(TimeSpan.Zero, duration), static () => 0);
        return gets.Errors.Keys.FirstOrDefault() is { } error ? throw new LoadFailedException($"a get failed under the memory limit: {error}") : gets;
    }
}
