using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Storage;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.Disks;

/// <summary>What is deleted or has expired leaves all disks, and never comes back.</summary>
[TestFixture]
internal sealed class GcHorizonTests
{
    private const long Second = 1_000_000_000;
    private const int Keys = 300;
    private const int TombstoneMs = 30_000;

    private static NodeOptions SmallOptions => SimCluster.SmallOptions with { GcHorizonIntervalMs = 2_000, TombstoneMs = TombstoneMs, ScrubIntervalMs = 5_000 };

    [Test]
    [Slow]
    public void Deletions_and_expired_records_give_their_space_back([Values(1, 2)] int seed, [Values] bool expires)
    {
        using var cluster = Started((ulong)seed);
        Fill(cluster, expires ? 5_000u : 0);
        for (var node = 1; node <= 3; node++) Flushed(cluster, node).ShouldBeGreaterThan(Keys * 200);
        if (!expires) DeleteAll(cluster);
        AwaitSpace(cluster, 1, 2, 3);
        cluster.Await(cluster.Get(1, "key7")).Value.ShouldBeNull();
        cluster.World.RunFor(20 * Second);
        cluster.Running.Sum(node => node.Counters.DifferentReplicas).ShouldBe(0);
        cluster.Running.Sum(node => node.Counters.PartitionsCompared).ShouldBeGreaterThan(16);
    }

    [Test]
    public void A_node_that_was_away_for_long_brings_nothing_back([Values(1, 2, 3)] int seed)
    {
        using var cluster = Started((ulong)seed);
        Fill(cluster);
        Isolate(cluster, 3);
        PutDetached(cluster, "key7", "again");
        PutDetached(cluster, "new", "alone");
        DeleteAll(cluster);
        cluster.World.RunFor(TombstoneMs * 1_000_000L / 2);
        Deletions(cluster, 1).ShouldBe(Keys, "it may be back soon");
        var blockedReasons = BlockedReasons(cluster).Distinct().ToList();
        blockedReasons.Select(gcHorizon => (gcHorizon.Obstacle, gcHorizon.Node)).Distinct().ShouldBe([(FloorObstacle.Away, (ushort)3)]);
        blockedReasons.ShouldAllBe(gcHorizon => gcHorizon.AwayMs + gcHorizon.LeftMs == TombstoneMs || gcHorizon.AwayMs + gcHorizon.LeftMs == TombstoneMs - 1);
        AwaitSpace(cluster, 1, 2);
        BlockedReasons(cluster).ShouldBeEmpty();

        cluster.Network.Heal();
        cluster.World.RunUntil(() => cluster.Running.All(node => node.Counters.DetachedWrites == 0), 20 * Second).ShouldBeTrue(Told(cluster));
        AwaitSpace(cluster, 3);
        for (var node = 1; node <= 3; node++)
        {
            cluster.Await(cluster.Get(node, "key7")).Value.ShouldBeNull();
            cluster.Await(cluster.Get(node, "new")).Value.ShouldBeNull("it may have been deleted long ago");
            cluster[node].Storage.Partitions.Sum(store => store.Dump().Length).ShouldBe(0);
        }

        cluster.Running.Sum(node => node.Counters.Superseded).ShouldBe(2);
        cluster.Running.Sum(node => node.Counters.DifferentReplicas).ShouldBe(0);
    }

