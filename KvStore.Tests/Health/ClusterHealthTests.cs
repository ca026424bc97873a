using KvStore.Core.Health;
using KvStore.Protocol.Messages;
using KvStore.Tests.Daemon.Ctl.Documents;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Health;

/// <summary>The cluster is reported as healthy only when any one node may fail.</summary>
[TestFixture]
internal sealed class ClusterHealthTests
{
    private static readonly object[] s_unhealthy =
    [
        new object[] { HealthState.CatchingUp, (PeerView view) => view with { Behind = 1, BehindEntries = 3, BehindMs = 2_000 } },
        new object[] { HealthState.Damaged, (PeerView view) => view with { Damaged = 1 } },
        new object[] { HealthState.Outdated, (PeerView view) => view with { Outdated = 1 } },
        new object[] { HealthState.Forgetful, (PeerView view) => view with { Forgetful = 1 } },
        new object[] { HealthState.Full, (PeerView view) => view with { Condition = NodeCondition.DiskFull } },
        new object[] { HealthState.Slow, (PeerView view) => view with { Condition = NodeCondition.SlowDisk } },
        new object[] { HealthState.Slow, (PeerView view) => view with { Condition = NodeCondition.Starved } },
        new object[] { HealthState.WrongClock, (PeerView view) => view with { Condition = NodeCondition.ClockWrong } },
        new object[] { HealthState.Stopping, (PeerView view) => view with { Condition = NodeCondition.Leaving } },
        new object[] { HealthState.Drained, (PeerView view) => view with { Condition = NodeCondition.Drained } },
        new object[] { HealthState.CutOff, (PeerView view) => view with { IsHeard = false } },
    ];

    [Test]
    public void All_nodes_up_and_all_partitions_led_is_healthy()
    {
        HealthSamples.Healthy.Level.ShouldBe(HealthLevel.Healthy);
        HealthSamples.Healthy.Sentence.ShouldBe("all 3 nodes are up; each of 16 partitions has a primary and 3 up-to-date replicas");
    }

    [TestCaseSource(nameof(s_unhealthy))]
    public void The_reports_of_its_peers_override_the_report_of_a_node(HealthState state, Func<PeerView, PeerView> seen)
    {
        var cluster = HealthSamples.Third(seen);
        cluster.Level.ShouldNotBe(HealthLevel.Healthy);
        cluster.Members.Select(member => member.State).ShouldBe([HealthState.Up, HealthState.Up, state]);
        cluster.Members[2].Findings.ShouldHaveSingleItem();
    }

    [Test]
    public void The_sentence_begins_with_the_worst_node()
    {
        var answers = HealthSamples.Degraded.Members.Select(member =>
            new MemberAnswer(member.Member, member.Status is { } status ? status with { Condition = NodeCondition.SlowDisk } : null, member.Failure));
        new ClusterHealth(HealthSamples.Degraded.Topology, [.. answers]).Sentence.ShouldMatch("^n3 is down, n1 has a slow disk.*, n2 has a slow disk");
    }

    [Test]
    public void A_drained_node_leads_nothing_only_when_it_has_handed_over()
    {
        static PeerView Drained(PeerView view) => view with { Condition = NodeCondition.Drained };
        HealthSamples.Third(Drained).Members[2].Findings[0].What.ShouldBe("still leads 5 partitions, although it is drained");
        HealthSamples.Third(Drained, status => status with { Leaders = [.. status.Leaders.Select(leader => leader == 3 ? (ushort)1 : leader)] })
            .Members[2].Findings[0].What.ShouldBe("leads nothing, because it is drained");
    }

