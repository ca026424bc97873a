using KvStore.Core.Node.Replicas.Replication;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Core.Storage.Wal;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Simulation;
using KvStore.Tests.Storage;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Node;

/// <summary>Large values in a cluster of simulated nodes: who does not ask for them does not notice them.</summary>
internal sealed class LargeValueTests
{
    private const int MiB = 1 << 20;

    private static readonly NodeOptions Options = new() { Shards = 1, WalSegmentBytes = 8 * MiB, WalRetentionBytes = 32 * MiB, MemTableBytes = 4 * MiB };

    [Test]
    public void A_scan_page_reads_no_value_that_it_does_not_return()
    {
        using var cluster = Start(1);
        for (var i = 0; i < 24; i++) cluster.Await(Put(cluster, 1, $"large/{i:D2}", MiB)).Type.ShouldBe(FrameType.WriteReply);
        cluster.World.RunFor(5_000_000_000);
        foreach (var (prefix, records) in ((string, int)[])[("nothing/", 0), ("large/", 24)])
        {
            var before = BytesRead(cluster);
            var page = cluster.Await(Scan(cluster, 1, prefix, keysOnly: true));
            ScanReply.Decode(page.Body).Records.Count.ShouldBe(records);
            (BytesRead(cluster) - before).ShouldBeLessThan(MiB);
        }

        var beforeValues = BytesRead(cluster);
        ScanReply.Decode(cluster.Await(Scan(cluster, 1, "large/", keysOnly: false)).Body).Records.Count.ShouldBeInRange(5, 10);
        (BytesRead(cluster) - beforeValues).ShouldBeGreaterThan(MiB, "else the values were not in tables, and this test shows nothing");
    }

    /// <summary>Each node reads one value, and knows the key of its next. So the page reaches up to the first of these keys.</summary>
    [Test]
    [Slow]
    public void A_page_reaches_as_far_as_the_nodes_know()
    {
        using var cluster = Start(1);
        const int count = 45;
        for (var i = 0; i < count; i++) cluster.Await(Put(cluster, 1, $"large/{i:D2}", MiB * 3 / 2)).Type.ShouldBe(FrameType.WriteReply);
        var sizes = new List<int>();
        for (ReadOnlyMemory<byte> cursor = default; sizes.Count == 0 || !cursor.IsEmpty;)
        {
            var page = ScanReply.Decode(cluster.Await(Scan(cluster, 1, "large/", keysOnly: false, limit: 6, cursor)).Body);
            sizes.Add(page.Records.Count);
            cursor = page.More ? page.Cursor : default;
        }

        sizes.Sum().ShouldBe(count);
        sizes.Average().ShouldBeGreaterThan(1.5);
    }

    [Test]
    public void A_get_of_many_keys_reads_little_more_than_it_returns_while_the_primary_changes()
    {
        using var cluster = Start(1, Options with { BlockCacheBytes = MiB });
        cluster.Await(Put(cluster, 1, "large", 6 * MiB)).Type.ShouldBe(FrameType.WriteReply);
        cluster.World.RunFor(5_000_000_000);
        var primary = cluster.LeaderOf("large");
        cluster.Kill(primary);
        var before = BytesRead(cluster);
        GetKey[] keys = [.. Enumerable.Repeat(new GetKey("large"u8.ToArray()), 100)];
        var results = GetReply.Decode(
            cluster.Await(cluster.Send((primary % 3) + 1, FrameType.Get, body => GetRequest.Encode(body, ReadConsistency.Quorum, keys))).Body);
        results.Count(result => result.Found).ShouldBe(2);
        results.Count(result => result.Error == KvError.TooLarge).ShouldBe(98);
        (BytesRead(cluster) - before).ShouldBeInRange(6 * MiB, 20 * MiB);
    }