    /// <summary>A key that no other node has written has no record which could say that its write is right.</summary>
    [Test]
    public void A_GC_horizon_does_not_pass_what_an_unmerged_write_had_seen([Values(1, 2, 3)] int seed)
    {
        using var cluster = Started((ulong)seed);
        Fill(cluster);
        Isolate(cluster, 3);
        PutDetached(cluster, "new", "alone");
        cluster.Network.IsLost = (_, _, type) => type is PeerFrame.Merge or PeerFrame.Fragment;
        cluster.Network.Heal();
        DeleteAll(cluster);
        cluster.World.RunFor(20 * Second);
        cluster[3].Counters.DetachedWrites.ShouldBe(1);
        BlockedReasons(cluster).Select(gcHorizon => (gcHorizon.Obstacle, gcHorizon.Node)).Distinct().ShouldBe([(FloorObstacle.Unmerged, (ushort)3)]);

        cluster.Network.IsLost = (_, _, _) => false;
        cluster.World.RunUntil(() => cluster.Running.All(node => node.Counters.DetachedWrites == 0), 20 * Second).ShouldBeTrue(Told(cluster));
        cluster.Await(cluster.Get(1, "new")).Value.ShouldBe("alone", Told(cluster));
        cluster.Running.Sum(node => node.Counters.Superseded).ShouldBe(0);
        cluster.World.RunFor(10 * Second);
        cluster[1].StoreOf(cluster.PartitionOf("new"))!.GcHorizon.Value.ShouldBeGreaterThan(1UL, "nothing holds it any more");
    }

    /// <summary>
    /// It may even lose its membership. Its writes still count as long as it was not away for too long,
    /// even if no peer has ever received its heartbeats.
    /// </summary>
    [Test]
    public void A_GC_horizon_waits_for_a_node_whose_replicas_have_moved_to_others(
        [Values] bool isRemoved, [Values] bool haveRestarted)
    {
        var options = SmallOptions with { DeadNodeTimeoutMs = isRemoved ? 0 : 5_000, TombstoneMs = 600_000 };
        using var cluster = Started(isRemoved ? 3u : 4, 4, options);
        Fill(cluster);
        var key = KeyOn(cluster, 4);
        Isolate(cluster, 4);
        cluster.Await(cluster.Put(4, key, "alone", WriteMode.Fast)).Written.Detached.ShouldBeTrue();
        if (isRemoved)
        {
            cluster.World.RunFor(5 * Second);
            cluster.Await(cluster.SendChange(1, new ChangeRequest.Retire("sim4"))).Error.ShouldBeNull();
        }

        cluster.World.RunUntil(() => Enumerable.Range(1, 3).All(node => cluster[node].Topology.Operations is [{ IsOpen: false }]), 120 * Second)
            .ShouldBeTrue(Told(cluster));
        if (haveRestarted) RestartAllBut(cluster, 4);
        if (isRemoved)
        {
            BlockedReasons(cluster).Select(gcHorizon => (gcHorizon.Obstacle, gcHorizon.Node)).Distinct()
                .ShouldBe([(FloorObstacle.Removed, (ushort)4)], "it is named before anything is deleted");
        }

        DeleteAll(cluster);
        cluster.World.RunFor(20 * Second);
        Deletions(cluster, 1).ShouldBePositive();

        cluster.Network.Heal();
        cluster.World.RunUntil(() => isRemoved ? cluster.HandedOver.Contains(4) : cluster[4].Counters.DetachedWrites == 0, 20 * Second)
            .ShouldBeTrue(Told(cluster));
        cluster.Await(cluster.Get(1, key)).Value.ShouldBe("alone", Told(cluster));
        cluster.Running.Sum(node => node.Counters.Superseded).ShouldBe(0);
        cluster.World.RunUntil(() => Enumerable.Range(1, 3).All(node => Deletions(cluster, node) == 0), 60 * Second)
            .ShouldBeTrue("nothing waits for it any more");
    }

