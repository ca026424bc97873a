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

public sealed class ForcedRecoveryPlanTests
{
    private static readonly Topology s_four = Topology.Form(1, 16, [.. Enumerable.Range(1, 4).Select(SimCluster.Member)]);

    /// <summary>sim1 has had its order, and sim2 has not. It stands still, and answers as before.</summary>
    [Test]
    public void An_interrupted_rescue_is_repeated_with_the_same_words()
    {
        var first = ForcedRecoveryPlan.Make([StandsStill(1, 0, 10), StandsStill(2, 1, 10), StandsStill(3, 2, 10)], ["sim4"], () => 77, nowMs: 1);
        var sim1 = first.Topology.Members.Single(member => member.Name == "sim1");
        var done = new Survivor(sim1.Incarnation, first.Topology, IsQuarantined: false, [.. first.OrderFor(StandsStill(1, 0, 10), default).Kept.Select(kept => Votes(kept.Partition, kept.From, 4, 4))]);
        var again = ForcedRecoveryPlan.Make([done, StandsStill(2, 1, 10), StandsStill(3, 2, 10)], ["sim4"], () => 78, nowMs: 2);
        again.Partitions.ShouldNotContain(partition => partition.Partition == new PartitionId(0), "it works already");
        again.Topology.NameOf(again.Partitions.Single(partition => partition.Partition == new PartitionId(1)).Node).ShouldBe("sim2");
        again.OrderFor(StandsStill(2, 1, 10), default).Partitions.ShouldContain(partition => partition.Partition == new PartitionId(0), "sim1 has the only copy, so an older one stays");
    }

    /// <summary>Those that stood still hand over their writes under their old ids, and a lost node may be found again.</summary>
    [Test]
    public void Deleted_records_wait_for_all_that_the_rescue_has_removed() =>
        ForcedRecoveryPlan.Make([StandsStill(1, 0, 10), StandsStill(2, 1, 10), StandsStill(3, 2, 10)], ["sim4"], () => 77, nowMs: 5).Topology.Former
            .ShouldBe([.. Enumerable.Range(1, 4).Select(node => new FormerMember((ushort)node, $"sim{node}", 5))]);

    /// <summary>The place of a lost node has never had a write. Others take it, on another host or all together.</summary>
    [Test]
    public void Nobody_waits_for_a_place_that_no_node_has_taken()
    {
        var forceRecovered = ForcedRecoveryPlan.Make([StandsStill(1, 0, 10), StandsStill(2, 1, 10)], ["sim3", "sim4"], () => 77, nowMs: 5).Topology;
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

        Should.Throw<ChangeRefusedException>(() => Change.Apply(left.Topology, new ChangeRequest.Cancel(left.Operation!.Id), sight)).Message.ShouldContain("sim3 is no member any more");
    }

    /// <summary>The first answer was lost, or the operator wants to be sure.</summary>
    [Test]
    public void A_rescue_that_is_done_can_be_repeated()
    {
        var first = ForcedRecoveryPlan.Make([StandsStill(1, 0, 10)], ["sim2", "sim3", "sim4"], () => 77, nowMs: 1);
        var done = new Survivor(first.Topology.Members.Single(member => member.Name == "sim1").Incarnation, first.Topology, IsQuarantined: false,
            [.. first.Partitions.Select(kept => Votes(kept.Partition, kept.From, 4, 4))]);
        foreach (var lost in (string[][])[["sim2", "sim3", "sim4"], []]) ForcedRecoveryPlan.Make([done], lost, () => 78, nowMs: 2).Partitions.ShouldBeEmpty();
    }

    [Test]
    public void Only_members_can_be_lost()
    {
        var refused = Should.Throw<ChangeRefusedException>(() => ForcedRecoveryPlan.Make([StandsStill(1, 0, 10)], ["sim2", "sim3", "sim4", "sim9"], () => 77, nowMs: 1));
        refused.Code.ShouldBe(KvError.NotFound);
        refused.Message.ShouldBe("no member is called sim9. There are sim1, sim2, sim3, sim4");
    }