    /// <summary>Each node would read one, and only one of them is the first.</summary>
    [Test]
    [Slow]
    public void A_page_of_one_large_value_reads_that_value_alone([Values(1u, 10u)] uint limit)
    {
        using var cluster = Start(1, Options with { BlockCacheBytes = 8 * MiB });
        var keys = Enumerable.Range(0, 12).Select(i => $"large/{i:D2}").ToList();
        foreach (var key in keys) cluster.Await(Put(cluster, 1, key, 6 * MiB)).Type.ShouldBe(FrameType.WriteReply);
        cluster.World.RunFor(5_000_000_000);
        var found = new List<string>();
        ReadOnlyMemory<byte> cursor = default;
        do
        {
            var before = BytesRead(cluster);
            var page = ScanReply.Decode(cluster.Await(Scan(cluster, 1, "large/", keysOnly: false, limit, cursor)).Body);
            found.AddRange(page.Records.Select(record => System.Text.Encoding.UTF8.GetString(record.Key.Span)));
            page.Records.ShouldAllBe(record => record.Value.Length == 6 * MiB);
            (BytesRead(cluster) - before).ShouldBeLessThan((page.Records.Count * 6 * MiB) + MiB);
            cursor = page.More ? page.Cursor : default;
        }
        while (!cursor.IsEmpty);
        found.ShouldBe(keys);
    }

    [Test]
    [Slow]
    public void A_get_of_many_keys_reads_no_value_that_it_has_no_room_for(
        [Values(ReadConsistency.Local, ReadConsistency.Quorum, ReadConsistency.Nearest)] ReadConsistency consistency, [Range(1, 3)] int node)
    {
        using var cluster = Start(4, Options with { BlockCacheBytes = 8 * MiB });
        for (var i = 0; i < 4; i++) cluster.Await(Put(cluster, 1, "large", 6 * MiB)).Type.ShouldBe(FrameType.WriteReply);
        cluster.World.RunFor(5_000_000_000);
        var keys = Enumerable.Repeat(new GetKey(Records.Key("large")), 100).Append(new GetKey(Records.Key("nothing"))).ToArray();
        using var body = new FrameBuffer();
        GetRequest.Encode(body, consistency, keys);
        var before = BytesRead(cluster);
        var answers = GetReply.Decode(cluster.Await(cluster.Send(node, FrameType.Get, body.Written.ToArray())).Body);
        answers.Select(answer => answer.Error).ShouldBe([KvError.None, KvError.None, .. Enumerable.Repeat(KvError.TooLarge, 98), KvError.None]);
        (BytesRead(cluster) - before).ShouldBeInRange(6 * MiB, 13 * MiB);
    }

    [Test]
    [Slow]
    public void Gets_whose_client_takes_no_answers_read_no_values()
    {
        using var cluster = Start(4, Options with { BlockCacheBytes = 8 * MiB });
        for (var i = 0; i < 4; i++) cluster.Await(Put(cluster, 1, "large", 6 * MiB)).Type.ShouldBe(FrameType.WriteReply);
        cluster.World.RunFor(5_000_000_000);
        cluster.Network.BytesPerSecond = (_, _) => 5_000_000;
        var before = BytesRead(cluster);
        var elsewhere = 1 + (cluster.LeaderOf("large") % 3);
        var gets = Enumerable.Range(0, 100).Select(_ => cluster.Get(elsewhere, "large", ReadConsistency.Quorum)).ToList();
        cluster.World.RunFor(1_000_000_000);
        gets.ShouldAllBe(get => !get.IsDone);
        (BytesRead(cluster) - before).ShouldBeInRange(6 * MiB, 70 * MiB);
        cluster.World.RunFor(4_000_000_000);
        gets.Where(get => get.Type == FrameType.Error).Select(get => get.Error!.Code).Distinct().ShouldBe([KvError.Overloaded]);
        gets.Count(get => get.Type == FrameType.GetReply).ShouldBeInRange(1, 4);
    }

