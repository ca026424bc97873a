using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Node.Recovery;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Core.Ring;
using KvStore.Protocol.Messages;
using KvStore.Tests.Simulation;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Node;

internal sealed class ForcedRecoveryPlanTests
{
    private static readonly Topology s_four = Topology.Form(1, 16, [.. Enumerable.Range(1, 4).Select(SimCluster.Member)]);

    /// <summary>sim1 has got its order, and sim2 has not. sim2 is still quarantined, and answers as before.</summary>
    [Test]
    public void An_interrupted_recovery_is_repeated_with_the_same_command()
    {
        var first = ForcedRecoveryPlan.Make([Quarantined(1, 0, 10), Quarantined(2, 1, 10), Quarantined(3, 2, 10)], ["sim4"], () => 77, nowMs: 1);
        var sim1 = first.Topology.Members.Single(member => member.Name == "sim1");
        var done = new Survivor(
            sim1.Incarnation, first.Topology, IsQuarantined: false,
            [.. first.OrderFor(Quarantined(1, 0, 10), default).Kept.Select(kept => Votes(kept.Partition, kept.From, 4, 4))]);
        var again = ForcedRecoveryPlan.Make([done, Quarantined(2, 1, 10), Quarantined(3, 2, 10)], ["sim4"], () => 78, nowMs: 2);
        again.Partitions.ShouldNotContain(partition => partition.Partition == new PartitionId(0), "it works already");
        again.Topology.NameOf(again.Partitions.Single(partition => partition.Partition == new PartitionId(1)).Node).ShouldBe("sim2");
        again.OrderFor(Quarantined(2, 1, 10), default).Partitions
            .ShouldContain(partition => partition.Partition == new PartitionId(0), "sim1 has the only copy, so an older one stays");
    }

    /// <summary>Quarantined nodes hand over their writes under their old ids, and a lost node may still turn up.</summary>
    [Test]
    public void Tombstones_wait_for_all_members_that_the_recovery_has_removed() =>
        ForcedRecoveryPlan.Make([Quarantined(1, 0, 10), Quarantined(2, 1, 10), Quarantined(3, 2, 10)], ["sim4"], () => 77, nowMs: 5).Topology.Former
            .ShouldBe([.. Enumerable.Range(1, 4).Select(node => new FormerMember((ushort)node, $"sim{node}", 5))]);

    /// <summary>The vacancy that a lost node leaves has never had a write. It may be filled on another host, or removed.</summary>
    [Test]
    public void Tombstones_do_not_wait_for_a_vacancy()
    {
        var forceRecovered = ForcedRecoveryPlan.Make([Quarantined(1, 0, 10), Quarantined(2, 1, 10)], ["sim3", "sim4"], () => 77, nowMs: 5).Topology;
        forceRecovered.Members.Single(member => member.IsVacant).Name.ShouldBe("sim3");
        var sight = new ClusterView { NowMs = 1_000, Down = [forceRecovered.Members.Single(member => member.IsVacant).Id] };
        var replaced = Change.Apply(forceRecovered, new ChangeRequest.Replace("sim3", new NewMember("sim5", "sim5:1", 5)), sight).Topology;
        var joined = Change.Apply(forceRecovered, new ChangeRequest.Join(new NewMember("sim5", "sim5:1", 5)), sight).Topology;
        var left = Change.Apply(joined, new ChangeRequest.Leave("sim3"), sight);
        foreach (var next in (Topology[])[replaced, left.Topology])
        {
            var ended = Change.Finish(next, sight with { NowMs = 2_000 });
            ended.Members.Select(member => member.Name).ShouldBe(["sim1", "sim2", "sim5"]);
            ended.Former.ShouldBe(forceRecovered.Former);
        }

        Should.Throw<ChangeRefusedException>(() => Change.Apply(left.Topology, new ChangeRequest.Cancel(left.Operation!.Id), sight))
            .Message.ShouldContain("sim3 is no member any more");
    }

    /// <summary>The first answer was lost, or the operator wants to be sure.</summary>
    [Test]
    public void A_completed_recovery_can_be_repeated()
    {
        var first = ForcedRecoveryPlan.Make([Quarantined(1, 0, 10)], ["sim2", "sim3", "sim4"], () => 77, nowMs: 1);
        var done = new Survivor(first.Topology.Members.Single(member => member.Name == "sim1").Incarnation, first.Topology, IsQuarantined: false,
            [.. first.Partitions.Select(kept => Votes(kept.Partition, kept.From, 4, 4))]);
        foreach (var lost in (string[][])[["sim2", "sim3", "sim4"], []]) ForcedRecoveryPlan.Make([done], lost, () => 78, nowMs: 2).Partitions.ShouldBeEmpty();
    }

    [Test]
    public void Only_members_can_be_lost()
    {
        var refused = Should.Throw<ChangeRefusedException>(
            () => ForcedRecoveryPlan.Make([Quarantined(1, 0, 10)], ["sim2", "sim3", "sim4", "sim9"], () => 77, nowMs: 1));
        refused.Code.ShouldBe(KvError.NotFound);
        refused.Message.ShouldBe("no member is called sim9. There are sim1, sim2, sim3, sim4");
    }