    [Test]
    public void A_new_address_that_the_others_have_not_accepted_is_a_reason_to_keep_the_old_one()
    {
        var cluster = HealthSamples.Third(view => view, status => status with { AddressObstacle = "n1 does not reach it at 10.0.0.9:7400" });
        cluster.Level.ShouldBe(HealthLevel.Degraded);
        cluster.Sentence.ShouldBe(
            "n3 lacks its known address, or has a new one that the others have not accepted; everything works as long as the known address stays reachable");
        var finding = cluster.Members[2].Findings.ShouldHaveSingleItem();
        finding.State.ShouldBe(HealthState.WrongAddress);
        finding.Advice.ShouldStartWith("N1 does not reach it at 10.0.0.9:7400. ");
        finding.Advice.ShouldContain("check that its host has that address");
    }

    [Test]
    public void Two_nodes_that_have_just_died_are_not_called_working()
    {
        var topology = Samples.Topology();
        new ClusterHealth(topology, [Samples.Answering(topology, 1), Samples.Silent(topology, 2), Samples.Silent(topology, 3)]).Sentence
            .ShouldEndWith("partitions may have lost their majority, because most of their replicas did not answer");
        new ClusterHealth(topology, [Samples.Answering(topology, 1), Samples.Answering(topology, 2), Samples.Silent(topology, 3)]).Sentence
            .ShouldContain("everything works");
    }

    [Test]
    public void A_node_with_a_different_key_is_not_told_to_start()
    {
        var topology = Samples.Topology(Liveness.Down);
        var stranger = Samples.Silent(topology, 3) with { HasOtherKey = true };
        var cluster = new ClusterHealth(topology, [Samples.Answering(topology, 1), Samples.Answering(topology, 2), stranger]);
        cluster.Members[2].State.ShouldBe(HealthState.Stranger);
        cluster.Members[2].Findings[0].Advice.ShouldContain("cluster replace n3");
    }

    /// <summary>A forced recovery without the others would lose their data.</summary>
    [Test]
    public void A_node_that_missed_a_key_rotation_is_told_to_rejoin()
    {
        var topology = Samples.Topology(Liveness.Down);
        topology = topology with { Members = [topology.Members[0], topology.Members[1] with { Liveness = Liveness.Down }, topology.Members[2]] };
        var old = Samples.Answering(topology, 1);
        old = old with { Status = old.Status! with { DetachedWrites = 1, DetachedOldestMs = 60_000 } };
        var cluster = new ClusterHealth(topology,
            [old, Samples.Silent(topology, 2) with { HasOtherKey = true }, Samples.Silent(topology, 3) with { HasOtherKey = true }]);
        cluster.Sentence.ShouldBe("most nodes have no data or a different cluster key than n1, so n1 cannot report their health");
        cluster.Members[1].Findings[0].What.ShouldBe("runs without its data, or with a different cluster key");
        cluster.Members[0].Findings.ShouldSatisfyAllConditions(found => found.ShouldNotBeEmpty(), found => found.ShouldAllBe(finding => finding.Advice == ""));
        cluster.Advice.ShouldStartWith("Either the other nodes run without their data directories");
        cluster.Advice.ShouldContain("will not be merged");
        cluster.Advice.ShouldContain("'sudo kvctl cluster replace n1' on one of them");
        cluster.Advice.ShouldNotContain("recover");
    }

    [Test]
    public void If_no_node_answers_nothing_is_said_to_work()
    {
        var topology = Samples.Topology();
        new ClusterHealth(topology, [.. topology.Members.Select(member => new MemberAnswer(member, Status: null, "no answer"))])
            .Sentence.ShouldEndWith("no node has reported its status");
    }

    [Test]
    public void A_replica_that_stores_nothing_is_one_less_for_strong_writes()
    {
        var cluster = HealthSamples.Third(view => view with { StoresNothing = true, Condition = NodeCondition.DiskFull });
        cluster.Members[2].Findings.ShouldHaveSingleItem().State.ShouldBe(HealthState.NotStoring);
        cluster.Level.ShouldBe(HealthLevel.Degraded);
        cluster.Sentence.ShouldBe(
            "n3 cannot store anything, because its disk is full; everything works, but 16 of 16 partitions would refuse strong writes after one more failure");
    }

