using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.Disks;

/// <summary>Raft snapshots arrive a few at a time and within the rate limit, and the reason that one is blocked is reported.</summary>
internal sealed class RaftSnapshotTests
{
    private const long Second = 1_000_000_000;
    private const int ValueBytes = 60_000;

    [Test]
    [Slow]
    public void A_node_receives_two_snapshots_at_a_time_and_no_faster_than_the_move_rate()
    {
        using var cluster = Started(moveRate: 1 << 20, out var bytes);
        var began = cluster.World.NowNs;
        MoveEverythingToFourth(cluster);
        var reasons = new HashSet<MoveObstacle>();
        cluster.World.RunUntil(
            () =>
            {
                foreach (var move in cluster.Running.SelectMany(node => node.Report().Moves)) reasons.Add(move.Obstacle);
                return cluster.IsSettled();
            },
            120 * Second).ShouldBeTrue(cluster.Told);
        reasons.ShouldContain(MoveObstacle.OthersFirst);
        cluster.Timeline.Count(line => line.Contains("sending sim4 a snapshot", StringComparison.Ordinal))
            .ShouldBe((int)cluster[4].Counters.SnapshotsInstalled, "nothing is opened for a snapshot that waits");
        ((cluster.World.NowNs - began) / (double)Second).ShouldBeInRange(bytes / (double)(1 << 20) * 0.8, (bytes / (double)(1 << 20) * 1.5) + 10);
    }

    /// <summary>One node is far behind, and then another one fails. Each partition has a majority again only after its snapshot.</summary>
    [Test]
    [Slow]
    public void The_partition_whose_writes_wait_gets_its_snapshot_first([Range(1, 3)] int seed)
    {
        using var cluster = new SimCluster((ulong)seed, nodes: 3, partitions: 64, SimCluster.SmallOptions with { MoveRate = 1 << 20 }).Led();
        cluster.Kill(3);
        cluster.World.RunFor(3 * Second);
        Fill(cluster, 400);
        cluster.World.RunFor(3 * Second);
        var key = Enumerable.Range(0, 400).Select(i => $"key{i}").MaxBy(name => cluster.PartitionOf(name).Value)!;
        cluster.Kill(2);
        cluster.Restart(3);
        cluster.Await(cluster.Put(1, key, "waits", timeoutMs: 60_000)).Type.ShouldBe(FrameType.WriteReply);
        cluster[3].Counters.SnapshotsInstalled.ShouldBeInRange(1, 16);
    }

    [Test]
    [Slow]
    public void A_node_without_disk_space_gets_no_snapshot_and_the_report_says_so()
    {
        using var cluster = Started(moveRate: 64 << 20, out _);
        var disk = cluster.DiskOf(4);

        // A running compaction would free space.
        cluster.World.RunFor(5 * Second);
        disk.CapacityBytes = disk.UsedBytes + (257L << 20);
        cluster.World.RunFor(2 * Second);
        MoveEverythingToFourth(cluster);
        cluster.World.RunUntil(() => cluster.Running.Any(node => node.Report().Moves.Any(move => move is { Obstacle: MoveObstacle.NodeIsFull, WaitsFor: 4 })),
            10 * Second)
            .ShouldBeTrue(cluster.Told);
        disk.CapacityBytes = long.MaxValue;
        cluster.World.RunUntil(cluster.IsSettled, 120 * Second).ShouldBeTrue(cluster.Told);
    }

    [Test]
    [Slow]
    public void Snapshots_that_do_not_fit_on_the_disk_together_come_one_after_the_other()
    {
        const int Records = 600;
        using var cluster = Started(moveRate: 64 << 20, out _, records: Records);
        cluster.World.RunFor(5 * Second);
        cluster.Network.BytesPerSecond = (_, to) => to.Value == 4 ? 1 << 19 : 0;
        var disk = cluster.DiskOf(4);
        const long Reserve = 256 << 20;

        // The room is one and a half partitions. The first round lets the node trim its WAL to the small disk.
        for (var round = 0; round < 2; round++)
        {
            disk.CapacityBytes = disk.UsedBytes + Reserve + (Records * ValueBytes / 16 * 15L / 10);
            cluster.World.RunFor(2 * Second);
        }

        MoveEverythingToFourth(cluster);
        var minFree = long.MaxValue;
        for (var until = cluster.World.NowNs + (60 * Second); cluster.World.NowNs < until; cluster.World.RunFor(Second / 20))
        {
            minFree = Math.Min(minFree, disk.CapacityBytes - disk.UsedBytes);

            // Space that the node frees meanwhile must not make room for a second snapshot.
            disk.CapacityBytes = disk.UsedBytes + minFree;
        }

        cluster[4].Counters.SnapshotsInstalled.ShouldBe(1, cluster.Told);
        minFree.ShouldBeGreaterThan(Reserve);
    }

