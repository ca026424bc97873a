using KvStore.Core.Health;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Ring;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.Membership;

/// <summary>Members come and go while the nodes run: each goes by the newest topology that it has.</summary>
internal sealed class MemberChangeTests
{
    private const long Second = 1_000_000_000;

    [Test]
    public void A_fourth_member_is_seen_by_all_and_is_forgotten_when_it_is_removed([Range(1, 3)] int seed)
    {
        using var cluster = Started(seed);
        var four = WithMembers(cluster.Topology, 1, 2, 3, 4);
        cluster.Adopt(1, four);
        cluster.Join(4, four);
        cluster[4].Storage.Partitions.ShouldBeEmpty("only the first topology creates replicas");
        cluster.World.RunUntil(
            () => AllHearEachOther(cluster) && IsHealthy(cluster) && cluster.Running.All(node => node.Health!.Members.Count == 4), 20 * Second)
                .ShouldBeTrue(cluster.Told);
        cluster.Await(cluster.Put(4, "k", "v")).Type.ShouldBe(FrameType.WriteReply);
        cluster.Await(cluster.Get(4, "k")).Value.ShouldBe("v");

        // Two of four are no majority, two of three are.
        cluster.Kill(4);
        cluster.Kill(3);
        cluster.World.RunUntil(() => !cluster[1].IsAlive(new NodeId(3)) && !cluster[1].IsAlive(new NodeId(4)), 5 * Second).ShouldBeTrue(cluster.Told);
        cluster[1].ReachesMajority.ShouldBeFalse();
        var three = WithMembers(four, 1, 2, 3);
        cluster.Adopt(1, three);
        cluster[1].ReachesMajority.ShouldBeTrue();
        cluster.Restart(3);
        cluster.World.RunUntil(() => IsHealthy(cluster), 60 * Second).ShouldBeTrue(cluster.Told);
        cluster.Running.ShouldAllBe(node => node.Health!.Members.Count == 3 && node.Report().Peers.Count == 2);
    }

    [Test]
    public void A_node_that_was_down_learns_the_newest_topology([Range(1, 3)] int seed)
    {
        using var cluster = Started(seed);
        cluster.Kill(3);
        cluster.Adopt(1, WithMembers(cluster.Topology, 1, 2, 3, 4));
        cluster.Join(4, cluster.Topology);
        cluster.Adopt(1, WithMembers(cluster.Topology, 1, 2, 3, 4, 5));
        cluster.World.RunUntil(() => HaveNewest(cluster), 3 * Second).ShouldBeTrue(cluster.Told);
        cluster.Restart(3);
        cluster[3].Topology.Version.ShouldBe(1UL);
        cluster.World.RunUntil(() => HaveNewest(cluster) && AllHearEachOther(cluster), 5 * Second).ShouldBeTrue(cluster.Told);
        cluster.Crash(3);
        cluster.Restart(3);
        cluster[3].Topology.Version.ShouldBe(3UL, "it is on its disk");
    }

    [Test]
    public void A_removed_node_is_told_and_ends([Range(1, 3)] int seed)
    {
        using var cluster = Started(seed);
        cluster.Adopt(1, WithMembers(cluster.Topology, 1, 2, 3, 4));
        cluster.Join(4, cluster.Topology);
        cluster.World.RunUntil(() => AllHearEachOther(cluster), 5 * Second).ShouldBeTrue(cluster.Told);
        var three = WithMembers(cluster.Topology, 1, 2, 3);
        Should.Throw<TopologyException>(() => cluster[4].Adopt(three)).Message.ShouldBe("sim4 was removed from the cluster");
        cluster[4].Report().Name.ShouldBe("sim4", "until it ends, it goes by the last topology that names it");
        cluster.Adopt(2, three);
        cluster.World.RunUntil(() => !cluster.IsUp(4) && HaveNewest(cluster), 5 * Second).ShouldBeTrue(cluster.Told);
        cluster.World.RunUntil(() => cluster.Running.All(node => node.Health!.Members.Count == 3) && IsHealthy(cluster), 5 * Second).ShouldBeTrue(cluster.Told);
        cluster.Running.ShouldAllBe(node => node.Report().Peers.Count == 2);
    }

    /// <summary>Its first heartbeat comes before its report. If it was leaving, it may have the last fast writes, and must not be removed in between.</summary>
    [Test]
    public void A_node_that_has_just_come_back_does_not_count_as_gone()
    {
        using var cluster = Started(1);
        var node = new NodeId(3);
        cluster.Kill(3);
        cluster.World.RunUntil(() => !cluster[1].IsAlive(node), 5 * Second).ShouldBeTrue(cluster.Told);
        cluster.Network.IsLost = (from, _, type) => from == node && type == PeerFrame.Status;
        cluster.Restart(3);
        cluster.World.RunUntil(() => cluster[1].IsAlive(node), 5 * Second).ShouldBeTrue(cluster.Told);
        var sight = cluster[1].Coordinator.Health.View(cluster.Topology);
        sight.IsUp(node).ShouldBeFalse("it has not reported yet");
        sight.IsGone(node, toldMs: 0).ShouldBeFalse();
    }

    [Test]
    public void A_node_continues_with_the_topology_that_it_had_and_never_back()
    {
        using var cluster = Started(1);
        var first = cluster.Topology;
        var second = WithMembers(first, 1, 2, 3, 4);
        cluster.Adopt(1, second);
        cluster.Crash(1);
        cluster.Restart(1);
        cluster[1].Topology.Version.ShouldBe(second.Version);
        cluster[1].Adopt(first);
        cluster[1].Topology.Version.ShouldBe(second.Version);
        Should.Throw<TopologyException>(() => cluster[1].Adopt(Topology.Form(2, 16, second.Members).Next(second.Members).Next(second.Members)));
    }

    private static SimCluster Started(int seed)
    {
        var cluster = new SimCluster((ulong)seed);
        cluster.World.RunUntil(() => IsHealthy(cluster), 20 * Second).ShouldBeTrue(cluster.Told);
        return cluster;
    }

    /// <summary>The partitions stay where they are.</summary>
    private static Topology WithMembers(Topology topology, params int[] ids) => topology.Next([.. ids.Select(SimCluster.Member)]);

    private static bool HaveNewest(SimCluster cluster) => cluster.Running.All(node => node.Topology.Version == cluster.Topology.Version);

    private static bool AllHearEachOther(SimCluster cluster) => cluster.Running.All(node => cluster.Running.All(other => node.IsAlive(other.Self)));

    private static bool IsHealthy(SimCluster cluster) => cluster.Running.All(node => node.Health?.Level == HealthLevel.Healthy);
}
