using System.Text;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.ReadsAndWrites;

/// <summary>A node that reaches no peer keeps accepting fast writes, and shows them. When it reconnects, all replicas get them.</summary>
[TestFixture]
internal sealed class DetachedWritesTests
{
    private const long Second = 1_000_000_000;
    private const int InputOutputError = 5;
    private const string Key = "key";

    [Test]
    public void They_reach_all_replicas_when_the_link_is_restored([Range(1, 3)] int node, [Values] bool losesPower)
    {
        using var cluster = Started((ulong)node);
        cluster.Await(cluster.Put(1, Key, "before")).Type.ShouldBe(FrameType.WriteReply);
        cluster.World.RunFor(Second / 10);
        Isolate(cluster, node);
        for (var i = 0; i < 3; i++) PutDetached(cluster, node, Key, $"alone{i}");
        PutDetached(cluster, node, "other", "alone");
        cluster[node].Counters.DetachedWrites.ShouldBe(2, "a later write takes the place of an earlier one of its key");
        if (losesPower)
        {
            cluster.Crash(node);
            cluster.Restart(node);
            cluster.World.RunFor(3 * Second);
        }

        foreach (var (key, value) in (ReadOnlySpan<(string, string)>)[(Key, "alone2"), ("other", "alone")])
        {
            var read = cluster.Await(cluster.Get(node, key, ReadConsistency.Local));
            read.Value.ShouldBe(value, string.Join('\n', cluster.Timeline));
            GetReply.DecodeSingle(read.Body).Detached.ShouldBeTrue();
        }

        cluster.Await(cluster.Get(node % 3 + 1, Key)).Value.ShouldBe("before");
        cluster.Network.Heal();
        AwaitMerged(cluster);
        for (var reader = 1; reader <= 3; reader++) cluster.Await(cluster.Get(reader, Key)).Value.ShouldBe("alone2");
        cluster.Await(cluster.Get(1, "other")).Value.ShouldBe("alone");
        cluster.Running.Sum(each => each.Counters.Superseded).ShouldBe(0);
    }

    /// <summary>Two nodes are cut off together, and only one of them has a replica of the key.</summary>
    [Test]
    public void A_node_without_a_replica_forwards_a_write_to_one_that_it_reaches([Range(1, 3)] int seed)
    {
        using var cluster = new SimCluster((ulong)seed, nodes: 4).Led(3 * Second);
        var holders = cluster.WantedOf(cluster.PartitionOf(Key));
        var asked = cluster.Running.Select(node => node.Self).Single(node => !holders.Contains(node));
        foreach (var one in (NodeId[])[asked, holders[2]])
            foreach (var other in holders[..2]) cluster.Network.Cut(one, other);
        var reply = cluster.Await(cluster.Put(asked.Value, Key, "alone", WriteMode.Fast, timeoutMs: 10_000));
        reply.Type.ShouldBe(FrameType.WriteReply, $"{reply}\n{string.Join('\n', cluster.Timeline)}");
        reply.Written.Detached.ShouldBeTrue();
        reply.Written.AckedBy.ToArray().ShouldBe([holders[2].Value]);
        cluster.Await(cluster.Get(holders[0].Value, Key)).Value.ShouldBeNull();
        cluster.Network.Heal();
        AwaitMerged(cluster);
        cluster.Await(cluster.Get(holders[0].Value, Key)).Value.ShouldBe("alone");
    }

    /// <summary>All three reach a fourth one. But no leader can be elected through it.</summary>
    [Test]
    public void Replicas_that_do_not_reach_each_other_accept_detached_writes([Range(1, 3)] int seed)
    {
        using var cluster = new SimCluster((ulong)seed, nodes: 4).Led(3 * Second);
        var holders = cluster.WantedOf(cluster.PartitionOf(Key));
        foreach (var one in holders)
            foreach (var other in holders)
                if (one != other) cluster.Network.Cut(one, other);
        cluster.World.RunFor(3 * Second);
        foreach (var holder in holders)
        {
            var reply = cluster.Await(cluster.Put(holder.Value, $"{{{Key}}}{holder}", "alone", WriteMode.Fast));
            reply.Type.ShouldBe(FrameType.WriteReply, $"{reply}\n{string.Join('\n', cluster.Timeline)}");
            reply.Written.Detached.ShouldBeTrue();
        }

        cluster.Network.Heal();
        AwaitMerged(cluster);
        foreach (var holder in holders) cluster.Await(cluster.Get(holders[0].Value, $"{{{Key}}}{holder}")).Value.ShouldBe("alone");
    }

