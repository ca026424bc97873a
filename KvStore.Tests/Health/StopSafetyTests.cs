using KvStore.Core.Health;
using KvStore.Protocol.Messages;
using KvStore.Tests.Daemon.Ctl.Documents;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Health;

/// <summary>"Safe" is said only of what is known.</summary>
internal sealed class StopSafetyTests
{
    /// <summary>Only a primary knows which replicas count.</summary>
    [Test]
    public void No_node_may_stop_while_a_partition_has_no_primary()
    {
        var safety = StopSafety.Of(HealthSamples.Electing, [1]);
        safety.WithoutMajority.ShouldBe(5);
        safety.Reasons.ShouldBe(["5 partitions have no primary at the moment"]);
    }

    /// <summary>n4 is replacing n3, which is dead, and only n2 knows the progress. So n1 and n2 may be the only ones that have the data.</summary>
    [Test]
    public void A_primary_that_does_not_report_its_voters_may_need_every_node()
    {
        var topology = Samples.Topology();
        topology = topology with
        {
            Members = [.. topology.Members.Take(2), new TopologyMember(4, "n4", "127.0.0.1:7430", "a", 1, MemberState.Active, Liveness.Up)],
            Replicas = [.. Enumerable.Repeat<ushort[]>([1, 2, 4], 16).SelectMany(three => three)],
            Leaders = [.. Enumerable.Repeat<ushort>(2, 16)],
        };
        var (first, second, fourth) = (Samples.Answering(topology, 1), Samples.Answering(topology, 2), Samples.Answering(topology, 4));
        var busy = StopSafety.Of(new ClusterHealth(topology, [first, Samples.Silent(topology, 2), fourth]), [1]);
        busy.WithoutMajority.ShouldBe(16);
        busy.Reasons.ShouldBe(["n2 does not answer, but its peers reach it"]);
        var outdated = second with { Status = second.Status! with { TopologyVersion = topology.Version - 1 } };
        StopSafety.Of(new ClusterHealth(topology, [first, outdated, fourth]), [1]).Reasons.ShouldBe(["n2 has not reported the voters of its partitions"]);
        StopSafety.Of(new ClusterHealth(topology, [first, second, fourth]), [1]).IsSafe.ShouldBeTrue();
    }

    /// <summary>A disk that hangs looks the same, until writes have waited for it.</summary>
    [Test]
    public void A_node_with_a_slow_disk_does_not_count_towards_the_quorum()
    {
        var cluster = HealthSamples.Third(view => view with { Condition = NodeCondition.SlowDisk });
        StopSafety.Of(cluster, [1]).Reasons.ShouldBe(["n3 has a slow disk: fsync takes longer than 500 ms, or table writes hang"]);
        StopSafety.Of(cluster, [3]).IsSafe.ShouldBeTrue();
    }

    /// <summary>It may have worse findings, with which it could still vote.</summary>
    [Test]
    public void A_node_that_is_behind_does_not_count_whatever_else_is_said_of_it()
    {
        var cluster = HealthSamples.Third(view => view with { Behind = 1, BehindEntries = 3, BehindMs = 2_000, Condition = NodeCondition.ClockWrong });
        cluster.Members[2].State.ShouldBe(HealthState.WrongClock);
        StopSafety.Of(cluster, [1]).WithoutMajority.ShouldBe(16);
        StopSafety.Of(cluster, [1]).Reasons.Single().ShouldStartWith("n3 is 6 entries behind");
        StopSafety.Of(HealthSamples.Third(view => view with { Condition = NodeCondition.ClockWrong }), [1]).IsSafe.ShouldBeTrue();
    }

    /// <summary>The third node is connected to both.</summary>
    [Test]
    public void Two_nodes_are_no_majority_if_one_misses_the_heartbeats_of_the_other([Values] bool bothWays)
    {
        var topology = Samples.Topology() with { Leaders = [.. Enumerable.Repeat<ushort>(3, 16)] };
        var cluster = Seen(topology, (by, view) => view with { IsHeard = (by, view.Node) != (1, 2) && (!bothWays || (by, view.Node) != (2, 1)) });
        var safety = StopSafety.Of(cluster, [3]);
        safety.WithoutMajority.ShouldBe(16);
        safety.Reasons.ShouldBe(bothWays ? ["n1 is unreachable from n2", "n2 is unreachable from n1"] : ["n2 is unreachable from n1"]);
        StopSafety.Of(cluster, [1]).IsSafe.ShouldBeTrue();
    }

