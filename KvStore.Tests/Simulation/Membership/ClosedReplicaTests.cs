using System.Text;
using KvStore.Core.Raft;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.Membership;

/// <summary>A replica is closed in the middle of its work, and the node continues without it.</summary>
internal sealed class ClosedReplicaTests
{
    private const long Second = 1_000_000_000;
    private const string Key = "key";

    [Test]
    public void Removes_its_share_from_the_gauges_of_its_node([Range(1, 3)] int seed)
    {
        using var cluster = new SimCluster((ulong)seed, blockCacheBytes: 0).Led();
        var revision = cluster.Await(cluster.Put(1, Key, "old")).Written.Revision;
        var (partition, primary) = (cluster.PartitionOf(Key), cluster.LeaderOf(Key));
        foreach (var node in cluster.Running) node.Storage.RequestFlush();
        cluster.World.RunUntil(() => cluster.Running.All(n => n.StoreOf(partition)! is { } s && s.Durable == s.Applied), 5 * Second).ShouldBeTrue();

        // An entry is stalled, because only the disk can tell whether its condition holds; those after it are at risk, because no other node receives them.
        var context = cluster[primary].Replicas.First().Context;
        cluster.SchedulerOf(primary).IsHeld = lane => lane.StartsWith("cold-reads", StringComparison.Ordinal);
        var standing = cluster.Put(primary, Key, "new", condition: WriteCondition.IfRevision(revision));
        cluster.World.RunFor(Second / 10);
        cluster.Network.IsLost = (from, _, _) => from.Value == primary;
        cluster.Await(cluster.Put(primary, Key, "fast", WriteMode.Fast)).Type.ShouldBe(FrameType.WriteReply);
        var undecided = cluster.Put(primary, Key, "strong");
        cluster.World.RunFor(Second / 10);
        context.Counters.AtRiskWrites.ShouldBe(1);
        context.Counters.AtRiskBytes.ShouldBeGreaterThan(0);
        context.StalledBytes.ShouldBeGreaterThan(0);
        context.UncommittedBytes.ShouldBeGreaterThan(0);

        cluster[primary].CloseReplica(partition);
        cluster.World.RunFor(Second / 10);
        (context.Counters.AtRiskWrites, context.Counters.AtRiskBytes, context.StalledBytes, context.UncommittedBytes).ShouldBe((0, 0, 0, 0));
        foreach (var write in (SimReply[])[standing, undecided]) write.Error.ShouldNotBeNull(write.ToString()).Outcome.ShouldBe(Outcome.Unknown);
    }

    /// <summary>Whether a fast delete deletes something may be known to the disk alone. The replica is gone when the disk has answered.</summary>
    [Test]
    public void A_delete_that_waits_for_the_disk_is_retried_on_another_replica()
    {
        using var cluster = new SimCluster(1, blockCacheBytes: 0).Led();
        cluster.Await(cluster.Put(1, Key, "value")).Type.ShouldBe(FrameType.WriteReply);
        var (partition, primary) = (cluster.PartitionOf(Key), cluster.LeaderOf(Key));
        cluster[primary].Storage.RequestFlush();
        cluster.World.RunUntil(() => cluster[primary].StoreOf(partition)! is { } store && store.Durable == store.Applied, 5 * Second).ShouldBeTrue();
        cluster.SchedulerOf(primary).IsHeld = lane => lane.StartsWith("cold-reads", StringComparison.Ordinal);
        var delete = cluster.Delete(primary, Key, WriteMode.Fast);
        cluster.World.RunFor(Second / 10);
        delete.IsDone.ShouldBeFalse();

        cluster[primary].CloseReplica(partition);
        cluster.World.RunFor(Second / 10);
        cluster.SchedulerOf(primary).IsHeld = _ => false;
        cluster.Await(delete).Type.ShouldBe(FrameType.WriteReply, delete.ToString());
    }

    [Test]
    public void A_get_that_waits_for_the_disk_is_retried_on_another_replica()
    {
        using var cluster = new SimCluster(1, blockCacheBytes: 0).Led();
        cluster.Await(cluster.Put(1, Key, "value")).Type.ShouldBe(FrameType.WriteReply);
        var (partition, primary) = (cluster.PartitionOf(Key), cluster.LeaderOf(Key));
        cluster[primary].Storage.RequestFlush();
        cluster.World.RunUntil(() => cluster[primary].StoreOf(partition)! is { } store && store.Durable == store.Applied, 5 * Second).ShouldBeTrue();
        cluster.SchedulerOf(primary).IsHeld = lane => lane.StartsWith("client-reads", StringComparison.Ordinal);
        var get = cluster.Get(primary, Key);
        cluster.World.RunFor(Second / 10);
        get.IsDone.ShouldBeFalse();

        cluster[primary].CloseReplica(partition);
        cluster.World.RunFor(Second / 10);
        cluster.SchedulerOf(primary).IsHeld = _ => false;
        cluster.Await(get).Value.ShouldBe("value", get.ToString());
    }

    [Test]
    public void A_queued_get_of_several_keys_is_retried_on_another_replica()
    {
        using var cluster = new SimCluster(1).Led();
        string[] keys = [Key, "other"];

        // A smaller get is not queued.
        string[] values = [.. keys.Select(key => key.PadRight(70_000))];
        foreach (var (key, value) in keys.Zip(values))
            cluster.Await(cluster.Put(1, key, value)).Type.ShouldBe(FrameType.WriteReply);
        cluster.World.RunFor(Second);
        var node = cluster.LeaderOf(Key);
        cluster.SchedulerOf(node).IsHeld = lane => lane.StartsWith("client-reads", StringComparison.Ordinal);
        var get = cluster.Send(node, FrameType.Get,
            body => GetRequest.Encode(body, ReadConsistency.Nearest, [.. keys.Select(key => new GetKey(Encoding.UTF8.GetBytes(key)))]));
        cluster.World.RunFor(Second / 10);
        get.IsDone.ShouldBeFalse();

        cluster[node].CloseReplica(cluster.PartitionOf(Key));
        cluster.World.RunFor(Second / 10);
        cluster.SchedulerOf(node).IsHeld = _ => false;
        cluster.Await(get).Type.ShouldBe(FrameType.GetReply, get.ToString());
        GetReply.Decode(get.Body).Select(result => Encoding.UTF8.GetString(result.Value.Span)).ShouldBe(values);
    }

    [Test]
    public void A_node_that_closes_a_replica_stops_claiming_its_leadership()
    {
        using var cluster = new SimCluster(1).Led();
        var (partition, primary) = (cluster.PartitionOf(Key), cluster.LeaderOf(Key));
        cluster[primary].CloseReplica(partition);
        cluster.World.RunUntil(() => cluster.Running.Any(node => node.StatusOf(partition)?.Read().Role == RaftRole.Leader), 3 * Second).ShouldBeTrue();
        cluster.Await(cluster.Put(primary, Key, "value")).Type.ShouldBe(FrameType.WriteReply);
    }
}