    /// <summary>It has no replica any more that could tell of them, and the others have restarted since it had one.</summary>
    [Test]
    public void A_GC_horizon_waits_for_the_writes_of_a_replica_that_is_gone([Values(1, 2)] int seed)
    {
        using var cluster = Started((ulong)seed, 4, SmallOptions with { TombstoneMs = 600_000 });
        Fill(cluster);
        var key = KeyOn(cluster, 4);
        var partition = cluster.PartitionOf(key);
        Isolate(cluster, 4);
        cluster.Await(cluster.Put(4, key, "alone", WriteMode.Fast)).Written.Detached.ShouldBeTrue();
        cluster.Want(partition, 1, 2, 3);
        cluster.World.RunUntil(() => cluster.Running.Count(node => node.StatusOf(partition)?.Configuration is { IsJoint: false, Learners.IsEmpty: true } group
            && group.ReplicaOn(new NodeId(4)) is null) == 3, 60 * Second).ShouldBeTrue(Told(cluster));
        cluster.Network.IsLost = (from, _, type) => from.Value == 4 && type is PeerFrame.Merge or PeerFrame.Fragment;
        cluster.Network.Heal();
        cluster.World.RunUntil(() => cluster[4].StatusOf(partition) is null, 60 * Second).ShouldBeTrue(Told(cluster));
        RestartAllBut(cluster, 4);
        DeleteAll(cluster);
        cluster.World.RunFor(20 * Second);
        cluster[4].Counters.DetachedWrites.ShouldBe(1);

        cluster.Network.IsLost = (_, _, _) => false;
        cluster.World.RunUntil(() => cluster.Running.All(node => node.Counters.DetachedWrites == 0), 20 * Second).ShouldBeTrue(Told(cluster));
        cluster.Await(cluster.Get(1, key)).Value.ShouldBe("alone", Told(cluster));
        cluster.Running.Sum(node => node.Counters.Superseded).ShouldBe(0);
    }

    /// <summary>Half a minute stands for the seven days that the others wait, so the node is away for more than a month.</summary>
    [Test]
    [Slow]
    public void A_hundred_thousand_keys_are_deleted_while_a_node_is_away_for_a_month()
    {
        const int keys = 100_000;
        using var cluster = Started(1);
        Write(cluster, keys, WriteKind.Put);
        var full = Flushed(cluster, 1);
        full.ShouldBeGreaterThan(keys * 40);
        cluster.Kill(3);
        cluster.World.RunFor(3 * Second);
        Write(cluster, keys, WriteKind.Delete);
        cluster.World.RunFor(TombstoneMs * 1_000_000L / 2);
        Deletions(cluster, 1).ShouldBe(keys, "the node may still return in time");
        cluster.World.RunFor(5L * TombstoneMs * 1_000_000);
        AwaitSpace(cluster, 1, 2);

        cluster.Restart(3);
        AwaitSpace(cluster, 3);
        for (var node = 1; node <= 3; node++) cluster[node].Storage.Partitions.Sum(store => store.Dump().Length).ShouldBe(0, $"node {node}");
        cluster.World.RunFor(20 * Second);
        cluster.Running.Sum(node => node.Counters.DifferentReplicas).ShouldBe(0);
    }

    [Test]
    public void A_node_that_does_not_write_its_tables_is_named()
    {
        using var cluster = Started(1);
        Fill(cluster);
        cluster.World.RunFor(10 * Second);
        cluster.SchedulerOf(2).IsHeld = lane => lane == "flush";
        DeleteAll(cluster);
        cluster.World.RunFor(4 * Second);
        BlockedReasons(cluster).ShouldBeEmpty("that is usual");
        cluster.World.RunFor(10 * Second);
        BlockedReasons(cluster).Select(gcHorizon => (gcHorizon.Obstacle, gcHorizon.Node)).Distinct().ShouldBe([(FloorObstacle.Behind, (ushort)2)]);
        cluster.SchedulerOf(2).IsHeld = _ => false;
        AwaitSpace(cluster, 1, 2, 3);
        BlockedReasons(cluster).ShouldBeEmpty();
    }

    private static SimCluster Started(ulong seed) => Started(seed, 3, SmallOptions);

    private static SimCluster Started(ulong seed, int nodes, NodeOptions options) => new SimCluster(seed, nodes, 16, options).Led(3 * Second);

    private static void Fill(SimCluster cluster, ulong ttlMs = 0)
    {
        var value = new byte[300];
        for (var i = 0; i < Keys; i++)
        {
            new Prng((ulong)i).Fill(value);
            cluster.Await(cluster.Send(1, FrameType.Write,
                body => WriteRequest.Encode(body, WriteMode.Strong, WriteKind.Put, Records.Key($"key{i}"), value, ttlMs))).Type.ShouldBe(FrameType.WriteReply);
        }
    }

