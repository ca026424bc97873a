using KvStore.Core.Health;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Simulation.Runs;
using KvStore.Tests.Simulation.Sites;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.Disks;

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

    [Test]
    public void A_rebuilt_node_with_a_slower_disk_returns([Values("aaab", "----")] string zones, [Values] bool restarts)
    {
        using var scene = new SiteScene(zones);
        var cluster = scene.Cluster;
        SlowDown(cluster, syncMs: 20, 4);
        if (restarts) cluster.Kill(4);
        else cluster.Network.IsLost = (from, to, _) => from.Value == 4 || to.Value == 4;
        scene.AwaitRebuildOf("4");

        if (restarts) cluster.Restart(4);
        cluster.Network.IsLost = (_, _, _) => false;

        scene.AwaitRebuildOf("");
        scene.Await(cluster.IsSettled);
        Ring.PlacementRules.Check(scene.Topology);
        cluster[4].Replicas.ShouldNotBeEmpty();
    }

    [Test]
    public void A_slower_disk_leads_while_the_link_between_the_others_is_cut([Values(20, 250)] int syncMs)
    {
        using var cluster = WithSyncs(2, 2, 2);
        SlowDown(cluster, syncMs, 3);

        cluster.Network.Cut(new NodeId(1), new NodeId(2));

        cluster.World.RunUntil(() => cluster[3].PrimaryCount == 16, 15_000 * Ms).ShouldBeTrue(cluster.Told);
        cluster.BodyOf(cluster.Put(3, "key", "new"));
        cluster.World.RunUntil(() => cluster[3].PrimaryCount < 16, 15_000 * Ms).ShouldBeFalse(cluster.Told);
        foreach (var node in (int[])[1, 2])
            cluster.Await(cluster.Get(node, "key", ReadConsistency.Nearest)).Value.ShouldBe("new");
        cluster.Network.Heal();
        cluster.World.RunUntil(() => cluster[3].PrimaryCount == 0, 15_000 * Ms).ShouldBeTrue(cluster.Told);
    }

    [Test]
    public void A_preferred_zone_with_slower_disks_gets_leadership_back()
    {
        using var scene = new SiteScene("aabbb", preferred: ["a"], options: SimCluster.SmallOptions);
        var cluster = scene.Cluster;
        SlowDown(cluster, syncMs: 20, 1, 2);

        foreach (var (undoes, led) in ((bool, int)[])[(false, 0), (true, 16)])
        {
            foreach (var node in (int[])[1, 2])
                cluster.Await(cluster.Send(node, FrameType.Drain, new DrainRequest(undoes).Encode));
            scene.Await(() => cluster[1].PrimaryCount + cluster[2].PrimaryCount == led);
        }
    }

    /// <summary>The fast survivor has missed the last write, so it cannot win.</summary>
    [Test]
    public void A_slower_disk_does_not_delay_its_campaign_by_a_timeout()
    {
        using var cluster = WithSyncs(2, 2, 2);
        SlowDown(cluster, syncMs: 20, 3).Stop();
        cluster.World.RunFor(2_000 * Ms);
        var primary = cluster.LeaderOf("key");
        cluster.Network.IsLost = (from, to, _) => from.Value == primary && to.Value != 3;
        cluster.BodyOf(cluster.Put(primary, "key", "old"));

        cluster.Crash(primary);

        cluster.Await(cluster.Put(3, "key", "new", timeoutMs: cluster.Options.TimeoutMs * 3 / 2)).Error.ShouldBeNull();
    }

    [TestCase(0UL, 1UL)]
    [TestCase(5UL, 8UL)]
    [TestCase(Scenario.EtcdSeeds, 1UL)]
    [TestCase(SitePlan.FirstSeed, 1UL)]
    [TestCase(Ageing.AgePlan.FirstSeed, 1UL)]
    public void A_quarter_of_each_plans_seeds_have_a_slower_disk(ulong first, ulong step) =>
        Enumerable.Range(0, 32).Count(i => Scenario.Draw(first + ((ulong)i * step), 10_000).SlowerDisk is not null)
            .ShouldBe(8);

    /// <summary>Starts a light load, and waits until the nodes report their slower disks.</summary>
    private static SimProbe SlowDown(SimCluster cluster, int syncMs, params int[] nodes)
    {
        foreach (var node in nodes) new SlowerDisk(node, syncMs).Install(cluster);
        var load = new SimProbe(cluster, intervalMs: 200);
        cluster.World.RunUntil(() => nodes.All(IsReported), 20_000 * Ms).ShouldBeTrue(cluster.Told);
        return load;

        bool IsReported(int node) => cluster[2].ConditionOf(new NodeId((ushort)node)) == NodeCondition.SlowerDisk;
    }

    private static SimCluster WithSyncs(params int[] ms) => new SimCluster(1).Led(12_000 * Ms).WithSyncs(ms);
}