    /// <summary>For a while it may only seem so. Then a write waits for the next primary.</summary>
    [Test]
    public void A_node_takes_none_before_it_has_been_alone_for_three_seconds()
    {
        using var cluster = Started(1);
        foreach (var other in (int[])[2, 3]) cluster.Network.Cut(new NodeId(1), new NodeId((ushort)other));
        cluster.World.RunFor(1_500_000_000);
        var write = cluster.Put(1, Key, "value", WriteMode.Fast, timeoutMs: 10_000);
        cluster.World.RunFor(Second);
        write.IsDone.ShouldBeFalse(write.ToString());
        cluster.Network.Heal();
        cluster.Await(write).Written.Detached.ShouldBeFalse();
    }

    [Test]
    public void An_error_names_the_disk_that_hangs_and_no_primary()
    {
        using var cluster = Started(1);
        Isolate(cluster, 1);
        cluster.SchedulerOf(1).IsHeld = lane => lane == "wal";
        cluster.Await(cluster.Put(1, Key, "value", WriteMode.Fast)).Error.ShouldNotBeNull().Message.ShouldBe("the disk of sim1 did not sync the write in time");
    }

    [Test]
    public void A_majority_continues_and_keeps_what_it_wrote()
    {
        using var cluster = Started(1);
        cluster.Await(cluster.Put(1, Key, "before")).Type.ShouldBe(FrameType.WriteReply);
        Isolate(cluster, 3);
        cluster.Await(cluster.Put(1, Key, "majority")).Type.ShouldBe(FrameType.WriteReply);
        PutDetached(cluster, 3, Key, "alone, and later");
        cluster.Network.Heal();
        AwaitMerged(cluster);
        cluster.Await(cluster.Get(3, Key)).Value.ShouldBe("majority");
        cluster.Running.Sum(each => each.Counters.Superseded).ShouldBe(1);
    }

    /// <summary>
    /// The primary logs both writes just after the split, and its log counts in the end. It has shown the fast one, and never the strong one.
    /// </summary>
    [TestCase(WriteMode.Strong, WriteMode.Fast, "alone")]
    [TestCase(WriteMode.Fast, WriteMode.Strong, "second")]
    public void The_last_write_in_its_own_log_decides_whether_a_node_knew_the_record(WriteMode first, WriteMode second, string stays)
    {
        using var cluster = Started(1);
        var primary = cluster.LeaderOf(Key);
        for (var node = 1; node <= 3; node++) Isolate(cluster, node, runFor: 0);
        cluster.Put(primary, Key, "first", first, timeoutMs: 20_000);
        cluster.Put(primary, Key, "second", second, timeoutMs: 20_000);
        cluster.World.RunFor(5 * Second);
        PutDetached(cluster, primary, Key, "alone");
        cluster.Network.Heal();
        AwaitMerged(cluster);
        cluster.Await(cluster.Get(primary, Key)).Value.ShouldBe(stays, cluster.Told);
    }

    [Test]
    public void Of_two_nodes_that_were_alone_the_later_write_wins([Values] bool lowerIsLater)
    {
        using var cluster = Started(1);
        for (var node = 1; node <= 3; node++) Isolate(cluster, node, runFor: 0);
        cluster.World.RunFor(5 * Second);
        var (first, second) = lowerIsLater ? (2, 1) : (1, 2);
        PutDetached(cluster, first, Key, "earlier");
        cluster.World.RunFor(Second);
        PutDetached(cluster, second, Key, "later");
        cluster.Network.Heal();
        AwaitMerged(cluster);
        for (var reader = 1; reader <= 3; reader++) cluster.Await(cluster.Get(reader, Key)).Value.ShouldBe("later");
    }

