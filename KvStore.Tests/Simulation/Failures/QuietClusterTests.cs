using System.Text;
using KvStore.Core.Node;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Storage;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.Failures;

/// <summary>A cluster that gets few writes for a long time. A round of garbage collection takes a second, so a day takes 144.</summary>
internal sealed class QuietClusterTests
{
    private const long Second = 1_000_000_000;
    private const long Day = 144 * Second;
    private const int LargeValues = 100;
    private const int LargeBytes = 40_000;

    private static NodeOptions Options => SimCluster.SmallOptions with { GcHorizonIntervalMs = 1_000 };

    public enum Death
    {
        Deletion,
        TinyValue,
        Expiry,
    }

    [Test]
    public void Space_follows_live_bytes_and_not_records([Values] Death death)
    {
        using var cluster = new SimCluster(1, 3, 16, Options).Led();
        for (var n = 0; n < 1_000; n++) Put(cluster, $"tiny/{n}", 1, ttlMs: death == Death.Expiry ? 1_000_000_000u : 0);
        FillLarge(cluster, ttlMs: death == Death.Expiry ? 30_000u : 0);
        cluster.Running.ShouldAllBe(node => TableBytes(node) > LargeValues * LargeBytes);
        for (var n = 0; n < LargeValues; n++)
        {
            if (death == Death.Deletion) cluster.Await(cluster.Delete(1, $"large/{n}"));
            if (death == Death.TinyValue) Put(cluster, $"large/{n}", 1);
        }

        Within(cluster, Day / 2, node => node.Storage.ReadStatistics().SpaceAmplification > 10 || TableBytes(node) < 200_000);
        Within(cluster, Day / 2, node => TableBytes(node) < 200_000 && node.Storage.ReadStatistics().SpaceAmplification < 2);
        cluster.Running.Select(node => node.Storage.Partitions.Sum(store => store.Dump("tiny/", "tiny0").AsSpan().Count("tiny/")))
            .ShouldBe([1_000, 1_000, 1_000]);
    }

    [Test]
    [Slow]
    public void A_few_expiring_keys_do_not_rewrite_the_store()
    {
        using var cluster = new SimCluster(1, 3, 16, Options).Led();
        FillLarge(cluster);
        var before = cluster[1].Storage.ReadStatistics();
        for (var round = 0; round < Day / Second; round++)
        {
            for (var n = 0; n < 5; n++) Put(cluster, $"session/{round}/{n}", 1, ttlMs: 500);
            cluster.World.RunFor(Second);
        }

        var after = cluster[1].Storage.ReadStatistics();
        (after.Flushes - before.Flushes).ShouldBeGreaterThan(100);
        (after.CompactedBytes - before.CompactedBytes).ShouldBeLessThan(LargeValues * LargeBytes);
        after.ReadAmplification.ShouldBeLessThan(8);
    }

    [Test]
    [Slow]
    public void The_block_cache_follows_the_tables()
    {
        using var cluster = new SimCluster(1, 3, 16, Options with { BlockCacheBytes = 128 << 20 }).Led();
        for (var round = 0; round < 4; round++)
        {
            FillLarge(cluster);
            for (var n = 0; n < LargeValues; n++) cluster.Await(cluster.Get(1, $"large/{n}")).Value.ShouldNotBeNull();
        }

        // Only the primary has read each value.
        cluster.Running.Sum(node => node.Storage.ReadStatistics().CacheBytes)
            .ShouldBeInRange(LargeValues * LargeBytes, LargeValues * LargeBytes * 3 / 2);
    }

    [Test]
    public void One_expiring_key_flushes_all_partitions_at_once()
    {
        using var cluster = new SimCluster(1, 3, 16, Options).Led(5 * Second);
        for (var n = 0; n < 100; n++) Put(cluster, $"lasting/{n}", 10);
        var applied = cluster[1].Storage.Partitions.Select(store => (Store: store, store.Applied.Index)).ToList();

        Put(cluster, "session", 1, ttlMs: 500);
        cluster.World.RunFor(2 * Second);

        applied.ShouldAllBe(partition => partition.Store.Durable.Index >= partition.Index);
    }