    [Test]
    public void An_overloaded_node_that_stores_nothing_must_not_be_stopped()
    {
        var cluster = HealthSamples.Third(view => view with { StoresNothing = true }, status => status with { IsOverloaded = true });
        var finding = cluster.Members[2].Findings.ShouldHaveSingleItem();
        finding.What.ShouldStartWith("is overloaded");
        finding.Advice.ShouldNotContain("stop kvd");
    }

    [Test]
    public void Partitions_whose_primary_waits_for_a_majority_in_vain_are_critical_whatever_else_is_known()
    {
        var cluster = HealthSamples.Third(view => view, status => status with { Undecided = [2, 5] });
        cluster.Level.ShouldBe(HealthLevel.Critical);
        cluster.Sentence.ShouldBe("all 3 nodes are up; 2 of 16 partitions refuse strong writes, because fewer than two of their replicas can store them");
        cluster.IsUndecided(5).ShouldBeTrue();
        cluster.IsUndecided(6).ShouldBeFalse();
    }

    /// <summary>The third node should hold partition 1, but its replica is still on the second one.</summary>
    [Test]
    public void While_a_partition_moves_those_count_that_have_its_data()
    {
        var topology = Samples.Topology(Liveness.Down);
        topology = topology with
        {
            Members = [.. topology.Members, new TopologyMember(4, "n4", "127.0.0.1:7430", "a", 1, MemberState.Active, Liveness.Up)],
            Leaders = [.. topology.Leaders.Select(leader => leader == 3 ? (ushort)1 : leader)],
        };
        ClusterHealth Cluster(params ushort[] voters)
        {
            var first = Samples.Answering(topology, 1);
            first = first with { Status = first.Status! with { Moves = [new PartitionMove { Partition = 0, Voters = voters }] } };
            return new ClusterHealth(topology, [first, Samples.Answering(topology, 2), Samples.Silent(topology, 3), Samples.Answering(topology, 4)]);
        }

        Cluster(1, 2, 3).Sentence.ShouldBe(
            "n3 is down; everything works, but 16 of 16 partitions would refuse strong writes after one more failure; 1 partition is moving");
        Cluster(1, 2, 4).Sentence.ShouldContain("but 15 of 16 partitions");
    }

    /// <summary>n1 was away while partition 0 moved from n3 to n4. Now n3 and n4 are down, so it has no primary, and n1 is mistaken about who votes.</summary>
    [Test]
    public void Without_a_primary_the_newest_voters_count([Values] bool isFirst)
    {
        var topology = Samples.Topology(Liveness.Down);
        topology = topology with
        {
            Members = [.. topology.Members, new TopologyMember(4, "n4", "127.0.0.1:7430", "a", 1, MemberState.Active, Liveness.Down)],
            Leaders = [.. topology.Leaders.Select((leader, i) => i == 0 ? (ushort)0 : leader == 3 ? (ushort)1 : leader)],
        };
        MemberAnswer Says(ushort node, ulong index, params ushort[] voters)
        {
            var answer = Samples.Answering(topology, node);
            var move = new PartitionMove { Partition = 0, Voters = voters, VotersIndex = index };
            return answer with { Status = answer.Status! with { Leaders = [.. topology.Leaders], Moves = [move] } };
        }

        var old = Says((ushort)(isFirst ? 1 : 2), 10, 1, 2, 3);
        var present = Says((ushort)(isFirst ? 2 : 1), 20, 2, 3, 4);
        var cluster = new ClusterHealth(topology, [isFirst ? old : present, isFirst ? present : old, Samples.Silent(topology, 3), Samples.Silent(topology, 4)]);
        cluster.VotersOf(0).ShouldHaveSingleItem().ShouldBe([2, 3, 4]);
    }