    [Test]
    public void A_client_finds_its_write_wherever_it_asks()
    {
        using var cluster = Started(2);
        Isolate(cluster, 2);
        var revision = PutDetached(cluster, 2, Key, "alone");
        cluster.Await(AtLeast(cluster, 2, revision)).Value.ShouldBe("alone");
        var elsewhere = AtLeast(cluster, 1, revision);
        cluster.World.RunFor(Second);
        elsewhere.IsDone.ShouldBeFalse(elsewhere.ToString());
        cluster.Network.Heal();
        cluster.Await(elsewhere).Value.ShouldBe("alone", string.Join('\n', cluster.Timeline));
        cluster.Await(AtLeast(cluster, 2, revision)).Value.ShouldBe("alone");
    }

    [Test]
    public void A_write_that_waits_long_does_not_hold_the_log_behind_it()
    {
        using var cluster = Started(1);
        Isolate(cluster, 3);
        PutDetached(cluster, 3, Key, "alone");
        Overwrite(cluster, 3, "other").ShouldBeLessThan(2 * SimCluster.SmallOptions.WalRetentionBytes);
        cluster.Await(cluster.Get(3, Key, ReadConsistency.Local)).Value.ShouldBe("alone");
        cluster.Network.Heal();
        AwaitMerged(cluster);
        cluster.Await(cluster.Get(1, Key)).Value.ShouldBe("alone");
    }

    [Test]
    public void Of_a_batch_the_keys_that_were_not_written_since_stay_visible()
    {
        using var cluster = Started(1);
        Isolate(cluster, 3);
        var revision = PutBatch(cluster, 3, Key, $"{{{Key}}}b");
        var value = new string('x', 300_000);
        for (var i = 0; i < 20; i++) PutDetached(cluster, 3, $"{{{Key}}}b", value);
        cluster.World.RunFor(3 * Second);
        cluster.Await(cluster.Get(3, Key, ReadConsistency.Local)).Value.ShouldBe("of a batch");
        cluster.Await(AtLeast(cluster, 3, revision)).Value.ShouldBe("of a batch");
    }

    /// <summary>The rule says that a node knows its own writes. So a client that writes there must have been able to see them.</summary>
    [Test]
    public void After_a_restart_a_write_waits_until_earlier_ones_are_visible()
    {
        using var cluster = Started(1);
        Isolate(cluster, 3);
        PutBatch(cluster, 3, Key, $"{{{Key}}}b");
        cluster.Crash(3);
        cluster.Restart(3);
        cluster.SchedulerOf(3).IsHeld = name => name.StartsWith("log-reads", StringComparison.Ordinal);
        cluster.World.RunFor(5 * Second);
        var write = cluster.Put(3, $"{{{Key}}}b", "later", WriteMode.Fast, timeoutMs: 10_000);
        cluster.World.RunFor(Second);
        write.IsDone.ShouldBeFalse(write.ToString());
        cluster.SchedulerOf(3).IsHeld = _ => false;
        cluster.Await(write).Written.Detached.ShouldBeTrue();
        cluster.Await(cluster.Get(3, $"{{{Key}}}b", ReadConsistency.Local)).Value.ShouldBe("later");
        cluster.Await(cluster.Get(3, Key, ReadConsistency.Local)).Value.ShouldBe("of a batch");
    }

    /// <summary>Only this disk had it. All others are merged, and the log does not keep everything behind it.</summary>
    [Test]
    public void A_write_that_the_disk_has_lost_holds_up_nothing([Values] bool isUnreadable)
    {
        const string Value = "written to a sector that fails";
        using var cluster = Started(1);
        Isolate(cluster, 3);
        PutDetached(cluster, 3, Key, Value);
        PutDetached(cluster, 3, $"{{{Key}}}next", "kept");
        cluster.World.RunFor(Second);
        CorruptWal(cluster.DiskOf(3), Value, isUnreadable);
        Overwrite(cluster, 3, "other").ShouldBeLessThan(2 * SimCluster.SmallOptions.WalRetentionBytes);
        cluster.Network.Heal();
        AwaitMerged(cluster);
        cluster.Await(cluster.Get(1, $"{{{Key}}}next")).Value.ShouldBe("kept");
        cluster.Await(cluster.Get(1, Key)).Value.ShouldBeNull();
        cluster.Timeline.Count(line => line.Contains("a fast write that only this node had is lost", StringComparison.Ordinal)).ShouldBe(1);
    }

