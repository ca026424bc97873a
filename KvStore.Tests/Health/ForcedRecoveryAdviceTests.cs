using KvStore.Core.Health;
using KvStore.Protocol.Messages;
using KvStore.Tests.Daemon.Ctl.Documents;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Health;

/// <summary>What the status says after a forced recovery that was interrupted or mistaken.</summary>
internal sealed class ForcedRecoveryAdviceTests
{
    /// <summary>
    /// The third node has the newest replicas, and was killed before the forced recovery reached it. The others have older ones, which elect no leader.
    /// </summary>
    [TestCase(true, "disagrees with the others about the last 'kvctl cluster recover'")]
    [TestCase(false, "cannot be reached")]
    public void An_interrupted_forced_recovery_is_to_be_repeated(bool runs, string what)
    {
        var topology = Samples.Topology(Liveness.Down) with { Version = TopologyReply.VersionsPerRescue + 13, Leaders = new ushort[16] };
        var third = Samples.Answering(topology, 3);
        var cluster = new ClusterHealth(topology,
            [
                Samples.Answering(topology, 1), Samples.Answering(topology, 2),
                runs ? third with { Status = third.Status! with { TopologyVersion = 12 } } : Samples.Silent(topology, 3),
            ]);
        cluster.Members[2].Findings.ShouldHaveSingleItem().ShouldBe(new Finding(runs ? HealthState.CutOff : HealthState.Down, what));
        cluster.Advice.ShouldContain("run 'sudo kvctl cluster recover' on one of them");
        cluster.IsMostlyLeaderless.ShouldBeTrue();
    }

    /// <summary>The first node was recovered alone, and was quarantined when it reached the others again.</summary>
    [Test]
    public void After_a_mistaken_forced_recovery_no_advice_deletes_data()
    {
        var topology = Samples.Topology();
        var first = Samples.Answering(topology, 1);
        var cluster = new ClusterHealth(topology,
            [first with { Status = first.Status! with { State = NodeState.Superseded } }, Samples.Answering(topology, 2), Samples.Answering(topology, 3)]);
        cluster.Members[0].Findings.ShouldHaveSingleItem().ShouldSatisfyAllConditions(
            finding => finding.What.ShouldBe("is quarantined, because the others continue without it"),
            finding => finding.Advice.ShouldContain("docs/runbooks/mistaken-recovery.md"));

        // In the first node's topology, the others have the vacant slots of lost nodes.
        topology = HealthSamples.Lost.Topology;
        MemberAnswer Other(ushort node)
        {
            var answer = Samples.Answering(topology, node);
            return answer with { Status = answer.Status! with { Peers = [] } };
        }

        cluster = new ClusterHealth(topology, [first with { Status = first.Status! with { State = NodeState.Superseded, Peers = [] } }, Other(2), Other(3)]);
        cluster.Members.Skip(1).ShouldAllBe(
            member => member.Findings[0].What == "was declared lost, but is running and may have newer writes" && member.Findings[0].Advice == "");
        cluster.Advice.ShouldBeEmpty();
    }

    /// <summary>They were down when the first node declared them lost, or were restarted since. The status cannot tell which.</summary>
    [Test]
    public void Nodes_that_were_declared_lost_and_came_back_are_not_to_be_replaced()
    {
        var lost = HealthSamples.Lost;
        var cluster = new ClusterHealth(lost.Topology, [.. lost.Members.Select(member => new MemberAnswer(
            member.Member, member.Member.Node == 1 ? member.Status : new StatusReply { Node = member.Member.Node, State = NodeState.Superseded }))]);
        cluster.Sentence.ShouldStartWith(
            "n2 was declared lost, but is running and may have newer writes, n3 was declared lost, but is running and may have newer writes; "
            + "16 of 16 partitions refuse strong writes");
        cluster.Members.Skip(1).ShouldAllBe(member => member.IsVacant && member.State == HealthState.CutOff
            && member.Findings.Single().Advice.EndsWith("Before you delete any data, read docs/runbooks/mistaken-recovery.md."));
        cluster.Advice.ShouldBeEmpty();
    }

    /// <summary>n3 was declared lost, and is back. It does not hide what else is wrong.</summary>
    [Test]
    public void A_node_that_was_declared_lost_and_came_back_changes_no_advice_about_members()
    {
        var topology = Samples.Topology(Liveness.Down);
        topology = topology with
        {
            Members = [topology.Members[0], topology.Members[1] with { Liveness = Liveness.Down }, topology.Members[2] with { State = MemberState.Vacant }],
        };
        var back = new MemberAnswer(topology.Members[2], new StatusReply { Node = 3, State = NodeState.Superseded });
        var cluster = new ClusterHealth(topology, [Samples.Answering(topology, 1), Samples.Silent(topology, 2), back]);
        cluster.Advice.ShouldStartWith("n2 may still be running: check the network first. Start the nodes that are stopped.");
        cluster.Members[2].Findings.ShouldHaveSingleItem().Advice.ShouldContain("mistaken-recovery.md");
    }

    /// <summary>n2 was declared lost. n3 may come back, too.</summary>
    [Test]
    public void Vacant_slots_are_not_to_be_filled_while_a_node_runs_that_was_declared_lost([Values(NodeState.Up, NodeState.Superseded)] NodeState state)
    {
        var lost = HealthSamples.Lost;
        lost.Members[2].Findings[0].Advice.ShouldContain("cluster replace n3");
        var back = new MemberAnswer(lost.Topology.Members[1], new StatusReply { Node = 2, State = state });
        new ClusterHealth(lost.Topology, [new MemberAnswer(lost.Topology.Members[0], lost.Members[0].Status), back, Samples.Silent(lost.Topology, 3)])
            .Members[2].Findings.ShouldHaveSingleItem().ShouldBe(new Finding(HealthState.Down, "is lost"));
    }
}