    [Test]
    public void A_node_that_receives_no_entries_is_not_said_to_catch_up()
    {
        PeerView Behind(PeerView view) => view with { Behind = 1, BehindEntries = 3, BehindMs = 9_000 };
        HealthSamples.Third(Behind).Members[2].Findings.Single().Advice.ShouldStartWith("It catches up automatically");
        var stranger = HealthSamples.Third(Behind, _ => new StatusReply { State = NodeState.NotInitialized });
        var forgetful = HealthSamples.Third(view => Behind(view) with { Forgetful = 1 });
        var full = HealthSamples.Third(view => Behind(view) with { Condition = NodeCondition.DiskFull });
        foreach (var unhealthy in (ClusterHealth[])[stranger, forgetful, full])
            unhealthy.Members[2].Findings.Single(finding => finding.State == HealthState.CatchingUp).Advice.ShouldBeEmpty();
    }

    [Test]
    public void A_node_that_has_just_started_is_not_reported_as_cut_off()
    {
        StatusReply Started(StatusReply status, ulong agoMs) => status with { State = NodeState.Starting, UptimeMs = agoMs };
        HealthSamples.Third(view => view with { IsHeard = false }, status => Started(status, 500)).Members[2].State.ShouldBe(HealthState.Starting);
        HealthSamples.Third(view => view with { IsHeard = false }, status => Started(status, 60_000)).Members[2].State.ShouldBe(HealthState.CutOff);
    }

    [Test]
    public void Replicas_that_are_behind_for_less_than_a_second_are_how_replication_works() =>
        HealthSamples.Third(view => view with { BehindEntries = 800, BehindBytes = 100_000 }).Level.ShouldBe(HealthLevel.Healthy);

    [Test]
    public void A_node_without_its_data_is_no_member_though_it_answers()
    {
        var cluster = HealthSamples.Third(view => view with { IsHeard = false }, _ => new StatusReply { State = NodeState.NotInitialized });
        cluster.Members[2].State.ShouldBe(HealthState.Stranger);
        cluster.Level.ShouldNotBe(HealthLevel.Healthy);
    }

    [Test]
    public void A_node_that_has_just_started_is_waited_for()
    {
        var cluster = HealthSamples.Third(view => view, status => status with { State = NodeState.Starting });
        cluster.Members[2].State.ShouldBe(HealthState.Starting);
        cluster.Level.ShouldBe(HealthLevel.Degraded);
    }

    [Test]
    public void A_link_that_is_cut_is_named_by_its_ends()
    {
        var topology = Samples.Topology();
        var second = Samples.Answering(topology, 2);
        second = second with { Status = second.Status! with { Peers = [.. second.Status!.Peers.Select(view => view with { IsHeard = view.Node != 3 })] } };
        var cluster = new ClusterHealth(topology, [Samples.Answering(topology, 1), second, Samples.Answering(topology, 3)]);
        cluster.Members.Select(member => member.State).ShouldBe([HealthState.Up, HealthState.Up, HealthState.LinkCut]);
        cluster.Sentence.ShouldStartWith("n3 is unreachable from n2; ");
        cluster.Level.ShouldBe(HealthLevel.Degraded);
    }

    [Test]
    public void A_node_that_lost_acknowledged_state_is_not_said_to_be_up_in_a_moment()
    {
        var cluster = HealthSamples.Third(view => view with { Forgetful = 1 }, status => status with { State = NodeState.Starting });
        cluster.Members[2].Findings.ShouldHaveSingleItem().State.ShouldBe(HealthState.Forgetful);
    }