    private static void DeleteAll(SimCluster cluster)
    {
        for (var i = 0; i < Keys; i++) cluster.Await(cluster.Delete(1, $"key{i}")).Type.ShouldBe(FrameType.WriteReply);
    }

    /// <summary>In batches, of which each partition gets its part.</summary>
    private static void Write(SimCluster cluster, int keys, WriteKind kind)
    {
        foreach (var chunk in Enumerable.Range(0, keys).Chunk(1_000))
        {
            using var body = new FrameBuffer();
            WriteOperation[] operations =
                [.. chunk.Select(
                i => new WriteOperation(kind, Records.Key($"key{i}"), kind == WriteKind.Put ? Records.Value(new Prng((ulong)i), 40) : default))];
            WriteRequest.Encode(body, WriteMode.Strong, operations, perPartition: true);
            cluster.Await(cluster.Send(1, FrameType.Write, body.Written.ToArray(), timeoutMs: 60_000), withinMs: 60_000).Type.ShouldBe(FrameType.WriteReply);
        }
    }

    private static void Isolate(SimCluster cluster, int node)
    {
        for (var other = 1; other <= 3; other++)
            if (other != node) cluster.Network.Cut(new NodeId((ushort)node), new NodeId((ushort)other));
        cluster.World.RunFor(5 * Second);
    }

    private static string KeyOn(SimCluster cluster, int node) =>
        Enumerable.Range(0, 100).Select(i => $"new{i}").First(name => cluster[node].StatusOf(cluster.PartitionOf(name)) is not null);

    private static void RestartAllBut(SimCluster cluster, int node)
    {
        var others = cluster.Running.Select(other => (int)other.Self.Value).Where(other => other != node).ToList();
        foreach (var other in others) cluster.Crash(other);
        foreach (var other in others) cluster.Restart(other);
        cluster.World.RunUntil(() => others.All(other => cluster[other].HasCaughtUp), 60 * Second).ShouldBeTrue(Told(cluster));
    }

    private static void PutDetached(SimCluster cluster, string key, string value) =>
        cluster.Await(cluster.Put(3, key, value, WriteMode.Fast)).Written.Detached.ShouldBeTrue();

    /// <summary>What is left is what the nodes keep for themselves.</summary>
    private static void AwaitSpace(SimCluster cluster, params int[] nodes) =>
        cluster.World.RunUntil(() => nodes.All(node => StoredBytes(cluster, node) < 3_000 && Deletions(cluster, node) == 0), 400 * Second)
            .ShouldBeTrue(string.Join(", ", nodes.Select(node => StoredBytes(cluster, node))) + Told(cluster));

    private static IEnumerable<HeldFloor> BlockedReasons(SimCluster cluster) => cluster.Running.Where(node => node.Self.Value != 3 || node.ReachesMajority)
        .SelectMany(node => node.Coordinator.GcHorizons.Explain()).Where(gcHorizon => gcHorizon.Obstacle != FloorObstacle.None);

    private static long Flushed(SimCluster cluster, int node)
    {
        cluster[node].Storage.RequestFlush();
        cluster.World.RunFor(Second / 2);
        return StoredBytes(cluster, node);
    }

    private static long StoredBytes(SimCluster cluster, int node) => cluster[node].Storage.ReadStatistics().Levels.Sum(level => level.Bytes);

    private static int Deletions(SimCluster cluster, int node)
    {
        var count = 0;
        foreach (var store in cluster[node].Storage.Partitions)
        {
            using var view = store.Pin();
            for (var all = view.Scan([], [], includeOverlay: false); all.MoveNext();) count += all.Info.IsTombstone ? 1 : 0;
        }

        return count;
    }

    private static string Told(SimCluster cluster) => "\n" + cluster.Told;
}
