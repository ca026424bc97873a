using KvStore.Core.Health;
using KvStore.Core.Primitives;
using KvStore.Daemon.Ctl.Shared.Documents;
using KvStore.Protocol.Messages;
using KvStore.Tests.Daemon.Ctl.Documents;
using KvStore.Tests.Ring;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Health;

internal sealed class SurvivalTests
{
    [Test]
    public void Nodes_that_only_lag_are_no_lost_quorum()
    {
        var healthy = HealthSamples.Healthy;
        var answers = healthy.Members.Select(member => new MemberAnswer(member.Member, member.Status! with
        {
            Peers = [.. member.Status.Peers.Select(view => view.Node == 3 ? view : view with { Behind = 1, BehindEntries = 3, BehindMs = 2_000 })],
        }));

        new ClusterHealth(healthy.Topology, [.. answers]).Survival.Sentence.ShouldStartWith("Survives no further failure without a pause in writes, until ");
    }

    [TestCase("---", "", "the loss of any one node, but not of two nodes at once.")]
    [TestCase("-----", "", "the loss of any one node, but not of two nodes at once.")]
    [TestCase("aaa", "", "the loss of any one node, but not of two nodes at once.")]
    [TestCase("abc", "", "the loss of any one node or any one zone, but not of two nodes at once.")]
    [TestCase("------", "", "the loss of any one node and 9 of 15 pairs of nodes.")]
    [TestCase("abcabcabc", "", "the loss of any one node, any one zone, and 27 of 36 pairs of nodes.")]
    [TestCase("---", "n3", "no further loss of a node.")]
    [TestCase("abcabcabc", "n1", "the loss of any one further node except n2 and n3.")]
    [TestCase("abcabcabc", "n1 n4", "the loss of n7, n8 or n9, but of no other node.")]
    [TestCase("abcabcabc", "n1 n4 n7", "no further loss of a node.")]
    [TestCase("---", "n2 n3", "no further failure, because 128 partitions lack a quorum of healthy nodes.")]
    public void The_sentence_says_what_may_fail(string zones, string down, string survived) =>
        Reported.HealthOf(Reported.Cluster(zones, down)).Survival.Sentence.ShouldBe($"Survives {survived}");

    [Test]
    public void Of_two_zones_only_the_one_that_is_not_preferred_may_fail()
    {
        Reported.HealthOf(Reported.Cluster("aaabb", preferred: "a")).Survival.Sentence.ShouldBe(
            "Survives the loss of any one node, zone b, and 1 of 10 pairs of nodes. "
            + "The loss of zone a needs a forced recovery.");
        var even = Reported.HealthOf(Reported.Cluster("aabb")).Survival;
        even.Sentence.ShouldEndWith("The loss of zone a or b needs a forced recovery.");
        even.ZonesLosingPartitions.ShouldBeEmpty();
    }

    [Test]
    public void A_zone_with_all_replicas_of_a_partition_is_named()
    {
        var topology = Reported.TopologyOf(Reported.Cluster("-----"));
        var members = topology.Members.Select(member => member with { Zone = member.Node <= 3 ? "a" : "b" });
        var survival = Survival.Planned(topology with { Members = [.. members] });
        survival.ZonesLosingPartitions.ShouldBe(["a"]);
        survival.Sentence.ShouldEndWith("The loss of zone a destroys all current replicas of some partitions.");
    }

    /// <summary>A node that is down may come back, so the loss of another zone would only wait for it.</summary>
    [Test]
    public void A_zone_needs_no_forced_recovery_because_a_node_of_another_is_down()
    {
        var survival = Reported.HealthOf(Reported.Cluster("abcabcabc", "n1")).Survival;
        survival.FatalZones.ShouldBe(["b", "c"]);
        survival.ZonesNeedingRecovery.ShouldBeEmpty();
    }

    [Test]
    public void The_present_voters_count_and_not_the_wanted_ones()
    {
        var survival = HealthSamples.Moving.Survival;
        survival.FatalPairs.Select(pair => pair.One.Name + pair.Other.Name).ShouldContain("n1n3");
        Survival.Planned(HealthSamples.Moving.Topology).FatalPairs.ShouldNotContain(pair => pair.Other.Name == "n3");
    }