    [Test]
    public void Partitions_that_another_node_should_lead_are_no_reason_to_wait()
    {
        var topology = Samples.Topology();
        int[] away = [.. Enumerable.Range(0, 16).Where(p => topology.Leaders[p] == 3)];
        var third = Samples.Answering(topology, 3);
        ClusterHealth Cluster(uint slownessMs)
        {
            var first = Samples.Answering(topology, 1, away);
            first = first with
            {
                Status = first.Status! with { Peers = [.. first.Status!.Peers.Select(view => view.Node == 3 ? view with { SlownessMs = slownessMs } : view)] },
            };
            return new ClusterHealth(topology, [first, Samples.Answering(topology, 2), third with { Status = third.Status! with { Leaders = [] } }]);
        }

        Cluster(0).Level.ShouldBe(HealthLevel.Healthy);
        Cluster(0).Members[2].Findings.Single().What.ShouldBe("is about to become primary of 5 partitions");
        Cluster(130).Level.ShouldBe(HealthLevel.Healthy);
        Cluster(130).Members[2].Findings.Single().What
            .ShouldBe("does not become primary of 5 partitions, because a write would take 130 ms there");
    }

    [Test]
    public void Replicas_that_differ_are_reported()
    {
        var cluster = HealthSamples.Third(view => view, status => status with { Differing = [2] });
        cluster.Level.ShouldBe(HealthLevel.Degraded);
        cluster.Sentence.ShouldBe("all 3 nodes are up; everything works, but the replicas of 1 of 16 partitions differ");
        cluster.Members[2].Findings.Single().What.ShouldBe("leads 1 partition whose replicas differ, and no majority of them agrees");
    }

    [TestCase(86_400_000UL, "24 h")]
    [TestCase(ulong.MaxValue, "876000 h")]
    public void Late_expiry_is_reported_with_advice(ulong delayMs, string delay)
    {
        var cluster = HealthSamples.Third(view => view, status => status with { ExpiryDelayMs = delayMs });
        cluster.Level.ShouldBe(HealthLevel.Healthy);
        cluster.Sentence.ShouldBe($"all 3 nodes are up; each of 16 partitions has a primary and 3 up-to-date replicas; records expire up to {delay} late");
        cluster.Advice.ShouldContain($"If the clocks are right, this clears in {delay}.");
    }

    /// <summary>The node cannot know that others lead by now, so it does not count them as detached. A healthy node always has some in flight.</summary>
    [Test]
    public void The_last_fast_writes_before_a_node_was_cut_off_are_a_reason_to_keep_it()
    {
        HealthSamples.Third(view => view with { IsHeard = false }, status => status with { AtRiskWrites = 8 }).Members[2].Findings[1].ShouldBe(new Finding(
            HealthState.Merging, "has 8 fast writes that the others may lack", "They are merged when it reconnects. Do not delete its data before that."));
        HealthSamples.Third(view => view, status => status with { AtRiskWrites = 8 }).Members[2].Findings.ShouldBeEmpty();
    }

    /// <summary>They would be lost with its disk. Right after a failover there are some for a moment.</summary>
    [Test]
    public void Fast_writes_that_only_one_node_has_are_a_reason_to_keep_it()
    {
        var cluster = HealthSamples.Third(view => view, status => status with { DetachedWrites = 5, DetachedOldestMs = 180_000 });
        cluster.Level.ShouldBe(HealthLevel.Degraded);
        cluster.Sentence.ShouldBe(
            "n3 has 5 fast writes that no other node has, the oldest from 3 min ago; everything works, but these writes would be lost with that disk");
        cluster.Members[2].Findings.ShouldHaveSingleItem().Advice.ShouldBe("They are merged automatically. Do not delete its data before that.");
        HealthSamples.Third(view => view, status => status with { DetachedWrites = 5, DetachedOldestMs = 900 }).Level.ShouldBe(HealthLevel.Healthy);
    }

    [Test]
    public void A_full_disk_at_a_primary_refuses_writes()
    {
        var cluster = HealthSamples.Third(view => view with { Condition = NodeCondition.DiskFull });
        cluster.Level.ShouldBe(HealthLevel.Critical);
        cluster.Sentence.ShouldBe("n3 has a full disk; 5 of 16 partitions refuse writes");
        HealthSamples.Third(
                view => view with { Condition = NodeCondition.DiskFull },
                status => status with { Leaders = [.. status.Leaders.SelectMany(each => Enumerable.Repeat(each, 5))] })
            .Sentence.ShouldContain("16 of 16");
        var measured = HealthSamples.Third(view => view with { Condition = NodeCondition.DiskFull }, status => status with { FreeBytes = 120 << 20 });
        measured.Members[2].Findings[0].What.ShouldBe("has a full disk: 120 MiB are free");
    }