    /// <summary>Links of 20 MB/s: a value of 16 MiB takes nearly a second to each follower. Others pass it, and it is sent once.</summary>
    [Test]
    public void A_value_of_16_MiB_holds_up_neither_heartbeats_nor_other_writes()
    {
        using var cluster = Start(2, Options with { WalSegmentBytes = 64 * MiB, WalRetentionBytes = 256 * MiB, MemTableBytes = 64 * MiB });
        cluster.Network.BytesPerSecond = (_, _) => 20_000_000;
        var sent = 0L;
        cluster.Network.Sent = (_, _, body) => sent += body.Length;
        var (large, small) = ("large", Enumerable.Range(0, 100).Select(i => $"k{i}")
            .First(key => cluster.LeaderOf(key) == cluster.LeaderOf("large") && cluster.PartitionOf(key) != cluster.PartitionOf("large")));
        var elsewhere = 1 + (cluster.LeaderOf(large) % 3);
        var put = Put(cluster, elsewhere, large, 16 * MiB, timeoutMs: 60_000);
        var slowestNs = 0L;
        for (var i = 0; !put.IsDone; i++)
        {
            var startedNs = cluster.World.NowNs;
            cluster.Await(cluster.Put(elsewhere, small, $"{i}")).Type.ShouldBe(FrameType.WriteReply);
            slowestNs = Math.Max(slowestNs, cluster.World.NowNs - startedNs);
        }

        put.Type.ShouldBe(FrameType.WriteReply, put.ToString());
        slowestNs.ShouldBeLessThan(300_000_000);
        sent.ShouldBeLessThan(3 * 17L * MiB, "once to the primary, once to each follower");
        cluster.Timeline.ShouldNotContain(line => line.Contains("is down", StringComparison.Ordinal));
    }

    /// <summary>The log writes its own heads around the array that a value came in, while the value is sent on, applied and read.</summary>
    [Test]
    [Slow]
    public void Large_values_are_the_same_on_every_node_and_in_every_log()
    {
        using var cluster = Start(6, Options with { MemTableBytes = 64 * MiB });
        var sizes = Enumerable.Range(0, 8).Select(i => 2 * MiB + (i * 1021)).ToList();
        var puts = sizes.Select(bytes => Put(cluster, 1, $"large/{bytes}", bytes, timeoutMs: 60_000)).ToList();
        foreach (var put in puts) cluster.Await(put).Type.ShouldBe(FrameType.WriteReply, put.ToString());
        CheckAll();
        foreach (var node in (int[])[1, 2, 3]) cluster.Crash(node);
        foreach (var node in (int[])[1, 2, 3]) cluster.Restart(node);
        cluster.World.RunUntil(cluster.EveryPartitionIsLed, 10_000_000_000).ShouldBeTrue();
        CheckAll();

        void CheckAll()
        {
            cluster.World.RunFor(1_000_000_000);
            foreach (var bytes in sizes)
            {
                for (var node = 1; node <= 3; node++)
                {
                    var found = GetReply.DecodeSingle(cluster.Await(cluster.Get(node, $"large/{bytes}", ReadConsistency.Nearest)).Body);
                    found.Value.Span.SequenceEqual(Records.Value(new Prng((ulong)bytes), bytes)).ShouldBeTrue($"{bytes} bytes on node {node}");
                }
            }
        }
    }

    [Test]
    public void An_entry_that_comes_alone_stands_where_the_log_wants_it()
    {
        var frame = new ByteBuffer();
        RaftBatch.Begin(frame, new PartitionId(1), new RaftMessage { Type = RaftMessageType.Append, EntryCount = 1 });
        RaftBatch.AddEntryHead(frame, new Term(1), 100);
        frame.Length.ShouldBe(WalWriteBuffer.LargeDataAt);
    }

    [Test]
    public void Small_writes_to_its_partition_are_taken_while_a_value_of_16_MiB_is_in_flight()
    {
        using var cluster = Start(5, Options with { WalSegmentBytes = 64 * MiB, WalRetentionBytes = 256 * MiB, MemTableBytes = 64 * MiB });
        cluster.Network.BytesPerSecond = (_, _) => 20_000_000;
        var primary = cluster.LeaderOf("large");
        var large = Put(cluster, primary, "large", 16 * MiB, timeoutMs: 60_000);
        cluster.World.RunFor(50_000_000);
        var small = Enumerable.Range(0, 10).Select(i => cluster.Put(primary, $"{{large}}{i}", "v")).ToList();
        cluster.World.RunFor(50_000_000);
        large.IsDone.ShouldBeFalse();
        small.ShouldAllBe(put => !put.IsDone);
        foreach (var put in small) cluster.Await(put).Type.ShouldBe(FrameType.WriteReply, put.ToString());
        large.Type.ShouldBe(FrameType.WriteReply, large.ToString());
    }

