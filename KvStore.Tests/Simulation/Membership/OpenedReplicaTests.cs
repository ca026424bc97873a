using KvStore.Core.Node.Replicas;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.Membership;

/// <summary>A replica opens on a node that has long been running, and knows what the others there know.</summary>
internal sealed class OpenedReplicaTests
{
    private const long Second = 1_000_000_000;
    private const string Key = "key";

    [Test]
    public void Two_new_voters_of_an_idle_partition_leave_its_primary_alone([Range(1, 3)] int seed)
    {
        using var cluster = Started(seed, out var partition, out var leader, out var newcomers);
        var elections = newcomers.Select(node => cluster[node].Counters.Elections).ToList();
        cluster.Want(partition, leader, newcomers[0], newcomers[1]);
        cluster.World.RunUntil(() => cluster.IsSettled(partition), 30 * Second).ShouldBeTrue();
        var term = cluster[leader].StatusOf(partition)!.Read().Term;
        cluster.World.RunFor(5 * Second);
        var seen = cluster[leader].StatusOf(partition)!.Read();
        (seen.Role, seen.Term).ShouldBe((RaftRole.Leader, term));
        newcomers.Select(node => cluster[node].Counters.Elections).ShouldBe(elections);
    }

    /// <summary>Otherwise another thread could tell the shard something about a replica that it does not know yet, and the shard would drop that.</summary>
    [Test]
    public void No_thread_sees_it_before_its_shard_was_told()
    {
        using var cluster = Started(1, out var partition, out var leader, out var newcomers);
        var node = newcomers[0];
        bool? wasSeen = null;
        cluster.SchedulerOf(node).Posted = item =>
        {
            if (item is Shard && cluster[node].Storage.Find(partition) is not null) wasSeen ??= cluster[node].StatusOf(partition) is not null;
        };
        cluster.Want(partition, leader, newcomers[0], newcomers[1]);
        cluster.World.RunUntil(() => wasSeen is not null, 10 * Second).ShouldBeTrue();
        wasSeen.ShouldBe(false);
    }

    private static SimCluster Started(int seed, out PartitionId partition, out int leader, out int[] newcomers)
    {
        var cluster = new SimCluster((ulong)seed, nodes: 5).Led();
        var id = partition = cluster.PartitionOf(Key);
        leader = cluster.LeaderOf(Key);
        newcomers = [.. cluster.Running.Where(node => node.StatusOf(id) is null).Select(node => (int)node.Self.Value)];
        return cluster;
    }
}