    [Test]
    public void One_node_down_is_degraded_and_says_what_one_more_would_do()
    {
        HealthSamples.Degraded.Level.ShouldBe(HealthLevel.Degraded);
        HealthSamples.Degraded.Sentence.ShouldBe("n3 is down; everything works, but 16 of 16 partitions would refuse strong writes after one more failure");
    }

    [Test]
    public void The_others_can_take_the_data_of_a_lost_node_if_three_are_left()
    {
        HealthSamples.Degraded.Members[2].Findings.Single().Advice.ShouldNotContain("cluster leave");
        var four = HealthSamples.Moving.Topology;
        four = four with { Members = [.. four.Members.Select(member => member with { Liveness = member.Node == 3 ? Liveness.Down : Liveness.Up })] };
        var cluster = new ClusterHealth(four,
            [.. new ushort[] { 1, 2 }.Select(node => Samples.Answering(four, node)), Samples.Silent(four, 3), Samples.Answering(four, 4)]);
        cluster.Members[2].Findings.Single().Advice.ShouldEndWith("To move its replicas to the others now: 'sudo kvctl cluster leave n3'.");
    }

    /// <summary>Without an operator's action, a cluster that is configured to wait does so for ever.</summary>
    [Test]
    public void A_leaving_node_that_is_down_is_named_with_the_command_that_ends_the_waiting()
    {
        var topology = HealthSamples.Moving.Topology;
        topology = topology with
        {
            Members = [.. topology.Members.Select(member => member.Node == 3 ? member with { State = MemberState.Leaving, Liveness = Liveness.Down } : member)],
            Operations = [Samples.Joining with { Kind = OperationKind.Leave, Node = 3, Name = "n3" }],
        };
        var cluster = new ClusterHealth(topology,
            [.. topology.Members.Select(member => member.Node == 3 ? Samples.Silent(topology, 3) : Samples.Answering(topology, member.Node))]);
        cluster.Members[2].Findings.Single().Advice.ShouldBe(
            "It was leaving, and may have fast writes that the others lack. Start it to let it finish. If it is lost for good: 'sudo kvctl cluster leave n3'.");
        OperationProgress.Of(topology.Operations[0], cluster).WaitsFor.ShouldBe(
            ["n3 is down, and may have fast writes that the others lack (to stop waiting: 'sudo kvctl cluster leave n3')"]);
    }

    /// <summary>The node answers kvctl, but its topology lacks the operation.</summary>
    [Test]
    public void A_node_that_is_cut_off_hides_no_progress()
    {
        var topology = Samples.Topology();
        topology = topology with
        {
            Members = [.. topology.Members.Select(member => member.Node == 3 ? member with { State = MemberState.Leaving, Liveness = Liveness.Down } : member)],
            Leaders = [.. topology.Leaders.Select(_ => (ushort)1)],
            Operations = [Samples.Joining with { Id = topology.Version, Kind = OperationKind.Leave, Node = 3, Name = "n3" }],
        };
        var third = Samples.Answering(topology, 3);
        var stale = third with { Status = third.Status! with { TopologyVersion = topology.Version - 1 } };
        var cluster = new ClusterHealth(topology, [Samples.Answering(topology, 1), Samples.Answering(topology, 2), stale]);
        var progress = OperationProgress.Of(topology.Operations[0], cluster);
        progress.Done.ShouldBe(1);
        progress.WaitsFor.ShouldHaveSingleItem().ShouldStartWith("n3 is cut off, and may have fast writes");
    }

