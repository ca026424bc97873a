using KvStore.Core.Primitives;
using KvStore.Core.Storage;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Storage.Compaction;

/// <summary>The estimate of dead space, and the full compaction that frees it.</summary>
internal sealed class SpaceSamplerTests
{
    private const int Keys = 400;

    [Test]
    public void The_estimate_weighs_bytes([Values(0, 30, 90)] int deletedPercent, [Values(1_000, 20_000)] int valueBytes)
    {
        using var sim = new SimEngine(1, options: SimEngine.SmallOptions with { MemTableBytes = 1 << 30, Level0CompactionTables = 4 });
        var store = Filled(sim, valueBytes);
        for (var n = 0; n < Keys * deletedPercent / 100; n++) store.Delete(store.Applied.Index.Value + 1, $"key{n}");
        sim.Engine.FlushAll();
        DeadShare(sim).ShouldBe(deletedPercent / 100.0, tolerance: 0.07);
        var live = store.Dump();
        sim.Engine.CompactAll();
        sim.Scheduler.RunUntilIdle();
        sim.Engine.ReadStatistics().SpaceAmplification.ShouldBe(1);
        store.Dump().ShouldBe(live);
    }

    [Test]
    public void The_tables_of_a_release_are_sampled([Values("1092bb26", "131f7b03")] string commit)
    {
        using var sim = SimEngine.OfRelease(commit, SimEngine.SmallOptions with { MemTableBytes = 1 << 30, Level0CompactionTables = 99 });
        var before = DeadShare(sim);
        foreach (var store in sim.Engine.Partitions)
        {
            var index = store.Applied.Index.Next;
            using var view = store.Pin();
            for (var all = view.Scan([], [], includeOverlay: false); all.MoveNext();) store.Delete(index, all.Key, Records.Info(index.Value));
            store.Publish(store.Applied with { Index = index });
        }

        sim.Engine.FlushAll();
        DeadShare(sim).ShouldBeGreaterThan(before + 0.1);
    }

    [Test]
    public void A_full_compaction_ends_while_flushes_continue()
    {
        using var sim = new SimEngine(1, options: SimEngine.SmallOptions with { Level0CompactionTables = 8 });
        var store = Filled(sim, valueBytes: 1_000);
        sim.Scheduler.RunUntilIdle();
        sim.Engine.CompactAll();
        for (var step = 0; sim.Engine.IsCompactingAll; step++)
        {
            step.ShouldBeLessThan(100_000);
            sim.Scheduler.RunOne().ShouldBeTrue();
            if (sim.Engine.ReadStatistics().Levels[0].Tables > 1) continue;
            store.Put(store.Applied.Index.Value + 1, $"key{step % Keys}", "new");
            sim.Engine.FlushAll();
        }
    }

    private static PartitionStore Filled(SimEngine sim, int valueBytes)
    {
        var (store, random) = (sim.Engine.CreatePartition(new PartitionId(1), "c"u8), new Prng(1));
        for (var n = 0ul; n < Keys; n++) store.Put(n + 1, $"key{n}", Convert.ToBase64String(Records.Value(random, valueBytes)));
        sim.Engine.FlushAll();
        return store;
    }

    private static double DeadShare(SimEngine sim)
    {
        sim.Engine.SampleSpace(clockMs: 0);
        sim.Scheduler.RunUntilIdle();
        return sim.Engine.Space.Estimate!.DeadShare;
    }
}