    [Test]
    public void A_node_that_is_stopping_is_as_good_as_gone()
    {
        var cluster = HealthSamples.Third(view => view with { Condition = NodeCondition.Leaving });
        StopSafety.Of(cluster, [1]).WithoutMajority.ShouldBe(16);
        StopSafety.Of(cluster, [1]).Reasons.ShouldBe(["n3 still leads 5 partitions, although it is about to stop"]);
        StopSafety.Of(cluster, [3]).IsSafe.ShouldBeTrue();
    }

    /// <summary>It may have been killed a moment ago.</summary>
    [Test]
    public void A_node_that_does_not_answer_counts_as_gone_though_its_peers_still_report_it_up()
    {
        var topology = Samples.Topology() with { Leaders = [.. Enumerable.Repeat<ushort>(1, 16)] };
        var cluster = new ClusterHealth(topology, [Samples.Answering(topology, 1), Samples.Answering(topology, 2), Samples.Silent(topology, 3)]);
        StopSafety.Of(cluster, [2]).WithoutMajority.ShouldBe(16);
    }

    /// <summary>It still accepts what a primary sends, but only until its WAL runs out of disk space.</summary>
    [Test]
    public void A_node_with_a_full_disk_does_not_count_towards_the_quorum()
    {
        var cluster = HealthSamples.Third(view => view with { Condition = NodeCondition.DiskFull });
        StopSafety.Of(cluster, [1]).WithoutMajority.ShouldBe(16);
        StopSafety.Of(cluster, [1]).Reasons.ShouldHaveSingleItem().ShouldStartWith("n3 has a full disk");
        StopSafety.Of(cluster, [3]).IsSafe.ShouldBeTrue();
    }

    /// <summary>As followers, they accept writes.</summary>
    [Test]
    public void Nodes_that_would_take_no_writes_as_primaries_need_one_that_does()
    {
        var cluster = Seen(Samples.Topology(), (_, view) => view.Node == 1 ? view : view with { Outdated = 1 });
        cluster.Members.Select(member => member.State).ShouldBe([HealthState.Up, HealthState.Outdated, HealthState.Outdated]);
        StopSafety.Of(cluster, [2]).IsSafe.ShouldBeTrue();
        StopSafety.Of(cluster, [1]).WithoutMajority.ShouldBe(16);
        StopSafety.Of(cluster, [1]).Reasons.Count.ShouldBe(2);
    }

    /// <summary>The fourth node has replaced the third in the topology. In partition 3 it is just becoming a voter.</summary>
    [Test]
    public void While_the_voters_change_both_the_old_and_the_new_ones_need_a_majority()
    {
        var topology = Samples.Topology();
        topology = topology with
        {
            Members = [.. topology.Members, new TopologyMember(4, "n4", "127.0.0.1:7430", "a", 1, MemberState.Active, Liveness.Up)],
            Replicas = [.. Enumerable.Repeat<ushort[]>([1, 2, 4], 16).SelectMany(three => three)],
            Leaders = [.. Enumerable.Repeat<ushort>(1, 16)],
        };
        var first = Samples.Answering(topology, 1);
        first = first with { Status = first.Status! with { Moves = [new PartitionMove { Partition = 3, Voters = [1, 2, 4], VotersOutgoing = [1, 2, 3] }] } };
        var cluster = new ClusterHealth(topology, [first, .. new ushort[] { 2, 3, 4 }.Select(node => Samples.Answering(topology, node))]);
        StopSafety.Of(cluster, [3]).IsSafe.ShouldBeTrue();
        StopSafety.Of(cluster, [2, 3]).WithoutMajority.ShouldBe(1);
        StopSafety.Of(cluster, [2, 4]).WithoutMajority.ShouldBe(16);
    }

    /// <summary>The third node was removed, and the fourth replaces it, but has no data of partition 3 yet.</summary>
    [Test]
    public void Until_a_removed_node_is_replaced_everywhere_a_replica_is_missing()
    {
        var topology = Samples.Topology();
        topology = topology with
        {
            Members = [.. topology.Members.Take(2), new TopologyMember(4, "n4", "127.0.0.1:7430", "a", 1, MemberState.Active, Liveness.Up)],
            Replicas = [.. Enumerable.Repeat<ushort[]>([1, 2, 4], 16).SelectMany(three => three)],
            Leaders = [.. Enumerable.Repeat<ushort>(1, 16)],
        };
        var first = Samples.Answering(topology, 1);
        first = first with { Status = first.Status! with { Moves = [new PartitionMove { Partition = 3, Voters = [1, 2, 3] }] } };
        var cluster = new ClusterHealth(topology, [first, .. new ushort[] { 2, 4 }.Select(node => Samples.Answering(topology, node))]);
        cluster.Level.ShouldBe(HealthLevel.Degraded);
        cluster.Sentence.ShouldBe(
            "all 3 nodes are up; everything works, but 1 of 16 partitions would refuse strong writes after one more failure; 1 partition is moving");
        cluster.Advice.ShouldStartWith("The replicas of a removed node");
        StopSafety.Of(cluster, [1]).WithoutMajority.ShouldBe(1);
        StopSafety.Of(cluster, [1]).Reasons.ShouldBe(["the replicas of a removed node are still being rebuilt"]);
        StopSafety.Of(cluster, [4]).IsSafe.ShouldBeTrue();
    }