    /// <summary>The new primary needs a snapshot for the new replica, too, until the one that is in flight has arrived.</summary>
    [Test]
    [Slow]
    public void A_new_primary_does_not_repeat_a_snapshot_that_is_in_flight([Range(1, 3)] int seed)
    {
        using var cluster = Started(moveRate: 1 << 20, out _, seed: seed);
        var keys = Enumerable.Range(0, 300).Select(i => $"key{i}").GroupBy(cluster.PartitionOf)
            .First(keys => !cluster.WantedOf(keys.Key).Contains(new NodeId(4))).ToList();
        var (partition, leader) = (cluster.PartitionOf(keys[0]), cluster.LeaderOf(keys[0]));
        var others = cluster.WantedOf(partition).Select(node => (int)node.Value).Where(node => node != leader).ToList();
        var sent = 0L;
        cluster.Network.Sent = (_, type, bytes) => sent += (byte)type == 0x45 ? bytes.Length : 0;
        cluster.Want(partition, leader, others[0], 4);
        cluster.World.RunUntil(() => sent > 2 * ValueBytes, 10 * Second).ShouldBeTrue(cluster.Told);
        for (var i = 0; !cluster.IsSettled(partition); i++)
        {
            if (cluster.LeaderOf(keys[0]) == leader) cluster[leader].HandOver();
            cluster.Await(cluster.Put(others[0], keys[0], $"{i}")).Type.ShouldBe(FrameType.WriteReply, cluster.Told);
            cluster.World.RunFor(Second / 100);
            i.ShouldBeLessThan(3_000, cluster.Told);
        }

        cluster.LeaderOf(keys[0]).ShouldNotBe(leader);
        sent.ShouldBeLessThan((keys.Count + 2) * ValueBytes, cluster.Told);
    }

    /// <summary>
    /// The rate limit of snapshots makes both sides wait after each part. With a whole value in one part, each would take the other for dead.
    /// </summary>
    [Test]
    [Slow]
    public void Large_values_arrive_however_slow_snapshots_are()
    {
        var options = new NodeOptions { Shards = 1, WalSegmentBytes = 16 << 20, WalRetentionBytes = 32 << 20, MemTableBytes = 4 << 20, MoveRate = 1 << 20 };
        using var cluster = new SimCluster(1, nodes: 4, partitions: 16, options).Led();
        var partition = cluster.PartitionOf("{large}");
        var incompressible = new Random(1).GetHexString(12 << 20);
        for (var i = 0; i < 6; i++) cluster.Await(cluster.Put(1, $"{{large}}{i % 2}", incompressible)).Type.ShouldBe(FrameType.WriteReply);
        var three = cluster.WantedOf(partition).Select(node => (int)node.Value).ToList();
        cluster.Want(partition, three[0], three[1], 10 - three.Sum());
        cluster.World.RunUntil(() => cluster.IsSettled(partition), 100 * Second).ShouldBeTrue(cluster.Told);
        cluster[10 - three.Sum()].Counters.SnapshotsInstalled.ShouldBe(1);
    }

    /// <summary>A plan divides the size of the tables by the rate. Uncompressed, these records would take 25 s.</summary>
    [Test]
    public void The_rate_counts_compressed_bytes()
    {
        using var cluster = Started(moveRate: 64 << 10, out _, records: 0);
        var partition = cluster.PartitionOf("{text}");
        for (var i = 0; i < 160; i++) cluster.Await(cluster.Put(1, $"{{text}}{i}", new string('x', 10_000)));
        var three = cluster.WantedOf(partition).Select(node => (int)node.Value).ToList();
        cluster.Want(partition, three[0], three[1], 10 - three.Sum());
        cluster.World.RunUntil(() => cluster.IsSettled(partition), 5 * Second).ShouldBeTrue(cluster.Told);
        cluster[10 - three.Sum()].Counters.SnapshotsInstalled.ShouldBe(1);
    }