    /// <summary>sim1 is cut off from sim3, and sim2 is not. So the partitions that sim1 cannot reach continue without it.</summary>
    [Test]
    public void A_node_whose_heartbeats_reach_another_member_is_not_lost()
    {
        Survivor Runs(int node, params ushort[] hears) => new(SimCluster.Member(node).Incarnation, s_four, IsQuarantined: false, []) { LivePeers = hears };
        Should.Throw<ChangeRefusedException>(() => ForcedRecoveryPlan.Make([Runs(1, 2), Runs(2, 1, 3)], ["sim3", "sim4"], () => 77, nowMs: 1))
            .Message.ShouldStartWith("sim2 receives heartbeats from sim3, so sim3 is not lost.");
        ForcedRecoveryPlan.Make([Runs(1, 2), Runs(2, 1)], ["sim3", "sim4"], () => 77, nowMs: 1).Partitions.Length.ShouldBe(16);
    }

    /// <summary>Most partitions have no leader for a second after a node has started. They need no recovery.</summary>
    [Test]
    public void Two_voters_of_three_elect_a_leader_by_themselves()
    {
        Survivor Runs(int node, ulong last, ulong replica) => new(SimCluster.Member(node).Incarnation, s_four, IsQuarantined: false,
            [.. Enumerable.Range(0, 16).Select(i => Votes(new PartitionId((ushort)i), new LogIndex(last), replica, 1, 2, 3))]);
        Should.Throw<ChangeRefusedException>(() => ForcedRecoveryPlan.Make([Runs(1, 10, 1), Runs(2, 9, 2)], ["sim3", "sim4"], () => 77, nowMs: 1))
            .Message.ShouldContain("every partition has a majority");
        ForcedRecoveryPlan.Make([Runs(1, 10, 1), Quarantined(2, 0, 10)], ["sim3", "sim4"], () => 77, nowMs: 1).Partitions.Length.ShouldBe(16);
    }

    /// <summary>Clients have seen the lost revisions, and nodes have had the lost replica ids.</summary>
    [Test]
    public void Indexes_that_were_lost_after_an_earlier_recovery_are_not_reused()
    {
        var drawn = 70UL;
        var first = ForcedRecoveryPlan.Make([Quarantined(1, 0, 10), Quarantined(2, 1, 10)], ["sim3", "sim4"], () => ++drawn, nowMs: 1);
        var sim2 = first.Topology.Members.Single(member => member.Name == "sim2");
        var left = new Survivor(
            sim2.Incarnation, first.Topology, IsQuarantined: false, [new SurvivingReplica(new PartitionId(0), new Term(1), new LogIndex(7), 1)]);
        var second = ForcedRecoveryPlan.Make([left], ["sim1", "sim3", "sim4"], () => ++drawn, nowMs: 2);
        foreach (var (before, now) in first.Partitions.Zip(second.Partitions))
            now.From.Value.ShouldBeGreaterThan(before.From.Value + (1UL << 32), $"{now.Partition}");
    }

    /// <summary>Without --plan, an operator who pasted the command would give up the data of a node that is only down.</summary>
    [Test]
    public void A_silent_member_must_be_named_and_the_suggested_command_changes_nothing() =>
        Should.Throw<ChangeRefusedException>(() => ForcedRecoveryPlan.Make([Quarantined(1, 0, 10), Quarantined(2, 1, 10)], ["sim4"], () => 77, nowMs: 1))
            .Message.ShouldEndWith(": sudo kvctl cluster recover --lost sim4 --lost sim3 --plan");

    /// <summary>A node may learn the new topology from another node before its own order arrives.</summary>
    [Test]
    public void An_order_holds_although_its_topology_is_known()
    {
        var plan = ForcedRecoveryPlan.Make([Quarantined(1, 0, 10), Quarantined(2, 1, 10), Quarantined(3, 2, 10)], ["sim4"], () => 77, nowMs: 1);
        var order = plan.OrderFor(Quarantined(1, 0, 10), new byte[ClusterFile.SecretBytes]);
        order.Kept.ShouldNotBeEmpty();
        order.After(order.Cluster).ShouldBe(order);
        var changed = order.Cluster with { Topology = plan.Topology.Next(plan.Topology.Members) };
        order.After(changed).ShouldBe(order with { Cluster = changed });
        var recoveredAgain = order.Cluster with { Topology = changed.Topology.Next(plan.Topology.Members, skippedVersions: 1 << 20) };
        order.After(recoveredAgain).ShouldBeNull();
    }

    private static SurvivingReplica Votes(PartitionId partition, LogIndex last, ulong replica, params ulong[] voters) => new(partition, new Term(1), last, 1)
    {
        Voter = new ReplicaId(replica),
        Group = RaftConfiguration.Of([.. voters.Select(voter => new Member(new NodeId(1), 1, new ReplicaId(voter)))]),
    };

    private static Survivor Quarantined(int node, ushort partition, ulong last) =>
        new(SimCluster.Member(node).Incarnation, s_four, IsQuarantined: true,
            [new SurvivingReplica(new PartitionId(partition), new Term(1), new LogIndex(last), 1)]);
}
