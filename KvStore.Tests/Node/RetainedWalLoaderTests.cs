using KvStore.Core.Node.Replicas.Log;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using KvStore.Core.Storage;
using KvStore.Core.Storage.Wal;
using KvStore.Protocol.Wire;
using KvStore.Tests.Simulation;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Node;

/// <summary>A start reads little of a long WAL, and the node still serves lagging followers from all of it.</summary>
internal sealed class RetainedWalLoaderTests
{
    private const long Second = 1_000_000_000;
    private const int SegmentBytes = 256 << 10;
    private const string Key = "history";

    private static readonly NodeOptions Options = SimCluster.SmallOptions with
    {
        WalSegmentBytes = SegmentBytes,
        WalRetentionBytes = 64 << 20,
        MemTableBytes = 128 << 10,
        Storage = new StorageOptions { LoggedBytesPerFlush = 2 * SegmentBytes },
    };

    [Test]
    public void A_follower_catches_up_from_segments_that_the_leaders_start_has_skipped()
    {
        using var cluster = new SimCluster(1, 3, 16, Options).Led(2 * Second);
        cluster.Crash(3);
        Put(cluster, 150, valueBytes: 30_000);
        RestartTwo(cluster);
        cluster[1].WalReport.BytesRead.ShouldBeLessThan(cluster[1].Wal.SizeBytes / 3);
        CatchUp(cluster);
        cluster[3].Counters.SnapshotsInstalled.ShouldBe(0, cluster.Told);
    }

    [Test]
    public void A_follower_gets_a_snapshot_if_a_skipped_segment_is_corrupt()
    {
        using var cluster = new SimCluster(2, 3, 16, Options).Led(2 * Second);
        cluster.Crash(3);
        Put(cluster, 150, valueBytes: 30_000);
        Corrupt(cluster, 1);
        Corrupt(cluster, 2);
        RestartTwo(cluster);
        CatchUp(cluster);
        cluster[3].Counters.SnapshotsInstalled.ShouldBeGreaterThan(0, cluster.Told);
    }

    [Test]
    public void A_node_finds_a_corrupt_skipped_segment_although_no_follower_needs_it()
    {
        using var cluster = new SimCluster(3, 3, 16, Options).Led(2 * Second);
        Put(cluster, 150, valueBytes: 30_000);
        var path = Corrupt(cluster, 1);
        RestartTwo(cluster);
        cluster.World.RunUntil(() => !cluster.DiskOf(1).FileExists(path), RetainedWalLoader.DelayNs + (5 * Second)).ShouldBeTrue(cluster.Told);
        cluster.Timeline.ShouldContain(line => line.Contains(path, StringComparison.Ordinal));
        Put(cluster, 1, valueBytes: 1);
    }

    /// <summary>Each takes a page of the WAL, and hardly any of the memtable.</summary>
    [Test]
    public void Lone_small_writes_do_not_make_a_start_long()
    {
        using var cluster = new SimCluster(4, 3, 16, Options).Led(2 * Second);
        Put(cluster, 700, valueBytes: 1);
        RestartTwo(cluster);
        cluster[1].Wal.SizeBytes.ShouldBeGreaterThan(10L * SegmentBytes);
        cluster[1].WalReport.SegmentsRead.ShouldBeLessThanOrEqualTo(4);
    }

    private static void Put(SimCluster cluster, int count, int valueBytes)
    {
        var value = new string('x', valueBytes);
        for (var i = 0; i < count; i++) cluster.Await(cluster.Put(1, $"{{{Key}}}{i % 100}", value)).Type.ShouldBe(FrameType.WriteReply, cluster.Told);
    }

    private static string Corrupt(SimCluster cluster, int node)
    {
        var path = $"{SimCluster.Directory}/wal/{WalFormat.SegmentName(5)}";
        cluster.DiskOf(node).FlipBit(path, (2 * WalFormat.PageBytes) + 20, 1);
        return path;
    }

    private static void RestartTwo(SimCluster cluster)
    {
        cluster.Kill(1);
        cluster.Kill(2);
        cluster.Restart(1);
        cluster.Restart(2);
    }

    private static void CatchUp(SimCluster cluster)
    {
        cluster.Restart(3);
        Put(cluster, 1, valueBytes: 1);
        var written = Applied(cluster, cluster.LeaderOf(Key));
        cluster.World.RunUntil(() => Applied(cluster, 3) >= written, 20 * Second).ShouldBeTrue(cluster.Told);
    }

    private static LogIndex Applied(SimCluster cluster, int node) => cluster[node].StatusOf(cluster.PartitionOf(Key))!.Read().Applied;
}
