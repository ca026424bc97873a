using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.Disks;

/// <summary>A live majority makes progress, however slow its disks and links are.</summary>
internal sealed class SlowMajorityTests
{
    private const long Millisecond = 1_000_000;
    private const int Victim = 1;

    /// <param name="crashAfterMs">From when the disks become slow. After half a second, their nodes begin to hand partitions to the victim.</param>
    [Test]
    public void Fails_over_with_slow_disks(
        [Values(300, 700, 1_500, 4_000)] int syncMs, [Values("2", "3", "23")] string slow, [Values(0, 650, 1_000, 5_000)] int crashAfterMs) =>
        MustFailOver(syncMs, cluster => SlowDown(cluster, slow, syncMs), crashAfterMs: crashAfterMs);

    [Test]
    public void Fails_over_with_syncs_of_twelve_seconds() => MustFailOver(12_000, cluster => SlowDown(cluster, "23", 12_000));

    [Test]
    public void Fails_over_with_slow_links([Values(150, 300, 700, 1_200, 6_000)] int roundTripMs, [Range(1, 3)] int seed) =>
        MustFailOver(roundTripMs, cluster => cluster.Network.Delay = (_, _, _) => roundTripMs * Millisecond / 2, seed);

    [Test]
    public void Fails_over_with_another_timeout([Values(300, 5_000)] int timeoutMs) =>
        MustFailOver(700, cluster => SlowDown(cluster, "23", 700), options: SimCluster.SmallOptions with { TimeoutMs = timeoutMs });

    [Test]
    public void Keeps_its_primaries_while_several_disks_are_slow([Values(700, 1_500, 4_000)] int syncMs, [Values("23", "123")] string slow)
    {
        using var cluster = new SimCluster(1).Led(3_000 * Millisecond);
        var probe = NewProbe(cluster, syncMs);
        SlowDown(cluster, slow, syncMs);
        cluster.World.RunFor(12 * syncMs * Millisecond);
        var terms = Terms(cluster);
        cluster.World.RunFor(12 * syncMs * Millisecond);
        Terms(cluster).ShouldBe(terms, cluster.Told);
        probe.LongestGapMs.ShouldBeLessThan(cluster.Options.TimeoutMs + (8 * syncMs));
    }

    [Test]
    public void A_hung_primary_is_replaced_by_slow_nodes([Values(700, 1_500)] int syncMs)
    {
        using var cluster = new SimCluster(1).Led(3_000 * Millisecond);
        var probe = NewProbe(cluster, syncMs);
        SlowDown(cluster, "23", syncMs);
        cluster.World.RunFor(10 * syncMs * Millisecond);
        cluster[Victim].PrimaryCount.ShouldBe(16);
        cluster.SchedulerOf(Victim).IsHeld = lane => lane == "wal";
        cluster.World.RunFor(20 * syncMs * Millisecond);

        // The first four syncs only show that this disk is slower than the others.
        probe.LongestGapMs.ShouldBeLessThan(cluster.Options.TimeoutMs + ((4 + 8) * syncMs), cluster.Told);
    }

    [Test]
    public void A_node_with_a_full_disk_gives_the_lead_to_one_with_a_wrong_clock()
    {
        using var cluster = new SimCluster(1).Led(3_000 * Millisecond);
        cluster.ClockOf(3).WallOffsetMs = 3_600_000;
        cluster.World.RunFor(3_000 * Millisecond);
        cluster.Kill(Victim);
        cluster.World.RunUntil(() => cluster[2].PrimaryCount == 16, 5_000 * Millisecond).ShouldBeTrue(cluster.Told);
        cluster.DiskOf(2).CapacityBytes = cluster.DiskOf(2).UsedBytes + (100L << 20);
        cluster.World.RunUntil(() => cluster[3].PrimaryCount == 16, 5_000 * Millisecond).ShouldBeTrue(cluster.Told);
        cluster.Await(cluster.Put(2, "key", "value")).Type.ShouldBe(FrameType.WriteReply);
    }

    private static void MustFailOver(int delayMs, Action<SimCluster> slowDown, int seed = 1, NodeOptions? options = null, int crashAfterMs = 400)
    {
        using var cluster = new SimCluster((ulong)seed, 3, 16, options ?? SimCluster.SmallOptions).Led(3_000 * Millisecond);
        var boundMs = cluster.Options.TimeoutMs + (8 * delayMs);
        var probe = NewProbe(cluster, delayMs);
        slowDown(cluster);
        cluster.World.RunFor(crashAfterMs * Millisecond);
        cluster.Crash(Victim);
        probe.RestartGaps();
        cluster.World.RunFor(2 * boundMs * Millisecond);
        probe.LongestGapMs.ShouldBeLessThan(boundMs, cluster.Told);
    }

    private static SimProbe NewProbe(SimCluster cluster, int delayMs) => new(cluster, intervalMs: delayMs / 5, timeoutMs: 10_000 + (10 * delayMs));

    private static void SlowDown(SimCluster cluster, string nodes, int syncMs)
    {
        foreach (var node in nodes) cluster.SchedulerOf(node - '0').SyncDelayNs = syncMs * Millisecond;
    }

    private static List<Term> Terms(SimCluster cluster) => [.. cluster[2].Replicas.Select(replica => replica.Raft.Term)];
}