    [Test]
    public void A_link_that_breaks_between_the_pieces_loses_nothing([Range(1, 5)] int seed)
    {
        using var cluster = Start((ulong)seed, Options with { MaxAppendBytes = 16 << 10 });
        cluster.Network.BytesPerSecond = (_, _) => 5_000_000;
        var primary = cluster.LeaderOf("large");
        var put = Put(cluster, primary, "large", 2 * MiB, timeoutMs: 60_000);
        var others = Enumerable.Range(1, 3).Where(node => node != primary).ToArray();
        for (var i = 0; i < 4; i++)
        {
            cluster.World.RunFor(60_000_000 * seed);
            put.IsDone.ShouldBeFalse();
            foreach (var other in others) cluster.Network.Cut(new NodeId((ushort)primary), new NodeId((ushort)other));
            cluster.World.RunFor(20_000_000);
            cluster.Network.Heal();
        }

        cluster.Await(put, 60_000).Type.ShouldBe(FrameType.WriteReply, put.ToString());
        cluster.Network.BytesPerSecond = (_, _) => 0;
        foreach (var node in others) cluster.Await(cluster.Get(node, "large")).Value!.Length.ShouldBeGreaterThan(0);
    }

    /// <summary>The links carry 20 MB/s, and at most 64 MiB may wait for one. The other values are read only as that memory is freed.</summary>
    [Test]
    [Slow]
    public void Answers_for_which_a_link_has_no_room_wait_for_it()
    {
        using var cluster = Start(3, Options with { WalSegmentBytes = 64 * MiB, WalRetentionBytes = 256 * MiB, MemTableBytes = 64 * MiB });
        cluster.Await(Put(cluster, 1, "large", 15 * MiB, timeoutMs: 60_000), 60_000).Type.ShouldBe(FrameType.WriteReply);
        cluster.Network.BytesPerSecond = (_, _) => 20_000_000;
        var elsewhere = 1 + (cluster.LeaderOf("large") % 3);
        var gets = Enumerable.Range(0, 12)
            .Select(_ => cluster.Send(elsewhere, FrameType.Get, body => GetRequest.Encode(body, ReadConsistency.Quorum, Records.Key("large")), 60_000))
            .ToList();
        foreach (var get in gets) cluster.Await(get).Type.ShouldBe(FrameType.GetReply, get.ToString());
        cluster.Running.Sum(node => node.Counters.OverloadRejections).ShouldBe(0);
    }

    /// <summary>Links of 20 MB/s, and 40 MB of answers for one client.</summary>
    [Test]
    public void Small_requests_overtake_many_answers_of_middle_size()
    {
        using var cluster = Start(7);
        cluster.Await(Put(cluster, 1, "middle", 400_000)).Type.ShouldBe(FrameType.WriteReply);
        var primary = cluster.LeaderOf("middle");
        var elsewhere = 1 + (primary % 3);
        cluster.Network.BytesPerSecond = (_, _) => 20_000_000;
        var gets = Enumerable.Range(0, 100).Select(_ => cluster.Get(elsewhere, "middle", ReadConsistency.Local)).ToList();
        var slowestNs = 0L;
        while (gets.Exists(get => !get.IsDone))
        {
            var startedNs = cluster.World.NowNs;
            cluster.Await(cluster.Get(elsewhere, "{middle}small")).Type.ShouldBe(FrameType.GetReply);
            cluster.Await(cluster.Put(elsewhere, "{middle}small", "v")).Type.ShouldBe(FrameType.WriteReply);
            slowestNs = Math.Max(slowestNs, cluster.World.NowNs - startedNs);
        }

        gets.ShouldAllBe(get => get.Type == FrameType.GetReply);
        slowestNs.ShouldBeLessThan(300_000_000);
    }