    [Test]
    public void Nothing_is_promised_while_voters_are_not_reported()
    {
        var survival = HealthSamples.Electing.Survival;
        survival.Sentence.ShouldStartWith("What the cluster survives is not known");
        (survival.IsKnown, survival.Nodes.Survived, survival.Pairs.Survived).ShouldBe((false, 0, 0));
        survival.FatalZones.ShouldBe(["a", "b", "c"]);
        survival.ZonesNeedingRecovery.ShouldBe(["a", "b", "c"]);
    }

    /// <summary>Clusters with joint configurations, removed voters, dead and lagging nodes, and cut links.</summary>
    [Test]
    public void Every_node_pair_and_zone_is_judged_as_safe_to_stop_judges_it()
    {
        var verdicts = new HashSet<(int Nodes, bool IsSafe)>();
        for (ulong seed = 1; seed <= 60; seed++)
        {
            var cluster = RandomHealth(new Prng(seed));
            var survival = cluster.Survival;
            var live = cluster.Topology.Members.Except(survival.Failed).ToList();
            var pairs = survival.FatalPairs.ToList();
            foreach (var one in live)
            {
                Check(survival.FatalNodes.Contains(one), one);
                Check(survival.FatalZones.Contains(one.Zone), [.. live.Where(other => other.Zone == one.Zone)]);
                foreach (var other in live.Where(other => other.Node > one.Node))
                    Check(pairs.Contains((one, other)), one, other);
            }

            (survival.Pairs.All - survival.Pairs.Survived).ShouldBe(pairs.Count, $"seed {seed}");

            void Check(bool isFatal, params TopologyMember[] lost)
            {
                var isSafe = StopSafety.Of(cluster, [.. lost.Select(member => member.Node)]).IsSafe;
                isFatal.ShouldBe(!isSafe, $"seed {seed}: {Spoken.And(lost.Select(member => member.Name))}");
                verdicts.Add((lost.Length, isSafe));
            }
        }

        verdicts.Count.ShouldBe(6, "each verdict must occur for one, two and three nodes");
    }

    [Test]
    public void A_plan_says_what_the_cluster_survives_afterwards()
    {
        var regrouping = Reported.PlanOf(Grown(), new ChangeRequest.Rearrange { Regroups = true });
        ClusterChangeDocument.Text(regrouping, isPlan: true).ReplaceLineEndings(" ").ShouldContain(
            "Afterwards, the cluster survives the loss of any one node and 9 of 15 pairs of nodes.");
        Survival.Planned(Reported.PlanOf(Reported.Cluster("-----", "n5"), new ChangeRequest.Rebuild([])).Topology!)
            .Afterwards.ShouldContain("the loss of any one further node, but not of two");
        Survival.Planned(Reported.PlanOf(Reported.Cluster("-----", "n5"), new ChangeRequest.Leave("n4")).Topology!)
            .Afterwards.ShouldBe("Afterwards, the cluster survives no further loss of a node.");

        static SettledCluster Grown()
        {
            var cluster = Reported.Cluster("-----");
            cluster.Apply(new ChangeRequest.Join(SettledCluster.Node("n6")));
            return cluster;
        }
    }

    private static ClusterHealth RandomHealth(Prng random)
    {
        ushort Any(int most) => (ushort)(1 + random.Next(most));
        var cluster = SettledCluster.Of("abcabcabc", partitions: 16);
        if (random.Next(3) == 0) cluster.Stop($"n{Any(9)}");
        var (lagging, deaf, unheard) = (Any(30), Any(15), Any(9));
        var topology = Reported.TopologyOf(cluster);

        // Node 10 stands for a member that was removed.
        var moves = Enumerable.Range(0, 3).Select(partition =>
        {
            var wanted = topology.ReplicasOf(partition).ToArray();
            ushort[] old = [.. wanted[..2].Append(Any(10)).Distinct()];
            var move = new PartitionMove { Partition = (ushort)partition, Voters = old };
            return random.Next(2) == 0 ? move : move with { Voters = wanted, VotersOutgoing = old };
        }).ToList();
        return Reported.HealthOf(cluster, status => status with
        {
            Moves = moves,
            Peers =
            [
                .. status.Peers.Select(view => view with
                {
                    Behind = view.Node == lagging ? 1u : 0,
                    IsHeard = view.IsHeard && (status.Node, view.Node) != (deaf, unheard),
                }),
            ],
        });
    }
}