    [Test]
    public void Errors_of_the_disk_that_pass_cost_no_write()
    {
        using var cluster = Started(2);
        Isolate(cluster, 3);
        PutDetached(cluster, 3, Key, "kept");
        cluster.DiskOf(3).Fault = (call, _, path) => call == DiskCall.Read && path.EndsWith(".wal", StringComparison.Ordinal) ? InputOutputError : 0;
        cluster.Network.Heal();
        cluster.World.RunFor(8 * Second);
        cluster[3].Counters.DetachedWrites.ShouldBe(1);
        cluster.DiskOf(3).Fault = null;
        AwaitMerged(cluster);
        cluster.Await(cluster.Get(1, Key)).Value.ShouldBe("kept");
    }

    /// <summary>Corrupts the WAL at the position of a value.</summary>
    private static void CorruptWal(SimDisk disk, string value, bool isUnreadable)
    {
        var found = 0;
        foreach (var path in disk.List("/data/wal").Select(name => $"/data/wal/{name}"))
        {
            var at = disk.Content(path).AsSpan().IndexOf(Encoding.UTF8.GetBytes(value));
            if (at < 0) continue;
            found++;
            if (isUnreadable) disk.LoseSector(path, at);
            else disk.FlipBit(path, at, 1);
        }

        found.ShouldBe(1);
    }

    /// <summary>Writes a key again and again, for so long that the WAL is recycled several times. Returns by how much the files have grown.</summary>
    private static long Overwrite(SimCluster cluster, int node, string key)
    {
        var used = cluster.DiskOf(node).UsedBytes;
        var value = new string('x', 64 << 10);
        for (var i = 0; i < 400; i++)
        {
            PutDetached(cluster, node, key, value);
            cluster.World.RunFor(Second / 20);
        }

        return cluster.DiskOf(node).UsedBytes - used;
    }

    private static SimCluster Started(ulong seed) => new SimCluster(seed).Led(3 * Second);

    private static void Isolate(SimCluster cluster, int node, long runFor = 5 * Second)
    {
        for (var other = 1; other <= 3; other++)
            if (other != node) cluster.Network.Cut(new NodeId((ushort)node), new NodeId((ushort)other));
        cluster.World.RunFor(runFor);
    }

    private static WireRevision PutDetached(SimCluster cluster, int node, string key, string value)
    {
        var reply = cluster.Await(cluster.Put(node, key, value, WriteMode.Fast));
        reply.Type.ShouldBe(FrameType.WriteReply, reply.ToString());
        var written = reply.Written;
        (written.Detached, written.Achieved, written.Primary, written.Revision.VersionText).ShouldBe((true, WriteMode.Fast, (ushort)0, "0.0"));
        written.AckedBy.ToArray().ShouldBe([(ushort)node]);
        return written.Revision;
    }

    private static WireRevision PutBatch(SimCluster cluster, int node, params string[] keys)
    {
        var reply =
            cluster.Await(
            cluster.Send(node, FrameType.Write, body => WriteRequest.Encode(body, WriteMode.Fast,
            [.. keys.Select(key => new WriteOperation(WriteKind.Put, Encoding.UTF8.GetBytes(key), "of a batch"u8.ToArray()))])));
        reply.Type.ShouldBe(FrameType.WriteReply, reply.ToString());
        return WriteReply.DecodeAtomic(reply.Body).Revision;
    }

    private static SimReply AtLeast(SimCluster cluster, int node, WireRevision revision)
    {
        return cluster.Send(node, FrameType.Get, body => GetRequest.Encode(body, ReadConsistency.Nearest, Encoding.UTF8.GetBytes(Key), revision), 30_000);
    }

    private static void AwaitMerged(SimCluster cluster)
    {
        cluster.World.RunFor(3 * Second);
        cluster.World.RunUntil(() => cluster.Running.All(node => node.Counters.DetachedWrites == 0), 20 * Second)
            .ShouldBeTrue(string.Join('\n', cluster.Timeline));
    }
}