    [Test]
    public void A_restarted_node_ends_its_start_with_rare_heartbeats([Range(1, 4)] int seed)
    {
        var options = SimCluster.SmallOptions with { HeartbeatMs = 2_000, TimeoutMs = 10_000 };
        using var cluster = new SimCluster((ulong)seed, 3, 16, options);
        cluster.World.RunFor(60 * Second);
        cluster.Crash(3);
        cluster.World.RunFor((20 * Second) + (seed * Second / 2));

        cluster.Restart(3);
        cluster.World.RunFor(60 * Second);

        cluster.Running.Select(node => node.Report().State).ShouldNotContain(NodeState.Starting);
    }

    [Test]
    public void Restarts_neither_delay_nor_repeat_scrubs()
    {
        using var cluster = new SimCluster(1, 3, 16, SimCluster.SmallOptions with { ScrubIntervalMs = 60_000 }).Led(62 * Second);
        Scrubs().ShouldBeGreaterThanOrEqualTo(16);

        // The hosts are off for more than an interval, so each partition is overdue.
        Reboot(cluster, wallOffsetMs: 100_000);
        cluster.World.RunFor(8 * Second);
        Scrubs().ShouldBe(16);
        for (var night = 0; night < 4; night++)
        {
            Reboot(cluster, wallOffsetMs: 100_000);
            cluster.World.RunFor(8 * Second);
            Scrubs().ShouldBe(0);
        }

        cluster.Running.Max(node => node.Counters.NotComparedForNs).ShouldBeInRange(35 * Second, 60 * Second);
        cluster.World.RunFor(30 * Second);
        Scrubs().ShouldBe(16);

        long Scrubs() => cluster.Running.Sum(node => node.Counters.PartitionsCompared);
    }

    [Test]
    public void Expired_records_stay_absent_after_a_boot_at_1970([Range(1, 4)] int seed)
    {
        using var cluster = new SimCluster((ulong)seed, 3, 16, SimCluster.SmallOptions).Led(15 * Second);
        for (var n = 0; n < 10; n++) Put(cluster, $"session/{n}", 1, ttlMs: 3_000);
        Put(cluster, "lasting", 1, ttlMs: 3_600_000);
        cluster.World.RunFor(5 * Second);
        Put(cluster, "later", 1);
        cluster.World.RunFor(Second);
        Reboot(cluster, wallOffsetMs: 20_000 - cluster.ClockOf(1).WallMs);
        for (var n = 0; n < 10; n++)
        {
            var reply = cluster.Await(cluster.Get(1, $"session/{n}"));
            (reply.Type, reply.Value).ShouldBe((FrameType.GetReply, null));
        }

        cluster.Await(cluster.Get(1, "lasting")).Value.ShouldNotBeNull();
    }

    private static void Reboot(SimCluster cluster, long wallOffsetMs)
    {
        for (var node = 1; node <= 3; node++) cluster.Crash(node);
        for (var node = 1; node <= 3; node++)
        {
            cluster.ClockOf(node).WallOffsetMs = wallOffsetMs;
            cluster.Restart(node);
        }

        cluster.Led();
    }

    /// <summary>Waits until the condition has held on each node.</summary>
    private static void Within(SimCluster cluster, long ns, Predicate<KvNode> holds)
    {
        var nodes = cluster.Running.ToList();
        for (; ns > 0 && nodes.Count > 0; ns -= Second / 2)
        {
            cluster.World.RunFor(Second / 2);
            nodes.RemoveAll(holds);
        }

        nodes.Select(TableBytes).ShouldBeEmpty();
    }

    private static long TableBytes(KvNode node) => node.Storage.ReadStatistics().Levels.Sum(level => level.Bytes);

    /// <summary>Leaves all records in the last level.</summary>
    private static void FillLarge(SimCluster cluster, uint ttlMs = 0)
    {
        for (var n = 0; n < LargeValues; n++) Put(cluster, $"large/{n}", LargeBytes, ttlMs);
        cluster.World.RunFor(Second);
        foreach (var node in cluster.Running) node.Storage.RequestFlush();
        cluster.World.RunFor(Second);
        foreach (var node in cluster.Running) node.Storage.CompactAll();
        cluster.World.RunFor(2 * Second);
    }

    private static void Put(SimCluster cluster, string key, int bytes, uint ttlMs = 0)
    {
        var put = new WriteOperation(WriteKind.Put, Encoding.UTF8.GetBytes(key), Records.Value(new Prng(1), bytes)) { TtlMs = ttlMs };
        cluster.Await(cluster.Send(1, FrameType.Write, body => WriteRequest.Encode(body, WriteMode.Strong, [put]))).Type.ShouldBe(FrameType.WriteReply);
    }
}
