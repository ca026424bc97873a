using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.Failures;

/// <summary>A replica stores the whole log, but cannot apply it for a while. Meanwhile its group gets a new member, which leads.</summary>
internal sealed class UnknownLeaderTests
{
    private const long Second = 1_000_000_000;
    private const string Key = "key";

    [Test]
    public void A_replica_answers_a_member_that_its_own_configuration_does_not_name_yet([Range(1, 3)] int seed)
    {
        using var cluster = new SimCluster((ulong)seed, nodes: 4, blockCacheBytes: 0).Led();
        var partition = cluster.PartitionOf(Key);
        var first = cluster.LeaderOf(Key);
        var others = cluster.WantedOf(partition).Select(node => (int)node.Value).Where(node => node != first).ToList();
        var added = cluster.Running.Single(node => node.StatusOf(partition) is null).Self.Value;
        StallApply(cluster, partition, others[0]);

        cluster.Want(partition, added, first, others[0]);
        cluster.World.RunUntil(() => cluster[added].StatusOf(partition)?.Read().Role == RaftRole.Leader, 60 * Second).ShouldBeTrue(cluster.Told);
        cluster.World.RunUntil(() => cluster[others[1]].StatusOf(partition) is null, 10 * Second).ShouldBeTrue(cluster.Told);
        cluster[others[0]].StatusOf(partition)!.Configuration.ReplicaOn(new NodeId(added)).ShouldBeNull();

        // Now each of the two is needed: for writes, and for the next election.
        cluster.Kill(first);
        cluster.Await(cluster.Put(added, Key, "newer")).Type.ShouldBe(FrameType.WriteReply, cluster.Told);
        cluster.Crash(added);
        cluster.Restart(added);
        cluster.World.RunFor(5 * Second);
        cluster.Await(cluster.Put(added, Key, "newest")).Type.ShouldBe(FrameType.WriteReply, cluster.Told);
    }

    /// <summary>It has to look at a record on its disk, which does not answer.</summary>
    private static void StallApply(SimCluster cluster, PartitionId partition, int node)
    {
        var revision = cluster.Await(cluster.Put(1, Key, "old")).Written.Revision;
        cluster.World.RunFor(Second);
        foreach (var running in cluster.Running) running.Storage.RequestFlush();
        cluster.World.RunUntil(() => cluster.Running.All(n => n.StoreOf(partition) is not { } store || store.Durable == store.Applied), 5 * Second)
            .ShouldBeTrue();
        cluster.SchedulerOf(node).IsHeld = lane => lane.StartsWith("cold-reads", StringComparison.Ordinal);
        cluster.Await(cluster.Put(1, Key, "new", condition: WriteCondition.IfRevision(revision))).Type.ShouldBe(FrameType.WriteReply);
    }
}