    [Test]
    public void Two_nodes_down_is_critical()
    {
        HealthSamples.Critical.Level.ShouldBe(HealthLevel.Critical);
        HealthSamples.Critical.Sentence.ShouldBe(
            "n2 cannot be reached, n3 cannot be reached; 16 of 16 partitions cannot reach a majority, and refuse strong writes and quorum reads");
        HealthSamples.Critical.WithoutPrimary.ShouldBe(10);
    }

    /// <summary>The others may still have a quorum without it.</summary>
    [Test]
    public void A_host_that_sees_no_majority_advises_to_check_the_network_and_nothing_irreversible()
    {
        HealthSamples.Critical.Advice.ShouldStartWith("n2 and n3 may still be running: check the network first.");
        HealthSamples.Critical.Advice.ShouldContain("'sudo kvctl cluster recover --lost n2 --lost n3 --plan'");
        HealthSamples.StandingStill.Advice.ShouldContain("'sudo kvctl cluster recover --plan'");
    }

    [TestCase(3, false)]
    [TestCase(2, false)]
    [TestCase(1, true)]
    public void Advises_no_forced_recovery_while_waiting_clones_could_be_a_majority(int clones, bool isAdvised)
    {
        var topology = Samples.Topology(Liveness.Unknown);
        topology = topology with { Members = [.. topology.Members.Select(member => member with { Liveness = Liveness.Down })], Leaders = new ushort[16] };
        var cluster = new ClusterHealth(topology, [.. topology.Members.Select(member => new MemberAnswer(
            member,
            new StatusReply { Node = member.Node, State = member.Node <= clones ? NodeState.Cloned : NodeState.StandingStill, Standstill = "reason" }))]);
        cluster.Advice.Contains("cluster recover", StringComparison.Ordinal).ShouldBe(isAdvised, cluster.Advice);
    }

    /// <summary>
    /// The first node has returned the topology through its local socket. A running node must not be declared lost, and it is unknown which ones run.
    /// </summary>
    /// <param name="itself">The node's own view of its liveness. A quarantined node counts itself as down.</param>
    [Test]
    public void A_running_node_that_does_not_answer_at_its_address_has_a_new_one([Values] Liveness itself)
    {
        var topology = Samples.Topology(Liveness.Down);
        topology = topology with
        {
            Members = [topology.Members[0] with { Liveness = itself }, topology.Members[1] with { Liveness = Liveness.Down }, topology.Members[2]],
        };
        new ClusterHealth(topology, [.. new ushort[] { 1, 2, 3 }.Select(node => Samples.Silent(topology, node))])
            .Advice.ShouldContain("If the hosts have new addresses");
    }

    [Test]
    public void A_node_that_only_the_asking_one_cannot_reach_is_not_counted_as_down()
    {
        var cluster = HealthSamples.OneSilent;
        cluster.Level.ShouldBe(HealthLevel.Degraded);
        cluster.WithoutPrimary.ShouldBe(0);
        cluster.Members[2].State.ShouldBe(HealthState.Silent);
        cluster.Members[2].Findings[0].Advice.ShouldStartWith("Check the network");
    }

    [Test]
    public void A_node_that_has_no_connection_left_is_no_matter_of_the_network()
    {
        var topology = Samples.Topology();
        var full = Samples.Silent(topology, 3) with { IsFull = true };
        var cluster = new ClusterHealth(topology, [Samples.Answering(topology, 1), Samples.Answering(topology, 2), full]);
        cluster.Members[2].Findings.ShouldHaveSingleItem().What.ShouldStartWith("has no connection left");
        cluster.Members[2].Findings[0].Advice.ShouldStartWith("Ask from another host");
    }

    [Test]
    public void Partitions_without_a_primary_are_critical_even_with_all_nodes_up()
    {
        HealthSamples.Electing.Level.ShouldBe(HealthLevel.Critical);
        HealthSamples.Electing.Sentence.ShouldBe("all 3 nodes are up; 5 of 16 partitions have no primary at the moment");
    }
}
