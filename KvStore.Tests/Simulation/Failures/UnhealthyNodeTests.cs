using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.Failures;

/// <summary>A node that cannot do a leader's work knows it, says so, and leads nothing while another can.</summary>
[TestFixture]
internal sealed class UnhealthyNodeTests
{
    private const long Millisecond = 1_000_000;
    private const int Unhealthy = 1;

    [TestCase(NodeCondition.DiskFull)]
    [TestCase(NodeCondition.SlowDisk)]
    [TestCase(NodeCondition.Starved)]
    public void Tells_its_peers_what_is_wrong_with_it_and_when_that_is_over(NodeCondition condition)
    {
        using var cluster = NewCluster();
        Conditions(cluster).ShouldAllBe(seen => seen == NodeCondition.None);
        var end = Begin(cluster, condition);
        cluster.World.RunFor(4_000 * Millisecond);
        Conditions(cluster).ShouldBe([condition, condition, condition]);
        cluster[2].ConditionOf(new NodeId(3)).ShouldBe(NodeCondition.None);
        end();
        cluster.World.RunFor(15_000 * Millisecond);
        Conditions(cluster).ShouldAllBe(seen => seen == NodeCondition.None);
    }

    [TestCase(NodeCondition.DiskFull)]
    [TestCase(NodeCondition.SlowDisk)]
    [TestCase(NodeCondition.Starved)]
    public void Leads_nothing_until_it_has_been_healthy_for_a_while(NodeCondition condition)
    {
        using var cluster = NewCluster();
        var preferred = cluster[Unhealthy].PrimaryCount;
        preferred.ShouldBeGreaterThan(0);
        var probe = new SimProbe(cluster);
        var end = Begin(cluster, condition);
        cluster.World.RunFor(8_000 * Millisecond);
        probe.LongestGapMs.ShouldBeLessThan(2_500);
        cluster[Unhealthy].PrimaryCount.ShouldBe(0);
        cluster.World.RunFor(30_000 * Millisecond);
        cluster[Unhealthy].PrimaryCount.ShouldBe(0);
        end();
        cluster.World.RunFor(40_000 * Millisecond);
        cluster[Unhealthy].PrimaryCount.ShouldBe(preferred);
        probe.LongestGapMs.ShouldBeLessThan(2_500);
    }

    [Test]
    public void Takes_nothing_back_after_a_restart_with_a_full_disk([Range(1, 3)] int seed)
    {
        using var cluster = NewCluster(seed);
        Begin(cluster, NodeCondition.DiskFull);
        cluster.World.RunFor(4_000 * Millisecond);
        var capacity = cluster.DiskOf(Unhealthy).CapacityBytes;
        cluster.Kill(Unhealthy);
        cluster.World.RunFor(3_000 * Millisecond);
        cluster.DiskOf(Unhealthy).CapacityBytes = capacity;
        cluster.Restart(Unhealthy);
        cluster.World.RunFor(30_000 * Millisecond);
        cluster[Unhealthy].PrimaryCount.ShouldBe(0);

        // Nor when all start together: the healthy nodes campaign sooner.
        foreach (var node in (int[])[1, 2, 3]) cluster.Kill(node);
        cluster.DiskOf(Unhealthy).CapacityBytes = capacity;
        foreach (var node in (int[])[1, 2, 3]) cluster.Restart(node);
        cluster.World.RunUntil(cluster.EveryPartitionIsLed, 5_000 * Millisecond).ShouldBeTrue();
        cluster[Unhealthy].PrimaryCount.ShouldBe(0);
    }

    [Test]
    public void Stays_where_all_are_unhealthy()
    {
        using var cluster = NewCluster();
        foreach (var node in (int[])[1, 2, 3]) cluster.DiskOf(node).CapacityBytes = cluster.DiskOf(node).UsedBytes + (100L << 20);
        cluster.World.RunFor(3_000 * Millisecond);
        var led = cluster.Running.Select(node => node.PrimaryCount).ToList();
        cluster.World.RunFor(20_000 * Millisecond);
        cluster.Running.Select(node => node.PrimaryCount).ShouldBe(led);
        Conditions(cluster).ShouldAllBe(seen => seen == NodeCondition.DiskFull);
    }

    /// <summary>It receives the others' frames late, and they receive its frames at once: it could win every election, and lead badly.</summary>
    [TestCase(350)]
    [TestCase(700)]
    public void Does_not_get_back_again_and_again_what_it_cannot_lead_well(int lateMs)
    {
        using var cluster = NewCluster();
        var before = Terms(cluster);
        var probe = new SimProbe(cluster);
        cluster.Network.Delay = (_, to, _) => to.Value == Unhealthy ? lateMs * Millisecond : 0;
        cluster.World.RunFor(120_000 * Millisecond);
        cluster[Unhealthy].PrimaryCount.ShouldBe(0);
        cluster[2].Health!.Members[Unhealthy - 1].Findings.ShouldContain(
            finding => finding.What.StartsWith("does not become primary", StringComparison.Ordinal),
            cluster[2].Health!.Sentence);
        probe.LongestGapMs.ShouldBeLessThan(2_500);
        Terms(cluster).Zip(before, (now, then) => now - then).Max().ShouldBeLessThan(5ul, "changes of leadership in two minutes");
    }

    private static List<ulong> Terms(SimCluster cluster) => [.. cluster[Unhealthy].Replicas.Select(replica => replica.Raft.Term.Value)];

    private static SimCluster NewCluster(int seed = 1) => new SimCluster((ulong)seed).Led(12_000 * Millisecond);

    /// <summary>The unhealthy node's as all three see it.</summary>
    private static IEnumerable<NodeCondition> Conditions(SimCluster cluster) => cluster.Running.Select(node => node.ConditionOf(new NodeId(Unhealthy)));

    /// <summary>Makes the node unhealthy, with some writes to notice it by; the returned action makes it healthy again.</summary>
    private static Action Begin(SimCluster cluster, NodeCondition condition)
    {
        var isOver = false;
        var scheduler = cluster.SchedulerOf(Unhealthy);
        switch (condition)
        {
            case NodeCondition.DiskFull:
                cluster.DiskOf(Unhealthy).CapacityBytes = cluster.DiskOf(Unhealthy).UsedBytes + (100L << 20);
                return () => cluster.DiskOf(Unhealthy).CapacityBytes = long.MaxValue;
            case NodeCondition.SlowDisk:
                scheduler.LaneDelays["wal"] = 1_500 * Millisecond;
                Write(0);
                return () =>
                {
                    isOver = true;
                    scheduler.LaneDelays.Clear();
                };
            default:
                Stall();
                return () => isOver = true;
        }

        void Write(int number)
        {
            if (isOver) return;
            cluster.Put(2, $"key{number}", "value");
            cluster.World.After(20 * Millisecond, () => Write(number + 1));
        }

        void Stall()
        {
            if (isOver) return;
            scheduler.Pause();
            cluster.World.After(600 * Millisecond, scheduler.Continue);
            cluster.World.After(700 * Millisecond, Stall);
        }
    }
}