    /// <summary>Copying it takes longer than a thousand small requests.</summary>
    [Test]
    public void A_large_value_is_never_read_on_a_thread_that_serves_the_network(
        [Range(1, 3)] int node, [Values(ReadConsistency.Local, ReadConsistency.Quorum)] ReadConsistency consistency)
    {
        using var cluster = Start(8);
        cluster.Await(Put(cluster, 1, "large", MiB)).Type.ShouldBe(FrameType.WriteReply);
        cluster.Await(cluster.Put(1, "{large}small", "v")).Type.ShouldBe(FrameType.WriteReply);
        for (var i = 1; i <= 3; i++) cluster.SchedulerOf(i).IsHeld = lane => lane.StartsWith("client-reads", StringComparison.Ordinal);
        var large = cluster.Get(node, "large", consistency);
        cluster.Await(cluster.Get(node, "{large}small", consistency)).Value.ShouldBe("v");
        cluster.World.RunFor(1_000_000_000);
        large.IsDone.ShouldBeFalse();
        for (var i = 1; i <= 3; i++) cluster.SchedulerOf(i).IsHeld = _ => false;
        GetReply.DecodeSingle(cluster.Await(large).Body).Value.Length.ShouldBe(MiB);
    }

    /// <summary>It is copied when the answers of the nodes are put together.</summary>
    [Test]
    public void A_large_page_is_put_together_elsewhere([Range(1, 3)] int node)
    {
        using var cluster = Start(9);
        for (var i = 0; i < 12; i++) cluster.Await(Put(cluster, 1, $"large/{i:D2}", 100_000)).Type.ShouldBe(FrameType.WriteReply);
        for (var i = 1; i <= 3; i++) cluster.SchedulerOf(i).IsHeld = lane => lane.StartsWith("long-work", StringComparison.Ordinal);
        cluster[node].Coordinator.RoundsResumeNs = long.MaxValue;
        var page = Scan(cluster, node, "large/", keysOnly: false);
        ScanReply.Decode(cluster.Await(Scan(cluster, node, "large/", keysOnly: true)).Body).Records.Count.ShouldBe(12);
        page.IsDone.ShouldBeFalse();
        for (var i = 1; i <= 3; i++) cluster.SchedulerOf(i).IsHeld = _ => false;
        ScanReply.Decode(cluster.Await(page).Body).Records.Count.ShouldBe(10);
    }

    /// <summary>No single answer is large, so the thread that has the last one is any. It may be the one that sends the heartbeats.</summary>
    [Test]
    public void What_several_nodes_have_read_is_put_together_elsewhere()
    {
        using var cluster = Start(10);
        var get = GetOfSeveralNodes(cluster, 50_000);
        cluster.SchedulerOf(1).IsHeld = lane => lane.StartsWith("long-work", StringComparison.Ordinal);
        cluster.World.RunFor(1_000_000_000);
        get.IsDone.ShouldBeFalse();
        cluster.SchedulerOf(1).IsHeld = _ => false;
        GetReply.Decode(cluster.Await(get).Body).ShouldAllBe(answer => answer.Value.Length == 50_000);
    }

    [Test]
    public void Answers_for_which_there_is_no_memory_are_refused_and_the_operator_hears_of_it()
    {
        using var cluster = Start(11);
        var get = GetOfSeveralNodes(cluster, 100);
        get.IsFull = true;
        GetReply.Decode(cluster.Await(get).Body).ShouldAllBe(answer => answer.Error == KvError.Overloaded);
        cluster[1].Counters.OverloadRejections.ShouldBeGreaterThan(0);
    }

