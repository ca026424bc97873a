using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Protocol.Messages;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.Membership;

/// <summary>
/// The topology names another node for a replica than the one that has it. Decisions about the group must follow its Raft configuration.
/// </summary>
internal sealed class MovedGroupTests
{
    private const long Second = 1_000_000_000;
    private const string Key = "key";

    [Test]
    public void An_unhealthy_leader_hands_over_to_the_member_that_is_left()
    {
        using var cluster = Moved(out var partition, out var leader, out var stayed, out var moved);
        cluster.Kill(stayed);
        cluster.World.RunFor(3 * Second);
        cluster[leader].StatusOf(partition)!.Read().Role.ShouldBe(RaftRole.Leader);
        cluster.DiskOf(leader).CapacityBytes = cluster.DiskOf(leader).UsedBytes + (100L << 20);
        cluster.World.RunUntil(() => cluster[moved].StatusOf(partition)!.Read().Role == RaftRole.Leader, 5 * Second).ShouldBeTrue();
    }

    [Test]
    public void A_node_that_stops_hands_over_to_the_member_that_is_left()
    {
        using var cluster = Moved(out var partition, out var leader, out var stayed, out var moved);
        cluster.Kill(stayed);
        cluster.World.RunFor(3 * Second);
        cluster[leader].HandOver().ShouldBeTrue();
        cluster.World.RunUntil(() => cluster[moved].StatusOf(partition)!.Read().Role == RaftRole.Leader, Second / 5).ShouldBeTrue();
    }

    [Test]
    public void A_request_that_needs_a_majority_is_refused_at_once_when_there_is_none()
    {
        using var cluster = Moved(out _, out var leader, out var stayed, out var moved);
        cluster.Kill(stayed);
        cluster.Kill(moved);
        cluster.World.RunFor(3 * Second);
        var refusal = cluster.Await(cluster.Put(leader, Key, "value"), withinMs: 300)
            .Error.ShouldNotBeNull("the node that the topology names is no member any more");
        (refusal.Code, refusal.Outcome).ShouldBe((KvError.NoQuorum, Outcome.NotApplied));
        refusal.Missing.Select(missing => (int)missing.Node).ShouldBe([stayed, moved], ignoreOrder: true);
    }

    /// <summary>The topology wants the last replica on a fifth node, which is down. So the group stays as it is.</summary>
    /// <param name="moved">The member that the topology does not name.</param>
    private static SimCluster Moved(out PartitionId partition, out int leader, out int stayed, out int moved)
    {
        var cluster = new SimCluster(1, nodes: 5).Led();
        var id = partition = cluster.PartitionOf(Key);
        var first = leader = cluster.LeaderOf(Key);
        var others = cluster.WantedOf(id).Select(node => (int)node.Value).Where(node => node != first).ToList();
        (stayed, moved) = (others[0], others[1]);
        var fifth = cluster.Running.First(node => node.StatusOf(id) is null).Self.Value;
        cluster.Kill(fifth);
        cluster.World.RunFor(2 * Second);
        cluster.Want(partition, leader, stayed, fifth);
        cluster.World.RunFor(2 * Second);
        return cluster;
    }
}