    /// <summary>
    /// Only what a receiver cannot store is tried again after minutes. Here, a replica would be missing for that long, and a good disk would be blamed.
    /// </summary>
    [Test]
    public void Snapshots_that_break_in_transit_are_repeated_at_once()
    {
        using var cluster = Started(moveRate: 64 << 20, out _);
        var parts = 0;
        cluster.Network.IsLost = (_, _, type) => type == PeerFrame.SnapshotPart && ++parts < 100 && parts % 3 == 0;
        MoveEverythingToFourth(cluster);
        cluster.World.RunUntil(cluster.IsSettled, 55 * Second).ShouldBeTrue(cluster.Told);
    }

    /// <summary>The file system reports free space, but a quota refuses the tables.</summary>
    [Test]
    [Slow]
    public void Snapshots_that_the_receiver_cannot_store_are_repeated_after_a_pause()
    {
        using var cluster = Started(moveRate: 64 << 20, out _, records: 40);
        cluster.World.RunFor(5 * Second);
        cluster.DiskOf(4).Fault = (call, _, path) => call == DiskCall.Write && path.EndsWith(".sst.tmp", StringComparison.Ordinal) ? 28 : 0;
        MoveEverythingToFourth(cluster);

        cluster.World.RunUntil(IsPaused, 50 * Second).ShouldBeTrue(cluster.Told);
        cluster.World.RunFor(30 * Second);
        var attempts = cluster.Timeline.Count(line => line.Contains("was aborted", StringComparison.Ordinal));
        attempts.ShouldBeInRange(2, 2 * 16);

        cluster.DiskOf(4).Fault = null;
        cluster.World.RunUntil(cluster.IsSettled, 180 * Second).ShouldBeTrue(cluster.Told);
        cluster[4].Counters.SnapshotsInstalled.ShouldBeGreaterThan(0);

        bool IsPaused() => cluster.Running.SelectMany(node => node.Report().Moves).Any(move => move.Obstacle == MoveObstacle.CopyFailed);
    }

    [Test]
    [Slow]
    public void A_node_that_is_down_for_long_gets_its_snapshots_when_it_is_back()
    {
        using var cluster = Started(moveRate: 64 << 20, out _, records: 0);
        cluster.Kill(2);
        cluster.World.RunFor(2 * Second);
        Fill(cluster, 300);
        cluster.World.RunFor(20 * Second);
        cluster.Timeline.ShouldNotContain(line => line.Contains("snapshot", StringComparison.Ordinal), "no leader prepares a snapshot for it");
        cluster.Restart(2);
        cluster.World.RunUntil(() => cluster[2].Counters.SnapshotsInstalled > 0, 10 * Second).ShouldBeTrue(cluster.Told);
    }

    /// <summary>Node 4 takes the place of the last node of each partition that it does not have.</summary>
    private static void MoveEverythingToFourth(SimCluster cluster)
    {
        var wanted = cluster.Topology.Wanted.With((_, three) => three.Contains(new NodeId(4)) ? three : [three[0], three[1], new NodeId(4)]);
        cluster.Spread(cluster.Topology.Next(cluster.Topology.Members, wanted));
    }

    /// <param name="bytes">What node 4 does not have yet.</param>
    private static SimCluster Started(long moveRate, out long bytes, int records = 300, int seed = 1)
    {
        var cluster = new SimCluster((ulong)seed, nodes: 4, partitions: 16, SimCluster.SmallOptions with { MoveRate = moveRate }).Led();
        Fill(cluster, records);
        bytes = Enumerable.Range(0, records).Count(i => !cluster.WantedOf(cluster.PartitionOf($"key{i}")).Contains(new NodeId(4))) * (long)ValueBytes;
        return cluster;
    }

    private static void Fill(SimCluster cluster, int records)
    {
        var random = new Random(1);
        for (var i = 0; i < records; i++) cluster.Await(cluster.Put(1, $"key{i}", Text(random))).Type.ShouldBe(FrameType.WriteReply);
    }

    private static string Text(Random random) => string.Concat(Enumerable.Range(0, ValueBytes).Select(_ => (char)random.Next(' ', '~')));
}
