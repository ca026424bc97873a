using System.Text;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.Disks;

/// <summary>The disk of a primary hangs, and everything else of the node continues: it learns who leads instead, and can decide nothing any more.</summary>
internal sealed class HungDiskTests
{
    private const long Second = 1_000_000_000;
    private const string Key = "key";

    [Test]
    public void Requests_in_flight_end_soon_after_another_node_leads([Range(1, 4)] int seed)
    {
        using var cluster = new SimCluster((ulong)seed).Led();
        var before = cluster.Await(cluster.Put(1, Key, "before")).Written.Revision;
        var primary = cluster.LeaderOf(Key);
        var other = primary == 1 ? 2 : 1;
        cluster.SchedulerOf(primary).IsHeld = lane => lane is "wal" or "wal-supply" or "flush";
        int[] asked = [primary, other];
        List<SimReply> writes = [.. asked.SelectMany(node => (SimReply[])[
            cluster.Put(node, Key, "in flight", timeoutMs: 30_000), cluster.Put(node, Key, "fast", WriteMode.Fast, timeoutMs: 30_000)])];
        List<SimReply> reads =
            [.. asked.SelectMany(
            node => (SimReply[])[cluster.Get(node, Key), cluster.Send(node, FrameType.Get,
            body => GetRequest.Encode(body, ReadConsistency.Nearest, Encoding.UTF8.GetBytes(Key), before with { Index = before.Index + 1 }), 30_000)])];

        cluster.World.RunUntil(() => cluster[other].LeaderOf(cluster.PartitionOf(Key)).Value is var leader && leader != 0 && leader != primary, 5 * Second)
            .ShouldBeTrue();
        cluster.World.RunUntil(() => writes.Concat(reads).All(reply => reply.IsDone), 3 * Second / 2).ShouldBeTrue(string.Join('\n', writes.Concat(reads)));
        writes.Select(write => write.Error?.Outcome ?? write.Written.Outcome).ShouldBe([Outcome.Applied, Outcome.Unknown, Outcome.Applied, Outcome.Unknown]);
        foreach (var read in reads) read.Value.ShouldNotBeNull("a read is asked again");

        cluster.Timeline.Where(line => line.Contains("WARN slow fdatasync", StringComparison.Ordinal)).ShouldHaveSingleItem().ShouldContain($" n{primary} ");

        // The node itself passes on what it is asked for now.
        cluster.Await(cluster.Put(primary, Key, "after")).Type.ShouldBe(FrameType.WriteReply);
        cluster.Await(cluster.Get(primary, Key)).Value.ShouldBe("after");
    }

    /// <summary>As long as entries come, the followers do not campaign. And neither of them is healthy enough to be asked first.</summary>
    [Test]
    public void Busy_partitions_go_to_drained_nodes([Range(1, 3)] int seed)
    {
        using var cluster = new SimCluster((ulong)seed).Led(12 * Second);
        foreach (var node in (int[])[2, 3]) cluster.Await(cluster.Send(node, FrameType.Drain, new DrainRequest(false).Encode));
        cluster.World.RunUntil(() => cluster[1].PrimaryCount == 16, 5 * Second).ShouldBeTrue(cluster.Told);
        var probe = new SimProbe(cluster);
        cluster.SchedulerOf(1).IsHeld = lane => lane is "wal" or "wal-supply" or "flush";
        cluster.World.RunFor(10 * Second);
        probe.LongestGapMs.ShouldBeLessThan(2_500, cluster.Told);
    }

    /// <summary>The WAL still syncs, because it needs no new file.</summary>
    [Test]
    public void Primaries_leave_a_node_whose_table_writes_hang([Values("flush", "compaction")] string hungLane)
    {
        using var cluster = new SimCluster(1, 3, 16, SimCluster.SmallOptions with { MemTableBytes = 128 << 10 }).Led();
        var primary = cluster.LeaderOf(Key);
        var value = new string('v', 64 << 10);
        cluster.SchedulerOf(primary).IsHeld = lane => lane.StartsWith(hungLane, StringComparison.Ordinal);
        for (var i = 0; i < 1_000 && !cluster[primary].Storage.IsFull; i++) cluster.Await(cluster.Put(primary, Key, value));

        cluster.World.RunUntil(() => cluster[primary].PrimaryCount == 0, 7 * Second).ShouldBeTrue(cluster.Told);
        cluster.Await(cluster.Put(primary, Key, "after")).Type.ShouldBe(FrameType.WriteReply);
        cluster.Timeline.ShouldContain(line => line.Contains("WARN write stall", StringComparison.Ordinal));
        cluster.World.RunUntil(() => cluster[primary].PrimaryCount > 0, 30 * Second).ShouldBeFalse(cluster.Told);

        cluster.SchedulerOf(primary).IsHeld = _ => false;
        cluster.World.RunUntil(() => cluster[primary].PrimaryCount > 0, 40 * Second).ShouldBeTrue(cluster.Told);
    }

