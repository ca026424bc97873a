using KvStore.Core.Node.Gc;
using KvStore.Protocol.Messages;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.Disks;

/// <summary>The WAL follows the size of the data and the rate of writes, below its setting.</summary>
[TestFixture]
internal sealed class WalBudgetTests
{
    private const long Second = 1_000_000_000;
    private const int MiB = 1 << 20;

    private static readonly string s_value = new('v', 16 << 10);

    [Test]
    public void A_small_store_keeps_a_short_log_and_a_restart_under_heavy_writes_needs_no_snapshot()
    {
        using var cluster = new SimCluster(1, 3, 16, SimCluster.SmallOptions with { WalRetentionBytes = 64 * MiB }).Led(3 * Second);
        cluster.Crash(3);
        cluster.World.RunFor(3 * Second);
        Write(cluster, seconds: 30, perSecond: 30);
        cluster.DiskOf(1).UsedBytes.ShouldBeGreaterThan(cluster.DiskOf(3).UsedBytes + (10 * MiB));
        cluster.Restart(3);
        cluster.World.RunFor(10 * Second);
        cluster.Await(cluster.Get(3, "k")).Value.ShouldBe(s_value);
        cluster.Timeline.ShouldNotContain(line => line.Contains("snapshot", StringComparison.Ordinal));

        var busy = cluster.DiskOf(1).UsedBytes;
        Write(cluster, seconds: 200, perSecond: 1);
        cluster.DiskOf(1).UsedBytes.ShouldBeLessThan(busy - (8 * MiB));
    }

    [TestCase(100, false)]
    [TestCase(FlushAfterReplay.MinRecords, true)]
    public void A_node_flushes_soon_after_a_long_replay(int writes, bool flushes)
    {
        var options = SimCluster.SmallOptions with { MemTableBytes = 64 * MiB, WalRetentionBytes = 256 * MiB };
        using var cluster = new SimCluster(1, 3, 16, options).Led(3 * Second);
        for (var i = 0; i < writes; i++)
            cluster.Await(cluster.Put(1, "k", "v", WriteMode.Strong)).Error.ShouldBeNull();
        cluster.Crash(3);
        cluster.Restart(3);
        cluster.World.RunFor(10 * Second);
        cluster[3].Storage.WrittenTableBytes.ShouldBe(0);

        cluster.World.RunFor(10 * Second);
        (cluster[3].Storage.WrittenTableBytes > 0).ShouldBe(flushes);
    }

    private static void Write(SimCluster cluster, int seconds, int perSecond)
    {
        for (var i = 0; i < seconds * perSecond; i++)
        {
            cluster.Await(cluster.Put(1, "k", s_value, WriteMode.Strong)).Error.ShouldBeNull();
            cluster.World.RunFor(Second / perSecond);
        }
    }
}
