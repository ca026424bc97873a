using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.Membership;

/// <summary>Any node takes changes of the cluster. They become topologies one after the other, and all nodes follow the newest.</summary>
internal sealed class TopologyChangeTests
{
    private const long Second = 1_000_000_000;

    /// <summary>Its last report still says that it leads, and it is not known yet whether the others can.</summary>
    [Test]
    public void A_primary_rejoins_only_when_others_lead_its_partitions([Range(1, 3)] int seed)
    {
        using var cluster = Started(seed);
        var controller = cluster.Running.Single(node => node.StatusOf(new PartitionId(0))!.Role == Core.Raft.RaftRole.Leader).Self.Value;
        var gone = cluster.Topology.Members.First(member => member.Id.Value != controller);
        cluster.Kill(gone.Id.Value);
        cluster.EveryPartitionIsLed().ShouldBeFalse();
        Change(cluster, controller, new ChangeRequest.Replace(gone.Name, new NewMember(gone.Name, gone.Address, 77))).Operation.ShouldNotBeNull();
        cluster.EveryPartitionIsLed().ShouldBeTrue(cluster.Told);
    }

    [Test]
    public void A_change_reaches_all_and_stays([Range(1, 3)] int seed)
    {
        using var cluster = Started(seed);
        var planned = Change(cluster, 1, Join(4) with { IsPlan = true });
        planned.Replicas.ShouldBeGreaterThan(8U);
        planned.AllReplicas.ShouldBe(48U);
        var reply = Change(cluster, 2, Join(4));
        reply.ShouldBeEquivalentTo(planned with { Operation = reply.Operation });
        reply.Version.ShouldBe(2UL);
        cluster.World.RunUntil(() => cluster.Running.All(node => node.Topology.Version == 2), Second).ShouldBeTrue(cluster.Told);
        Change(cluster, 3, Join(4)).Operation.ShouldBe(reply.Operation, "it was asked for twice");

        // The record outlives all processes, even where the topology's file is old.
        for (var node = 1; node <= 3; node++) cluster.Crash(node);
        for (var node = 1; node <= 3; node++) cluster.Restart(node);
        cluster.World.RunUntil(() => cluster.EveryPartitionIsLed(), 20 * Second).ShouldBeTrue(cluster.Told);
        Change(cluster, 1, new ChangeRequest.Pause()).Version.ShouldBe(3UL);
    }

    [Test]
    public void Changes_at_the_same_time_all_happen([Range(1, 5)] int seed)
    {
        using var cluster = Started(seed);
        var replies = Enumerable.Range(1, 3).Select(node => cluster.SendChange(node, Join(node + 3))).ToList();
        foreach (var reply in replies) cluster.Await(reply).Type.ShouldBe(FrameType.ChangeTopologyReply, cluster.Told);
        replies.Select(reply => ChangeReply.Decode(reply.Body).Version).Order().ShouldBe([2UL, 3UL, 4UL]);
        cluster.World.RunUntil(() => cluster.Running.All(node => node.Topology.Version == 4), 3 * Second).ShouldBeTrue(cluster.Told);
        cluster[1].Topology.Members.Select(member => member.Name).Order().ShouldBe(["sim1", "sim2", "sim3", "sim4", "sim5", "sim6"]);
    }

    [Test]
    public void The_next_primary_continues_with_a_change([Range(1, 10)] int seed)
    {
        using var cluster = Started(seed);
        var leader = cluster[1].LeaderOf(new PartitionId(0)).Value;
        var asked = (leader % 3) + 1;
        var reply = cluster.SendChange(asked, Join(4));
        cluster.World.RunFor(cluster.World.Random.Next(5_000_000));
        cluster.Kill(leader);
        cluster.Await(reply).Type.ShouldBe(FrameType.ChangeTopologyReply, cluster.Told);
        cluster.World.RunUntil(() => cluster.Running.All(node => node.Topology.Version == 2), 3 * Second).ShouldBeTrue(cluster.Told);
        cluster[asked].Topology.Members.Count(member => member.Name == "sim4").ShouldBe(1);
    }

