using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.Membership;

/// <summary>The topology wants a partition on other nodes, and its primary moves it there, with all data and without stopping any client.</summary>
internal sealed class MoveTests
{
    private const long Second = 1_000_000_000;
    private const int Keys = 60;
    private const string Tag = "{moved}";

    [Test]
    public void A_partition_moves_to_a_fourth_node_by_itself([Range(1, 3)] int seed)
    {
        using var cluster = Started(seed, out var partition, out var leader, out var others, out var fourth);
        cluster.Want(partition, leader, others[0], fourth);
        WriteUntilSettled(cluster, partition);
        for (var i = 0; i < Keys; i++) cluster.Await(cluster.Get(fourth, Key(i), ReadConsistency.Nearest)).Value.ShouldBe(Value("before", i));
        cluster.Timeline.ShouldNotContain(line => line.Contains("fatal", StringComparison.Ordinal));
    }

    /// <summary>A new replica is empty at first, and the topology names it already.</summary>
    [Test]
    public void No_read_is_answered_by_a_replica_that_lacks_data([Values] ReadConsistency consistency)
    {
        using var cluster = Started(1, out var partition, out var leader, out var others, out var fourth);
        cluster.Network.BytesPerSecond = (_, to) => to.Value == fourth ? 1 << 18 : 0;
        cluster.Want(partition, fourth, leader, others[0]);
        var reads = 0;
        for (; !cluster.IsSettled(partition); reads++)
        {
            var through = 1 + (reads % 4);
            cluster.Await(cluster.Get(through, Key(reads % Keys), consistency))
                .Value.ShouldBe(Value("before", reads % Keys), $"through {through} {cluster.Told}");
            cluster.World.RunFor(Second / 200);
        }

        reads.ShouldBeGreaterThan(20, "the copy takes a while");
    }

    [Test]
    public void The_primary_hands_over_before_it_leaves([Range(1, 3)] int seed)
    {
        using var cluster = Started(seed, out var partition, out var leader, out var others, out var fourth);
        cluster.Want(partition, others[0], others[1], fourth);
        WriteUntilSettled(cluster, partition);
        cluster[leader].StatusOf(partition).ShouldBeNull();
    }

    [Test]
    public void Two_nodes_replace_the_dead_third_alone([Range(1, 3)] int seed)
    {
        using var cluster = Started(seed, out var partition, out var leader, out var others, out var fourth);
        cluster.Kill(others[1]);
        cluster.World.RunFor(2 * Second);
        cluster.Want(partition, leader, others[0], fourth);
        WriteUntilSettled(cluster, partition);

        // When it comes back, it finds out that it was replaced.
        cluster.Restart(others[1]);
        cluster.World.RunUntil(() => cluster[others[1]].Storage.Find(partition) is null, 20 * Second).ShouldBeTrue(cluster.Told);
    }

    [Test]
    public void A_move_that_is_taken_back_leaves_nothing_behind([Range(0, 900, 60)] int afterMs)
    {
        using var cluster = Started(afterMs, out var partition, out var leader, out var others, out var fourth);
        cluster.Want(partition, leader, others[0], fourth);
        cluster.World.RunFor(afterMs * (Second / 1_000));
        cluster.Want(partition, leader, others[0], others[1]);
        WriteUntilSettled(cluster, partition);
    }

    private static SimCluster Started(int seed, out PartitionId partition, out int leader, out int[] others, out int fourth)
    {
        var cluster = new SimCluster((ulong)seed, nodes: 4).Led();
        var id = partition = cluster.PartitionOf(Tag);
        var first = leader = cluster.LeaderOf(Tag);
        others = [.. cluster.WantedOf(id).Select(node => (int)node.Value).Where(node => node != first)];
        fourth = cluster.Running.Single(node => node.StatusOf(id) is null).Self.Value;

        // More than the log keeps, so that a new replica needs a snapshot.
        for (var round = 0; round < 4; round++)
            for (var i = 0; i < Keys; i++) cluster.Await(cluster.Put(1 + (i % 4), Key(i), Value("before", i))).Type.ShouldBe(FrameType.WriteReply);
        return cluster;
    }

    /// <summary>No write may fail meanwhile, or take long.</summary>
    private static void WriteUntilSettled(SimCluster cluster, PartitionId partition)
    {
        var end = cluster.World.NowNs + (30 * Second);
        for (var i = 0; !cluster.IsSettled(partition); i++)
        {
            var through = cluster.Running.ElementAt(i % cluster.Running.Count()).Self.Value;
            cluster.Await(cluster.Put(through, $"{Tag}during{i}", "value"), withinMs: 2_000).Type.ShouldBe(FrameType.WriteReply, cluster.Told);
            cluster.World.RunFor(Second / 100);
            cluster.World.NowNs.ShouldBeLessThan(end, cluster.Told);
        }
    }

    private static string Key(int i) => $"{Tag}{i}";

    private static string Value(string what, int i) => $"{what}-{i}-{new string('x', 40_000)}";
}
