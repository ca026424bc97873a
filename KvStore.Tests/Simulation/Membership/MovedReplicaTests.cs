using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.Membership;

/// <summary>A node gets a replica, loses it and gets it again, whatever its power does.</summary>
internal sealed class MovedReplicaTests
{
    private const long Second = 1_000_000_000;
    private const int Keys = 60;
    private const string Tag = "{moved}";

    [Test]
    public void A_replica_that_comes_back_is_another_one([Range(1, 6)] int seed)
    {
        using var cluster = Started(seed, out var partition, out var three, out var fourth);
        var earlier = ReplicaId.None;
        for (var life = 1; life <= 2; life++)
        {
            cluster.Want(partition, three[0], three[1], fourth);
            Write(cluster, $"life{life}");
            AwaitSettled(cluster, partition);
            var group = cluster[fourth].StatusOf(partition)!.Configuration;
            var replica = group.ReplicaOn(new NodeId((ushort)fourth))!.Value;
            replica.CompareTo(earlier).ShouldBePositive();
            earlier = replica;
            for (var i = 0; i < Keys; i++) cluster.Await(cluster.Get(fourth, Key(i), ReadConsistency.Nearest)).Value.ShouldBe(Value($"life{life}", i));

            cluster.Want(partition, three);
            AwaitSettled(cluster, partition);

            // What it held does not come back, and the node answers as any that holds nothing of the partition.
            cluster.Crash(fourth);
            cluster.Restart(fourth);
            cluster.World.RunFor(3 * Second);
            cluster[fourth].StatusOf(partition).ShouldBeNull();
            cluster.Await(cluster.Get(fourth, Key(0), ReadConsistency.Local)).Value.ShouldBe(Value($"life{life}", 0));

            // Nor does it come back when a primary that was cut off still names it, as the voter or the learner that it was.
            var member = group.Find(replica)!.Value;
            var earlierGroup = new RaftConfiguration(group.Voters.Remove(member), [], [member], group.Index);
            foreach (var groupConfig in (RaftConfiguration[])[group, earlierGroup])
                cluster[fourth].OnPeerFrame(new NodeId((ushort)three[0]), PeerFrame.GroupConfig, 0, GroupConfig(partition, groupConfig));
            cluster.World.RunFor(Second);
            cluster[fourth].StatusOf(partition).ShouldBeNull();
        }

        cluster.Timeline.ShouldNotContain(line => line.Contains("fatal", StringComparison.Ordinal));
    }

    /// <summary>A deposed primary says who belonged to the group before the replica was added.</summary>
    [Test]
    public void An_old_Raft_configuration_closes_no_newer_replica()
    {
        using var cluster = Started(1, out var partition, out var three, out var fourth);
        var before = cluster[three[0]].StatusOf(partition)!.Configuration;
        cluster.Want(partition, three[0], three[1], fourth);
        AwaitSettled(cluster, partition);
        cluster[fourth].OnPeerFrame(new NodeId((ushort)three[0]), PeerFrame.GroupConfig, 0, GroupConfig(partition, before));
        cluster.World.RunFor(Second);
        cluster[fourth].StatusOf(partition).ShouldNotBeNull();
    }

    /// <summary>The topology still names it. Bootstrapped a second time, its replicas would vote again in terms in which they have voted.</summary>
    [Test]
    public void A_node_that_has_closed_all_its_replicas_does_not_bootstrap_them_again()
    {
        using var cluster = Started(1, out _, out _, out var node);
        foreach (var store in cluster[node].Storage.Partitions) cluster[node].CloseReplica(store.Id);
        cluster.World.RunUntil(() => cluster[node].Storage.Partitions.Count == 0, 10 * Second).ShouldBeTrue();
        cluster.Crash(node);
        cluster.Restart(node);
        cluster.World.RunFor(3 * Second);
        cluster[node].Storage.Partitions.ShouldBeEmpty();
    }

    /// <summary>The log says that what it holds of the partition is void before the manifest has a new replica, and after it has lost one.</summary>
    [Test]
    [Slow]
    public void A_power_cut_at_any_moment_leaves_a_whole_replica_or_none([Range(1, 12)] int seed)
    {
        using var cluster = Started(seed, out var partition, out var three, out var fourth);
        var random = new Prng((ulong)seed);
        for (var life = 1; life <= 5; life++)
        {
            cluster.Want(partition, three[0], three[1], fourth);
            CutPower();
            Write(cluster, $"life{life}");
            AwaitSettled(cluster, partition);
            cluster.Want(partition, three);
            CutPower();
            AwaitSettled(cluster, partition);
        }

        cluster.Timeline.ShouldNotContain(line => line.Contains("fatal", StringComparison.Ordinal));

        void CutPower()
        {
            cluster.World.RunFor(random.Next(1_000) * (Second / 1_000));
            cluster.Crash(fourth);
            cluster.Restart(fourth);
        }
    }

    private static SimCluster Started(int seed, out PartitionId partition, out int[] three, out int fourth)
    {
        var cluster = new SimCluster((ulong)seed, nodes: 4).Led();
        var id = partition = cluster.PartitionOf(Tag);
        three = [.. cluster.WantedOf(id).Select(node => (int)node.Value)];
        fourth = cluster.Running.Single(node => node.StatusOf(id) is null).Self.Value;
        for (var i = 0; i < 3; i++) Write(cluster, $"before{i}");
        return cluster;
    }

    private static void AwaitSettled(SimCluster cluster, PartitionId partition) =>
        cluster.World.RunUntil(() => cluster.IsSettled(partition), 30 * Second).ShouldBeTrue(string.Join('\n', cluster.Timeline.TakeLast(20)));

    private static byte[] GroupConfig(PartitionId partition, RaftConfiguration group) => [.. BitConverter.GetBytes(partition.Value), .. group.Encode()];

    /// <summary>More than the log keeps, so that a new replica needs a snapshot.</summary>
    private static void Write(SimCluster cluster, string what)
    {
        for (var i = 0; i < Keys; i++) cluster.Await(cluster.Put(1 + (i % 3), Key(i), Value(what, i))).Type.ShouldBe(FrameType.WriteReply);
    }

    private static string Key(int i) => $"{Tag}{i}";

    private static string Value(string what, int i) => $"{what}-{i}-{new string('x', 40_000)}";
}
