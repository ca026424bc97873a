using KvStore.Core.Primitives;
using KvStore.Core.Storage;
using KvStore.Core.Storage.Table;
using KvStore.Tests.Simulation;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Storage;

/// <summary>What an operation reads follows from its own size and the number of sorted runs, and not from the amount of data.</summary>
internal sealed class GrowthTests
{
    private const int ValueBytes = 200;

    private static readonly PartitionId Partition = new(1);

    private static readonly StorageOptions Options = new()
    {
        MemTableBytes = 256 << 10,
        TableBytes = 128 << 10,
        BaseLevelBytes = 1 << 20,
        BlockCacheBytes = 0,
        CompactionBytesPerSecond = 0,
        ReservedSpaceBytes = 0,
        BallastBytes = 0,
    };

    [Test]
    public void A_short_scan_reads_a_few_blocks_of_each_sorted_run([Values(4_000, 40_000)] int records)
    {
        using var sim = Filled(records, Options, out var store);
        ReadAll(store); // This opens the tables.
        var before = sim.Disk.Count(DiskCall.Read);
        using var scan = store.OpenScan(KeyOf(records / 2), [], includeOverlay: false, nowMs: 0);
        for (var i = 0; i < 100; i++) scan.MoveNext().ShouldBeTrue();

        // Each run costs an index block and a data block. The records themselves fill two more, which may be in the next table.
        var levels = sim.Engine.ReadStatistics().Levels;
        var runs = levels[0].Tables + levels.Skip(1).Count(level => level.Tables > 0);
        runs.ShouldBeLessThanOrEqualTo(Options.Level0CompactionTables + 1);
        (sim.Disk.Count(DiskCall.Read) - before).ShouldBeInRange(2, (2 * runs) + 4);
    }

    [Test]
    public void An_export_reads_each_table_once([Values(4_000, 40_000)] int records)
    {
        using var sim = Filled(records, Options, out var store);
        var before = sim.Disk.BytesRead;
        ReadAll(store).ShouldBe(records);
        (sim.Disk.BytesRead - before).ShouldBeLessThanOrEqualTo(sim.Engine.ReadStatistics().Levels.Sum(level => level.Bytes));
    }

    [Test]
    public void A_get_reads_one_block_although_the_data_is_ten_times_the_cache()
    {
        using var sim = Filled(40_000, Options with { BlockCacheBytes = 800 << 10 }, out var store);
        Get(store, 40_000, new Prng(1));
        var before = sim.Disk.Count(DiskCall.Read);
        var gets = Get(store, 40_000, new Prng(2));
        (sim.Disk.Count(DiskCall.Read) - before).ShouldBeInRange(gets * 8 / 10, gets * 12 / 10);
    }

    [Test]
    public void A_get_does_without_a_large_filter_that_the_cache_cannot_keep()
    {
        const int Keys = 80_000;
        using var sim = Filled(Keys, Options with { MemTableBytes = 64 << 20, BlockCacheBytes = 128 << 10 }, out var store, valueBytes: 1);
        var before = sim.Disk.BytesRead;
        var gets = Get(store, Keys, new Prng(1));
        ((sim.Disk.BytesRead - before) / gets).ShouldBeLessThan(2 * TableFormat.BlockBytes);
        store.Get("absent").ShouldBeNull();
    }

    private static SimEngine Filled(int records, StorageOptions options, out PartitionStore store, int valueBytes = ValueBytes)
    {
        var sim = new SimEngine(1, options: options);
        store = sim.Engine.CreatePartition(Partition, []);
        var random = new Prng(1);
        for (ulong index = 1; index <= (ulong)records; index++)
        {
            store.Put(new LogIndex(index), KeyOf((int)(index * 7919 % (ulong)records)), Records.Value(random, valueBytes), Records.Info(index));
            store.Publish(Records.State(index));
            sim.Scheduler.RunUntilIdle();
        }

        // The pause ends the write burst.
        sim.Engine.FlushAll();
        sim.Scheduler.Advance(4_000_000_000);
        sim.Scheduler.RunUntilIdle();
        return sim;
    }

    private static int Get(PartitionStore store, int records, Prng random)
    {
        const int Gets = 1_000;
        using var view = store.Pin();
        for (var i = 0; i < Gets; i++) view.TryGet(KeyOf(random.Next(records)), includeOverlay: false, out _, out _).ShouldBeTrue();
        return Gets;
    }

    private static int ReadAll(PartitionStore store)
    {
        using var all = store.PinRecords();
        var count = 0;
        for (; !all.IsAtEnd; all.Next()) count++;
        return count;
    }

    private static byte[] KeyOf(int number) => Records.Key($"user/{number:D8}");
}
