using KvStore.Core.Ring;
using KvStore.Protocol.Messages;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Ring;

internal sealed class TeamTests
{
    private static readonly ChangeRequest Regroup = new ChangeRequest.Rearrange { Regroups = true };

    [TestCase("-----", 10)]
    [TestCase("------", 6)]
    [TestCase("-------", 9)]
    [TestCase("--------", 12)]
    [TestCase("---------", 9)]
    [TestCase("aaabbbccc", 9)]
    [TestCase("aaabbb", 6)]
    [TestCase("aaaaab", 15)]
    public void A_new_cluster_has_teams_as_far_as_its_zones_allow(string zones, int pairs)
    {
        var cluster = SettledCluster.Of(zones, 256);
        PlacementRules.Check(cluster.Topology);
        Pairs(cluster).ShouldBe(pairs);
        cluster.Apply(Regroup).Operation.ShouldBeNull();
        cluster.Apply(new ChangeRequest.Rebalance([])).Operation.ShouldBeNull();
    }

    [Test]
    public void The_largest_cluster_has_33_teams()
    {
        var cluster = SettledCluster.Of(new string('-', 100), 4096);
        PlacementRules.Check(cluster.Topology);
        Pairs(cluster).ShouldBe((32 * 3) + 6);
    }

    [TestCase(6, 0.35)]
    [TestCase(9, 0.48)]
    [TestCase(30, 0.62)]
    public void A_regrouping_after_joins_copies_a_part(int nodes, double most)
    {
        var cluster = SettledCluster.Of("---", Topology.PartitionsFor(nodes));
        for (var node = 4; node <= nodes; node++) cluster.Apply(new ChangeRequest.Join(SettledCluster.Node($"n{node}")));
        Pairs(cluster).ShouldBeGreaterThan(2 * nodes);
        var reply = cluster.Apply(Regroup);
        ((double)reply.Replicas / reply.AllReplicas).ShouldBeInRange(0.1, most);
        Pairs(cluster).ShouldBe(nodes);
    }

    [Test]
    public void Both_teammates_share_the_primaries_of_a_failed_node()
    {
        var topology = SettledCluster.Of("---------", 256).Topology;
        foreach (var led in topology.Partitions.GroupBy(partition => topology.ReplicasOf(partition)[0]))
        {
            var seconds = led.CountBy(partition => topology.ReplicasOf(partition)[1]).Select(second => second.Value).ToList();
            seconds.Count.ShouldBe(2);
            Math.Abs(seconds[0] - seconds[1]).ShouldBeLessThanOrEqualTo(1);
        }
    }

    [TestCase("------", "n3")]
    [TestCase("-------", "n1")]
    [TestCase("--------", "n2")]
    [TestCase("---------", "n9")]
    [TestCase("---------", "n1 n4")]
    [TestCase("---------", "n1 n2 n3")]
    [TestCase("aaabbbccc", "n5")]
    [TestCase("aaabbbccc", "n7 n8 n9")]
    public void Nodes_that_return_get_the_partitions_of_their_teams_back(string zones, string names)
    {
        var cluster = SettledCluster.Of(zones, 256);
        var before = PlacementRules.Pairs(cluster.Topology.Wanted);
        foreach (var name in names.Split(' '))
        {
            cluster.Stop(name);
            cluster.Pass(SettledCluster.TimeoutMs);
        }

        cluster.Absent.ShouldBe(names);
        cluster.Start(names.Split(' '));
        cluster.Pass(60_000);
        PlacementRules.Pairs(cluster.Topology.Wanted).ShouldBe(before, ignoreOrder: true);
    }

    [TestCase(true)]
    [TestCase(false)]
    public void A_new_node_completes_the_team_of_one_that_is_gone(bool replaces)
    {
        var cluster = SettledCluster.Of("---------", 256);
        cluster.Stop("n2");
        cluster.Pass(SettledCluster.TimeoutMs);
        if (!replaces) cluster.Apply(new ChangeRequest.Leave("n2"));
        cluster.Apply(replaces ? new ChangeRequest.Replace("n2", SettledCluster.Node("x")) : new ChangeRequest.Join(SettledCluster.Node("x")));
        Pairs(cluster).ShouldBe(9);
        cluster.Apply(Regroup).Operation.ShouldBeNull("the present teams are as good as any");
    }

    [Test]
    public void A_regrouping_says_why_it_forms_one_team_and_needs_all_members()
    {
        SettledCluster.Of("-----").Apply(Regroup).Warnings.ShouldHaveSingleItem().ShouldContain("need six nodes");
        var cluster = SettledCluster.Of("aaaaab");
        cluster.Apply(Regroup).Warnings.ShouldHaveSingleItem().ShouldContain("zone rules");
        cluster.Stop("n2");
        Should.Throw<ChangeRefusedException>(() => cluster.Apply(Regroup)).Message.ShouldContain("cluster leave n2");
    }

    private static int Pairs(SettledCluster cluster) => PlacementRules.Pairs(cluster.Topology.Wanted).Count;
}