    [Test]
    public void A_node_joins_with_its_share_of_the_data_and_leaves_again([Range(1, 3)] int seed)
    {
        using var cluster = Started(seed);
        for (var i = 0; i < 30; i++) cluster.Await(cluster.Put(1, $"k{i}", $"{i}")).Type.ShouldBe(FrameType.WriteReply);
        Change(cluster, 1, Join(4));
        cluster.World.RunUntil(() => cluster[1].Topology.Version == 2, Second).ShouldBeTrue(cluster.Told);
        cluster.Join(4, cluster[1].Topology);
        cluster.World.RunUntil(() => AreDone(cluster, 1) && cluster.IsSettled(), 120 * Second).ShouldBeTrue(cluster.Told);
        cluster[4].Storage.Partitions.Count.ShouldBeInRange(10, 14);

        Change(cluster, 4, new ChangeRequest.Leave("sim4")).Operation!.Title.ShouldBe("sim4 leaves");
        cluster.World.RunUntil(() => !cluster.IsUp(4) && AreDone(cluster, 2) && cluster.IsSettled(), 120 * Second).ShouldBeTrue(cluster.Told);
        cluster.Running.ShouldAllBe(node => node.Topology.Members.Length == 3);
        for (var i = 0; i < 30; i++) cluster.Await(cluster.Get(2, $"k{i}")).Value.ShouldBe($"{i}");
    }

    [Test]
    public void A_join_whose_node_never_came_is_cancelled([Range(1, 3)] int seed)
    {
        using var cluster = Started(seed);
        var joined = Change(cluster, 1, Join(4)).Operation!;
        cluster.World.RunFor(5 * Second);
        cluster[1].Topology.Operations.ShouldBe([joined]);
        var cancelled = Change(cluster, 2, new ChangeRequest.Cancel(joined.Id));
        cancelled.Operation!.Title.ShouldBe("sim4 leaves");
        cancelled.Ended.ShouldBe([joined]);
        cancelled.Replicas.ShouldBe(0U);
        cluster.World.RunUntil(() => cluster.Running.All(node => node.Topology.Members.Length == 3), 10 * Second).ShouldBeTrue(cluster.Told);
        cluster[1].Topology.Operations.Select(operation => operation.Result).ShouldBe([OperationResult.Cancelled, OperationResult.Done]);
    }

    /// <summary>It cannot write the newest topology, because its disk is full. So it leads nothing, and the others need not wait for it.</summary>
    [Test]
    public void An_operation_ends_although_a_member_has_an_old_topology()
    {
        using var cluster = new SimCluster(1, nodes: 4);
        cluster.World.RunUntil(() => cluster.Running.All(node => node.HasCaughtUp) && cluster.EveryPartitionIsLed(), 20 * Second).ShouldBeTrue(cluster.Told);
        var full = cluster.Running.Single(node => node.StatusOf(new PartitionId(0)) is null).Self.Value;
        cluster.DiskOf(full).CapacityBytes = cluster.DiskOf(full).UsedBytes;
        cluster.World.RunUntil(() => cluster[full].PrimaryCount == 0, 20 * Second).ShouldBeTrue(cluster.Told);
        cluster.Network.IsLost = (_, to, type) => to.Value == full && type == PeerFrame.Topology;
        var asked = (full % 4) + 1;
        Change(cluster, asked, new ChangeRequest.Cancel(Change(cluster, asked, Join(5)).Operation!.Id));
        cluster.World.RunUntil(() => cluster[asked].Topology.Members.Length == 4, 20 * Second).ShouldBeTrue(cluster.Told);
        cluster[full].Topology.Version.ShouldBe(1UL);
    }

    [Test]
    public void While_moves_are_paused_no_replica_begins_on_another_node()
    {
        using var cluster = Started(1);
        Change(cluster, 1, new ChangeRequest.Pause());
        Change(cluster, 1, Join(4));
        cluster.World.RunUntil(() => cluster[1].Topology.Version == 3, Second).ShouldBeTrue(cluster.Told);
        cluster.Join(4, cluster[1].Topology);
        cluster.World.RunFor(10 * Second);
        cluster[4].Storage.Partitions.ShouldBeEmpty();
        Change(cluster, 1, new ChangeRequest.Resume());
        cluster.World.RunUntil(() => AreDone(cluster, 1) && cluster.IsSettled(), 120 * Second).ShouldBeTrue(cluster.Told);
    }