    /// <summary>Both would fit into a reply.</summary>
    [Test]
    public void A_value_for_which_there_is_no_memory_now_is_not_called_too_large()
    {
        using var cluster = Start(13);
        foreach (var key in (string[])["{large}1", "{large}2"]) cluster.Await(Put(cluster, 1, key, MiB)).Type.ShouldBe(FrameType.WriteReply);
        using var body = new FrameBuffer();
        GetRequest.Encode(body, ReadConsistency.Local, [new GetKey(Records.Key("{large}1")), new GetKey(Records.Key("{large}2"))]);
        var primary = cluster.LeaderOf("{large}1");
        var get = cluster.Send(primary, FrameType.Get, body.Written.ToArray());
        get.CapacityBytes = 3 * MiB / 2;
        var answers = GetReply.Decode(cluster.Await(get).Body);
        answers.Select(answer => (answer.Error, answer.Retryable)).ShouldBe([(KvError.None, false), (KvError.Overloaded, true)]);
        cluster[primary].Counters.OverloadRejections.ShouldBe(1);
    }

    /// <summary>After a cut, each lane gets a new connection by itself, and one node may know of it later than the other.</summary>
    [Test]
    public void A_value_that_was_sent_on_an_old_connection_is_asked_for_again()
    {
        using var cluster = Start(12);
        cluster.Await(Put(cluster, 1, "middle", 100_000)).Type.ShouldBe(FrameType.WriteReply);
        var primary = cluster.LeaderOf("middle");
        var elsewhere = 1 + (primary % 3);
        cluster.Network.IsLost = (_, _, type) => type == PeerFrame.Fragment;
        var get = cluster.Get(elsewhere, "middle");
        cluster.World.RunFor(100_000_000);
        get.IsDone.ShouldBeFalse();
        cluster.Network.IsLost = (_, _, _) => false;
        cluster[primary].OnPeerLane(new NodeId((ushort)elsewhere), PeerLane.Bulk, up: false);
        cluster[primary].OnPeerLane(new NodeId((ushort)elsewhere), PeerLane.Bulk, up: true);
        cluster[elsewhere].OnPeerLane(new NodeId((ushort)primary), PeerLane.Bulk, up: true);
        cluster.Await(get, withinMs: 1_000).Type.ShouldBe(FrameType.GetReply, get.ToString());
    }

    /// <summary>Asks node 1 for a value of each primary, without a node round.</summary>
    private static SimReply GetOfSeveralNodes(SimCluster cluster, int bytes)
    {
        var keys = Enumerable.Range(0, 100).Select(i => $"k{i}").DistinctBy(cluster.LeaderOf).ToList();
        foreach (var key in keys) cluster.Await(Put(cluster, 1, key, bytes)).Type.ShouldBe(FrameType.WriteReply);
        cluster[1].Coordinator.RoundsResumeNs = long.MaxValue;
        return cluster.Send(
            1, FrameType.Get, body => GetRequest.Encode(body, ReadConsistency.Quorum, keys.Select(key => new GetKey(Records.Key(key))).ToArray()));
    }

    private static SimCluster Start(ulong seed, NodeOptions? options = null) => new SimCluster(seed, 3, 16, options ?? Options).Led();

    private static SimReply Put(SimCluster cluster, int node, string key, int bytes, long timeoutMs = 5_000)
    {
        return cluster.Send(
            node, FrameType.Write,
            body => WriteRequest.Encode(body, WriteMode.Strong, WriteKind.Put, Records.Key(key), Records.Value(new Prng((ulong)bytes), bytes)),
            timeoutMs);
    }

    private static SimReply Scan(SimCluster cluster, int node, string prefix, bool keysOnly, uint limit = 10, ReadOnlyMemory<byte> cursor = default)
    {
        var request = new ScanRequest
        {
            Consistency = ReadConsistency.Quorum,
            Prefix = Records.Key(prefix),
            LimitRecords = keysOnly ? 100 : limit,
            LimitBytes = 16 * MiB,
            KeysOnly = keysOnly,
            Cursor = cursor,
        };
        return cluster.Send(node, FrameType.Scan, request.Encode);
    }

    private static long BytesRead(SimCluster cluster) => Enumerable.Range(1, 3).Sum(node => cluster.DiskOf(node).BytesRead);
}
