using KvStore.Core.Primitives;
using KvStore.Core.Storage;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Storage.Compaction;

/// <summary>A table of level 0 moves to the last level unchanged, but never past an older record of one of its keys.</summary>
internal sealed class TableMoveTests
{
    private const int Partitions = 8;

    [Test]
    public void Sorted_writes_are_not_compacted_although_every_partition_has_a_system_record()
    {
        using var sim = new SimEngine(1);
        var stores = Create(sim);
        foreach (var store in stores)
        {
            store.PutSystem(new LogIndex(1), "policy"u8, "manual"u8, Records.Info(1));
            store.Publish(Records.State(1));
        }

        var random = new Prng(1);
        foreach (var store in stores)
        {
            for (var n = 0; n < 500; n++)
            {
                Put(store, $"key{n:D4}", Convert.ToHexString(Records.Value(random, 100)));
                sim.Scheduler.RunUntilIdle();
            }
        }

        var statistics = sim.Engine.ReadStatistics();
        statistics.Flushes.ShouldBeGreaterThan(15);
        (statistics.CompactedBytes, statistics.Levels[0].Tables).ShouldBe((0, 1));
        stores.ShouldAllBe(store => store.Get("key0000") != null && store.Get("key0499") != null);
    }

    /// <summary>Flushes of one partition can move. Those of several stay, or sink into the levels between.</summary>
    [Test]
    public void Bursts_over_old_records_agree_with_a_model([Range(1, 12)] int seed)
    {
        var random = new Prng((ulong)seed);
        var sim = new SimEngine((ulong)seed);
        var stores = Create(sim);
        var model = new Dictionary<(int Partition, string Key), string?>();
        var stem = seed % 3 == 0 ? new string('k', 100) : "key";
        for (var burst = 0; burst < 60; burst++)
        {
            var first = random.Next(600);
            foreach (var partition in random.Chance(1, 3) ? [0, random.Next(Partitions), Partitions - 1] : (int[])[random.Next(Partitions)])
                Write(partition, first, count: random.Next(1, 60), deletes: random.Chance(1, 6));
            sim.Engine.FlushAll();
            for (var steps = random.Next(30); steps > 0 && sim.Scheduler.RunOne();) steps--;
            if (random.Chance(1, 20)) Reopen();
            foreach (var ((partition, key), value) in model) stores[partition].Get(key).ShouldBe(value, $"{key} after burst {burst}");
        }

        sim.Dispose();

        void Write(int partition, int first, int count, bool deletes)
        {
            foreach (var key in Enumerable.Range(first, count).Select(n => $"{stem}{n:D4}"))
            {
                var value = model[(partition, key)] = deletes ? null : Convert.ToHexString(Records.Value(random, 80));
                if (value is null) stores[partition].Delete(stores[partition].Applied.Index.Value + 1, key);
                else Put(stores[partition], key, value);
            }
        }

        void Reopen()
        {
            sim.Dispose();
            sim = new SimEngine(random.NextUInt64(), sim.Disk);
            stores = [.. sim.Engine.Partitions];
        }
    }

    private static PartitionStore[] Create(SimEngine sim) =>
        [.. Enumerable.Range(0, Partitions).Select(id => sim.Engine.CreatePartition(new PartitionId((ushort)id), []))];

    private static void Put(PartitionStore store, string key, string value) =>
        store.Put(store.Applied.Index.Value + 1, key, value);
}