    /// <summary>sim1 is cut off from sim3, and sim2 is not. So the partitions that sim1 has lost sight of go on without it.</summary>
    [Test]
    public void Whom_another_member_hears_is_not_lost()
    {
        Survivor Runs(int node, params ushort[] hears) => new(SimCluster.Member(node).Incarnation, s_four, IsQuarantined: false, []) { Hears = hears };
        Should.Throw<ChangeRefusedException>(() => ForcedRecoveryPlan.Make([Runs(1, 2), Runs(2, 1, 3)], ["sim3", "sim4"], () => 77, nowMs: 1))
            .Message.ShouldStartWith("sim2 hears sim3, so sim3 is not lost.");
        ForcedRecoveryPlan.Make([Runs(1, 2), Runs(2, 1)], ["sim3", "sim4"], () => 77, nowMs: 1).Partitions.Length.ShouldBe(16);
    }

    /// <summary>Most partitions have no primary for a second after a node has started. They need no help.</summary>
    [Test]
    public void Two_voters_of_three_elect_a_primary_by_themselves()
    {
        Survivor Runs(int node, ulong last, ulong replica) => new(SimCluster.Member(node).Incarnation, s_four, IsQuarantined: false,
            [.. Enumerable.Range(0, 16).Select(i => Votes(new PartitionId((ushort)i), new LogIndex(last), replica, 1, 2, 3))]);
        Should.Throw<ChangeRefusedException>(() => ForcedRecoveryPlan.Make([Runs(1, 10, 1), Runs(2, 9, 2)], ["sim3", "sim4"], () => 77, nowMs: 1)).Message.ShouldContain("every partition has a majority");
        ForcedRecoveryPlan.Make([Runs(1, 10, 1), StandsStill(2, 0, 10)], ["sim3", "sim4"], () => 77, nowMs: 1).Partitions.Length.ShouldBe(16);
    }

    /// <summary>Clients have seen its revisions, and nodes have had its replicas.</summary>
    [Test]
    public void What_was_lost_after_an_earlier_rescue_is_not_repeated()
    {
        var drawn = 70UL;
        var first = ForcedRecoveryPlan.Make([StandsStill(1, 0, 10), StandsStill(2, 1, 10)], ["sim3", "sim4"], () => ++drawn, nowMs: 1);
        var sim2 = first.Topology.Members.Single(member => member.Name == "sim2");
        var left = new Survivor(sim2.Incarnation, first.Topology, IsQuarantined: false, [new SurvivingReplica(new PartitionId(0), new Term(1), new LogIndex(7), 1)]);
        var second = ForcedRecoveryPlan.Make([left], ["sim1", "sim3", "sim4"], () => ++drawn, nowMs: 2);
        foreach (var (before, now) in first.Partitions.Zip(second.Partitions)) now.From.Value.ShouldBeGreaterThan(before.From.Value + (1UL << 32), $"{now.Partition}");
    }

    /// <summary>Without --plan, whoever pasted it would give up the data of a node that is only off.</summary>
    [Test]
    public void Who_is_silent_has_to_be_named_and_the_command_to_paste_changes_nothing() =>
        Should.Throw<ChangeRefusedException>(() => ForcedRecoveryPlan.Make([StandsStill(1, 0, 10), StandsStill(2, 1, 10)], ["sim4"], () => 77, nowMs: 1))
            .Message.ShouldEndWith(": sudo kvctl cluster recover --lost sim4 --lost sim3 --plan");

    /// <summary>A node may hear of the new topology from another one before its own order comes.</summary>
    [Test]
    public void An_order_holds_although_its_topology_is_known()
    {
        var plan = ForcedRecoveryPlan.Make([StandsStill(1, 0, 10), StandsStill(2, 1, 10), StandsStill(3, 2, 10)], ["sim4"], () => 77, nowMs: 1);
        var order = plan.OrderFor(StandsStill(1, 0, 10), new byte[ClusterFile.SecretBytes]);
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

    private static Survivor StandsStill(int node, ushort partition, ulong last) =>
        new(SimCluster.Member(node).Incarnation, s_four, IsQuarantined: true, [new SurvivingReplica(new PartitionId(partition), new Term(1), new LogIndex(last), 1)]);
}