    /// <summary>Its log has them, so they come back when it starts again, but not if its data is deleted.</summary>
    [TestCase(NodeState.Up, 0UL, null)]
    [TestCase(NodeState.Up, 5UL, "n3 has fast writes that no other node has yet")]
    [TestCase(NodeState.Starting, 0UL, "n3 may have fast writes that no other node has, and must be up to report them")]
    public void What_only_one_node_has_would_be_gone_with_its_data(NodeState state, ulong alone, string? unsaved)
    {
        var cluster = HealthSamples.Third(view => view, itself => itself with { State = state, DetachedWrites = alone });
        StopSafety.Of(cluster, [3]).IsSafe.ShouldBeTrue();
        StopSafety.WithoutData(cluster, [3]).IsSafe.ShouldBe(unsaved is null);
        StopSafety.WithoutData(cluster, [3]).Unsaved.ShouldBe(unsaved is null ? [] : [unsaved]);
    }

    /// <summary>The command is typed on the old machine, and would say "safe", because the new one has nothing yet.</summary>
    [Test]
    public void A_new_machine_is_not_mistaken_for_the_old_one_of_the_same_name()
    {
        var topology = Samples.Topology();
        topology = topology with
        {
            Members = [.. topology.Members.Take(2), topology.Members[2] with { Name = "n3-3", State = MemberState.Leaving },
                new TopologyMember(4, "n3", "127.0.0.1:7430", "a", 1, MemberState.Active, Liveness.Up)],
            Operations =
            [
                new ClusterOperation { Id = 2, Kind = OperationKind.Replace, StartedMs = 1, Node = 3, Name = "n3", Successor = 4, SuccessorName = "n3" },
            ],
        };
        var cluster = new ClusterHealth(topology, [.. topology.Members.Select(member => Samples.Answering(topology, member.Node))]);
        StopSafety.WithoutData(cluster, [4]).Unsaved.ShouldBe(["n3 is the new node, and the one that it replaces is called n3-3 now"]);
        StopSafety.WithoutData(cluster, [3]).Unsaved.ShouldBe([]);
    }

    /// <summary>Until the cut ends, it cannot know which of its writes the others lack.</summary>
    [Test]
    public void The_data_of_a_node_that_is_cut_off_may_be_all_that_there_is_of_some_writes([Values] bool isHeard, [Values] bool hears)
    {
        var cluster = HealthSamples.Third(
            view => view with { IsHeard = isHeard }, itself => itself with { Peers = [.. itself.Peers.Select(view => view with { IsHeard = hears })] });
        StopSafety.WithoutData(cluster, [3]).Unsaved.ShouldBe(
            isHeard && hears ? [] : ["n3 may have fast writes that no other node has, because its connection to n1 and n2 is broken"]);
    }

    [Test]
    public void The_data_of_a_node_that_is_down_may_be_all_that_there_is_of_some_writes()
    {
        StopSafety.Of(HealthSamples.Degraded, [3]).IsSafe.ShouldBeTrue();
        StopSafety.WithoutData(HealthSamples.Degraded, [3]).IsSafe.ShouldBeFalse();
        StopSafety.WithoutData(HealthSamples.Degraded, [2]).WithoutMajority.ShouldBe(16);
    }

    /// <summary>All answer, and see each other as <paramref name="seen"/> says.</summary>
    private static ClusterHealth Seen(TopologyReply topology, Func<ushort, PeerView, PeerView> seen) =>
        new(topology, [.. topology.Members.Select(member => Samples.Answering(topology, member.Node))
            .Select(answer => answer with
            {
                Status = answer.Status! with { Peers = [.. answer.Status!.Peers.Select(view => seen(answer.Member.Node, view))] },
            })]);
}
