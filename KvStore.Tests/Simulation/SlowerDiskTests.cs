using KvStore.Protocol.Health;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation;

/// <summary>Primaries leave a disk that is steadily slower than the others, and return when it is not.</summary>
internal sealed class SlowerDiskTests
{
    private const long Ms = 1_000_000;

    [Test]
    public void Primaries_leave_within_seconds_and_return_only_to_a_fast_disk([Values(20, 100)] int syncMs)
    {
        using var cluster = WithSyncs(2, 2, 2);
        var (preferred, probe) = (cluster[1].PrimaryCount, new SimProbe(cluster, intervalMs: 100));
        cluster.World.RunFor(1_000 * Ms);

        cluster.SchedulerOf(1).SyncDelayNs = syncMs * Ms;

        cluster.World.RunUntil(() => cluster[1].PrimaryCount == 0, 5_000 * Ms).ShouldBeTrue(cluster.Told);
        cluster.World.RunFor(2_000 * Ms);
        probe.LongestGapMs.ShouldBeLessThan(400);
        var health = cluster[2].Health!;
        health.Sentence.ShouldContain("sim1 has a slow disk");
        StopSafety.Of(health, [2]).IsSafe.ShouldBeTrue("a rolling upgrade must finish on unequal disks");

        probe.Stop();
        cluster.World.RunUntil(() => cluster[1].PrimaryCount > 0, 60_000 * Ms).ShouldBeFalse("an idle disk proves nothing");
        cluster.SchedulerOf(1).SyncDelayNs = 2 * Ms;
        cluster.World.RunUntil(() => cluster[1].PrimaryCount == preferred, 30_000 * Ms).ShouldBeTrue(cluster.Told);
    }

    [TestCase(12, 2, 2, 0, Description = "a little slower")]
    [TestCase(40, 40, 2, 0, Description = "a quorum needs a slow disk anyway")]
    [TestCase(40, 2, 2, 25, Description = "the faster disks are at other sites")]
    public void Primaries_stay_if_a_transfer_gains_little(int firstMs, int secondMs, int thirdMs, int roundTripMs)
    {
        using var cluster = WithSyncs(firstMs, secondMs, thirdMs);
        cluster.Network.Delay = (_, _, _) => roundTripMs * Ms / 2;
        cluster.World.RunFor(2_000 * Ms);
        var led = cluster[1].PrimaryCount;
        _ = new SimProbe(cluster, intervalMs: 100);

        cluster.World.RunUntil(() => cluster[1].PrimaryCount != led, 8_000 * Ms).ShouldBeFalse(cluster.Told);
    }

    [Test]
    public void Primaries_stay_on_a_slow_disk_that_each_quorum_needs()
    {
        using var cluster = WithSyncs(2, 2, 2);
        cluster.Crash(3);
        cluster.World.RunFor(5_000 * Ms);
        var led = cluster[1].PrimaryCount;
        _ = new SimProbe(cluster, intervalMs: 100);

        cluster.WithSyncs(1_000).World.RunUntil(() => cluster[1].PrimaryCount != led, 15_000 * Ms).ShouldBeFalse(cluster.Told);
    }

    [Test]
    public void A_slower_disk_takes_over_from_drained_nodes()
    {
        using var cluster = WithSyncs(40, 2, 2);
        _ = new SimProbe(cluster, intervalMs: 100);
        cluster.World.RunUntil(() => cluster[1].PrimaryCount == 0, 5_000 * Ms).ShouldBeTrue(cluster.Told);

        foreach (var node in (int[])[2, 3]) cluster.Await(cluster.Send(node, FrameType.Drain, new DrainRequest(false).Encode));

        cluster.World.RunUntil(() => cluster[1].PrimaryCount == 16, 5_000 * Ms).ShouldBeTrue(cluster.Told);
    }

    private static SimCluster WithSyncs(params int[] ms) => new SimCluster(1).Led(12_000 * Ms).WithSyncs(ms);
}