    /// <summary>All disks hang, so a majority lives, and elects no leader.</summary>
    [Test]
    public void The_keys_of_a_local_get_wait_for_a_primary_only_once()
    {
        using var cluster = new SimCluster(1).Led(3 * Second);
        var primary = cluster.LeaderOf(Key);
        for (var node = 1; node <= 3; node++) cluster.SchedulerOf(node).IsHeld = lane => lane == "wal";
        cluster.Kill(primary);
        cluster.World.RunFor(2 * Second);
        GetKey[] keys = [.. Enumerable.Range(0, 20).Select(i => new GetKey(Encoding.UTF8.GetBytes($"{{{Key}}}{i}")))];
        var results =
            GetReply.Decode(cluster.Await(cluster.Send((primary % 3) + 1, FrameType.Get, body => GetRequest.Encode(body, ReadConsistency.Local, keys))).Body);
        results.ShouldAllBe(result => result.Error == KvError.None && result.Achieved == ReadConsistency.Nearest);
    }

    /// <summary>The others continue without it, and send it everything that they commit.</summary>
    [Test]
    public void A_follower_takes_only_so_much_into_memory_and_catches_up_later()
    {
        const int limit = 2 << 20;
        using var cluster = new SimCluster(1, 3, 16, SimCluster.SmallOptions with { MaxNodeUncommittedBytes = limit }).Led();
        cluster.SchedulerOf(3).IsHeld = lane => lane is "wal" or "wal-supply" or "flush";
        cluster.World.RunFor(5 * Second);
        var value = new string('v', 100_000);
        for (var i = 0; i < 100; i++) cluster.Await(cluster.Put(1, $"{i}", value)).Type.ShouldBe(FrameType.WriteReply);
        cluster[3].Wal.PendingBytes.ShouldBeInRange(limit, 2 * limit);
        cluster.SchedulerOf(3).IsHeld = _ => false;
        cluster.World.RunUntil(() => Enumerable.Range(0, 16).All(p => AppliedOn(3, p) == AppliedOn(1, p)), 20 * Second).ShouldBeTrue();

        ulong AppliedOn(int node, int partition) => cluster[node].StoreOf(new PartitionId((ushort)partition))!.Applied.Index.Value;
    }

    /// <summary>Otherwise a connection would soon have so many requests in flight that the node takes no more from it, whatever they need.</summary>
    [Test]
    public void Reads_that_wait_for_the_disk_end_at_their_deadline()
    {
        using var cluster = new SimCluster(1, blockCacheBytes: 0).Led();
        cluster.Await(cluster.Put(1, Key, "value")).Type.ShouldBe(FrameType.WriteReply);
        var primary = cluster.LeaderOf(Key);
        cluster[primary].Storage.FlushAll();
        cluster.SchedulerOf(primary).IsHeld = lane =>
            lane.StartsWith("client-reads", StringComparison.Ordinal) || lane.StartsWith("scans", StringComparison.Ordinal)
            || lane.StartsWith("exports", StringComparison.Ordinal);
        using var several = new FrameBuffer();
        GetRequest.Encode(several, ReadConsistency.Local, [new GetKey(Encoding.UTF8.GetBytes(Key)), new GetKey("other"u8.ToArray())]);
        var partition = cluster.PartitionOf(Key).Value;
        SimReply[] reads =
        [
            cluster.Get(primary, Key), cluster.Send(primary, FrameType.Get, several.Written.ToArray()),
            cluster.Send(primary, FrameType.Scan, new ScanRequest { Consistency = ReadConsistency.Local }.Encode),
            cluster.Send(primary, FrameType.Explain, new ExplainRequest(Encoding.UTF8.GetBytes(Key)).Encode),
            cluster.Send(primary, FrameType.Conflicts, new ConflictId(partition, 0, 0).Encode),
            cluster.Send(primary, FrameType.Export, new ExportRequest(partition).Encode),
        ];
        cluster.World.RunFor(4 * Second);
        reads.ShouldAllBe(read => !read.IsDone);
        cluster.World.RunFor(3 * Second / 2);
        reads.ShouldAllBe(read => read.IsDone);
        reads[0].Error!.Code.ShouldBe(KvError.DeadlineExceeded);
    }

    /// <summary>Otherwise systemd would kill the node again and again, and the disk would still hang.</summary>
    [Test]
    public void The_node_counts_as_alive_until_its_event_loops_stop()
    {
        using var cluster = new SimCluster(1);
        cluster.World.RunUntil(cluster.EveryPartitionIsLed, 5 * Second).ShouldBeTrue();
        cluster.SchedulerOf(1).IsHeld = lane => lane is "wal" or "wal-supply" or "flush";
        cluster.Put(1, Key, "in flight");
        cluster.World.RunUntil(() => cluster[1].PendingSyncNs > 60 * Second, 90 * Second).ShouldBeTrue();
        cluster[1].IsLive(10 * Second).ShouldBeTrue();
        cluster.SchedulerOf(1).Pause();
        cluster.World.RunUntil(() => !cluster[1].IsLive(10 * Second), 12 * Second).ShouldBeTrue();
    }
}