    /// <summary>The new node makes the next topology, and cannot know since when the old one has been silent.</summary>
    [Test]
    [Slow]
    public void A_dead_node_is_replaced_although_its_successor_never_received_its_heartbeats([Range(1, 3)] int seed)
    {
        using var cluster = new SimCluster((ulong)seed, 3, 16, SimCluster.SmallOptions with { MoveRate = 1 << 20 }).Led();
        var first = new PartitionId(0);

        // The other partitions take so long to copy that the new node leads the first one before the end.
        var large = new byte[100_000];
        new Random(1).NextBytes(large);
        foreach (var key in Enumerable.Range(0, 300).Select(i => $"k{i}").Where(key => cluster.PartitionOf(key) != first))
            cluster.Await(cluster.Put(1, key, Convert.ToBase64String(large)));
        var dead = cluster.WantedOf(first)[0].Value;
        var (asked, successor) = ((dead % 3) + 1, SimCluster.Member(4));
        cluster.Kill(dead);
        cluster.World.RunFor(5 * Second);
        Change(cluster, asked,
            new ChangeRequest.Replace(SimCluster.Member(dead).Name, new NewMember(successor.Name, successor.Address, successor.Incarnation)));
        cluster.World.RunFor(Second);
        cluster.Join(4, cluster[asked].Topology);
        cluster.World.RunUntil(() => cluster[asked].LeaderOf(first).Value == 4, 60 * Second).ShouldBeTrue(cluster.Told);
        AreDone(cluster, 1).ShouldBeFalse();
        cluster.World.RunUntil(() => AreDone(cluster, 1), 120 * Second).ShouldBeTrue(cluster.Told);
    }

    /// <summary>Another failure would stop it, and a pause may take days.</summary>
    [Test]
    public void A_node_that_has_lost_its_data_gets_it_back_during_a_pause()
    {
        using var cluster = Started(1);
        Change(cluster, 1, new ChangeRequest.Pause());
        var old = SimCluster.Member(3);
        cluster.Kill(3);
        Change(cluster, 1, new ChangeRequest.Replace(old.Name, new NewMember(old.Name, old.Address, 77)));
        cluster.World.RunUntil(() => cluster[1].Topology.Version == 3, Second).ShouldBeTrue(cluster.Told);
        cluster.Join(4, cluster[1].Topology);
        cluster.World.RunUntil(() => AreDone(cluster, 1) && cluster.IsSettled(), 120 * Second).ShouldBeTrue(cluster.Told);
        cluster[1].Topology.IsPaused.ShouldBeTrue();
    }

    [Test]
    public void A_refusal_says_what_to_do()
    {
        using var cluster = Started(1);
        var refused = cluster.Await(cluster.SendChange(2, new ChangeRequest.Leave("sim3")));
        refused.Type.ShouldBe(FrameType.Error);
        ErrorReply.Decode(refused.Body).Message.ShouldEndWith("'sudo kvctl cluster replace sim3'");
        ErrorReply.Decode(refused.Body).Outcome.ShouldBe(Outcome.NotApplied);
    }

    [Test]
    public void A_refusal_says_nothing_of_an_earlier_attempt_whose_answer_was_lost()
    {
        using var cluster = Started(1);
        var primary = cluster[1].LeaderOf(new PartitionId(0));
        var asked = (primary.Value % 3) + 1;
        cluster.Network.IsLost = (_, _, type) => type == PeerFrame.ForwardReply;
        var reply = cluster.SendChange(asked, new ChangeRequest.Leave("sim3"));
        cluster.World.RunFor(Second / 10);
        cluster.Network.IsLost = (_, _, _) => false;
        cluster[asked].OnPeerLane(primary, PeerLane.Bulk, up: true);
        cluster.Await(reply).Error!.Outcome.ShouldBe(Outcome.Unknown, reply.ToString());
    }

    private static SimCluster Started(int seed)
    {
        var cluster = new SimCluster((ulong)seed);
        cluster.World.RunUntil(() => cluster.Running.All(node => node.HasCaughtUp) && cluster.EveryPartitionIsLed(), 20 * Second).ShouldBeTrue(cluster.Told);
        return cluster;
    }

    /// <summary>So many operations have ended, and none is open.</summary>
    private static bool AreDone(SimCluster cluster, int operations) =>
        cluster.Running.All(
            node => node.Topology.Operations.Length == operations && node.Topology.Operations.All(operation => operation.Result == OperationResult.Done));

    private static ChangeRequest Join(int id)
    {
        var member = SimCluster.Member(id);
        return new ChangeRequest.Join(new NewMember(member.Name, member.Address, member.Incarnation));
    }

    private static ChangeReply Change(SimCluster cluster, int node, ChangeRequest change)
    {
        var reply = cluster.Await(cluster.SendChange(node, change));
        reply.Type.ShouldBe(FrameType.ChangeTopologyReply, cluster.Told);
        return ChangeReply.Decode(reply.Body);
    }
}
