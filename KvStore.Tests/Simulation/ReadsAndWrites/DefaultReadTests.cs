using KvStore.Core.Node;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.ReadsAndWrites;

/// <summary>Default and local reads: the primary answers through any node. If it fails, another replica answers a local read.</summary>
[TestFixture]
internal sealed class DefaultReadTests
{
    private const long Millisecond = 1_000_000;
    private const string Key = "key";

    [TestCase(3, WriteMode.Strong, ReadConsistency.Local)]
    [TestCase(3, WriteMode.Fast, ReadConsistency.Local)]
    [TestCase(5, WriteMode.Strong, ReadConsistency.Local)]
    [TestCase(3, WriteMode.Fast, ReadConsistency.Default)]
    [TestCase(5, WriteMode.Strong, ReadConsistency.Default)]
    public void Show_what_was_put_through_any_node(int nodes, WriteMode mode, ReadConsistency consistency)
    {
        using var cluster = new SimCluster(1, nodes).Led();
        for (var i = 0; i < 1_000; i++)
        {
            var key = $"k{i % 50}";
            cluster.Await(cluster.Put(1 + (i % nodes), key, $"{i}", mode)).Type.ShouldBe(FrameType.WriteReply);
            var read = Read(cluster, 1 + (i * 7 / 3 % nodes), key, consistency);
            (read.Value, read.Achieved, read.FromPrimary).ShouldBe(($"{i}", ReadConsistency.Local, true));
        }
    }

    [Test]
    public void Show_what_was_put_while_leadership_is_handed_over([Range(1, 5)] int seed)
    {
        using var cluster = new SimCluster((ulong)seed).Led();
        for (var i = 0; i < 600; i++)
        {
            if (i % 200 == 100) cluster[1 + (i / 200)].HandOver();
            cluster.Await(cluster.Put(1 + (i % 3), $"k{i % 50}", $"{i}")).Type.ShouldBe(FrameType.WriteReply);
            Read(cluster, 1 + (i * 7 / 3 % 3), $"k{i % 50}").Value.ShouldBe($"{i}");
        }
    }

    [Test]
    public void Show_what_was_put_at_a_primary_that_does_not_know_yet_that_its_successor_took_over([Range(1, 3)] int seed)
    {
        using var cluster = Settled(seed);
        var first = cluster.LeaderOf(Key);
        cluster.Network.Delay = (_, to, _) => to.Value == first ? 50 * Millisecond : 0;
        cluster[first].HandOver();
        cluster.World.RunUntil(() => cluster.Running.Any(n => n.Self.Value != first && Role(cluster, n) == RaftRole.Leader), 1_000 * Millisecond)
            .ShouldBeTrue();
        Role(cluster, cluster[first]).ShouldBe(RaftRole.Leader, "it has not learned of its successor");
        var second = cluster.Running.Single(n => n.Self.Value != first && Role(cluster, n) == RaftRole.Leader).Self.Value;
        cluster.Await(cluster.Put(second, Key, "new")).Type.ShouldBe(FrameType.WriteReply);
        Role(cluster, cluster[first]).ShouldBe(RaftRole.Leader, "it has not learned of its successor");
        var read = Read(cluster, first, Key);
        (read.Value, read.Achieved).ShouldBe(("new", ReadConsistency.Local));
    }

    [Test]
    public void Wait_for_a_new_primary_to_know_what_was_acknowledged([Range(1, 5)] int seed)
    {
        using var cluster = Settled(seed);
        var first = cluster.LeaderOf(Key);
        cluster.Await(cluster.Put(first, Key, "new")).Type.ShouldBe(FrameType.WriteReply);
        cluster.Crash(first);
        cluster.World.RunUntil(() => cluster.Running.Any(n => Role(cluster, n) == RaftRole.Leader), 3_000 * Millisecond).ShouldBeTrue();
        foreach (var node in cluster.Running.Select(n => (int)n.Self.Value).ToList())
        {
            var read = Read(cluster, node, Key);
            (read.Value, read.Achieved).ShouldBe(("new", ReadConsistency.Local));
        }
    }

    [TestCase(false)]
    [TestCase(true)]
    public void Are_answered_by_another_replica_soon_after_the_primary_died(bool silently)
    {
        using var cluster = Settled(3);
        var first = cluster.LeaderOf(Key);
        cluster.Await(cluster.Put(first, Key, "value"));
        cluster.World.RunFor(200 * Millisecond);
        if (silently) cluster.Network.IsLost = (from, to, _) => from.Value == first || to.Value == first;
        else cluster.Crash(first);
        var asked = cluster.World.NowNs;
        foreach (var node in Enumerable.Range(1, 3).Where(n => n != first))
        {
            var read = Read(cluster, node, Key);
            (read.Value, read.Achieved, read.ServedBy, read.FromPrimary).ShouldBe(("value", ReadConsistency.Nearest, (ushort)node, false));
        }

        // Each waits for three heartbeats, and is looked at with the next: far less than it takes to be sure that the primary is gone.
        (cluster.World.NowNs - asked).ShouldBeLessThan(900 * Millisecond);
        cluster.World.RunUntil(() => cluster.Running.Any(n => n.Self.Value != first && Role(cluster, n) == RaftRole.Leader), 3_000 * Millisecond)
            .ShouldBeTrue();
        Read(cluster, 1 + (first % 3), Key).Achieved.ShouldBe(ReadConsistency.Local);
    }

    [Test]
    public void Wait_at_a_node_that_has_just_started_until_it_knows_the_others()
    {
        using var cluster = Settled(5);
        var started = 1 + (cluster.LeaderOf(Key) % 3);
        cluster.Crash(started);
        cluster.Await(cluster.Put(cluster.LeaderOf(Key), Key, "value")).Type.ShouldBe(FrameType.WriteReply);
        foreach (var other in Enumerable.Range(1, 3).Where(n => n != started)) cluster.Network.Cut(new NodeId((ushort)started), new NodeId((ushort)other));
        cluster.Restart(started);
        var reply = cluster.Get(started, Key, ReadConsistency.Local);
        cluster.World.RunFor(1_500 * Millisecond);
        cluster.Network.Heal();
        cluster.Await(reply).Value.ShouldBe("value");
    }

    [Test]
    public void Are_answered_at_once_by_the_last_replica()
    {
        using var cluster = Settled(4);
        cluster.Await(cluster.Put(1, Key, "value"));
        cluster.World.RunFor(1_000 * Millisecond);
        cluster.Crash(2);
        cluster.Crash(3);
        cluster.World.RunFor(3_000 * Millisecond);
        var reply = cluster.Get(1, Key, ReadConsistency.Local);
        reply.IsDone.ShouldBeTrue();
        var read = GetReply.DecodeSingle(reply.Body);
        (read.Found, read.Achieved, read.Detached).ShouldBe((true, ReadConsistency.Nearest, true));
    }

    [TestCase(ReadConsistency.Default)]
    [TestCase(ReadConsistency.Local)]
    [TestCase(ReadConsistency.Quorum)]
    public void Scans_show_what_was_put_while_leadership_is_handed_over(ReadConsistency consistency)
    {
        using var cluster = new SimCluster(6).Led();
        for (var i = 0; i < 300; i++)
        {
            if (i % 100 == 50) cluster[1 + (i / 100)].HandOver();
            cluster.Await(cluster.Put(1 + (i % 3), $"k{i % 50}", $"{i}")).Type.ShouldBe(FrameType.WriteReply);
            var page = Scan(cluster, 1 + (i * 7 / 3 % 3), consistency);
            page.Achieved.ShouldBe(consistency == ReadConsistency.Default ? ReadConsistency.Local : consistency);
            page.Records.Single(r => r.Key.Span.SequenceEqual(System.Text.Encoding.UTF8.GetBytes($"k{i % 50}"))).Value.ToArray()
                .ShouldBe(System.Text.Encoding.UTF8.GetBytes($"{i}"));
        }
    }

    [TestCase(false)]
    [TestCase(true)]
    public void Scans_continue_soon_after_a_primary_died(bool silently)
    {
        using var cluster = Settled(8);
        cluster.Await(cluster.Put(1, Key, "value"));
        cluster.World.RunFor(200 * Millisecond);
        if (silently) cluster.Network.IsLost = (from, to, _) => from.Value == 2 || to.Value == 2;
        else cluster.Crash(2);
        var asked = cluster.World.NowNs;
        var page = Scan(cluster, 1, ReadConsistency.Local);
        (page.Achieved, page.Records.Count).ShouldBe((ReadConsistency.Nearest, 1));
        (cluster.World.NowNs - asked).ShouldBeLessThan(600 * Millisecond);
    }

    private static ScanPage Scan(SimCluster cluster, int node, ReadConsistency consistency)
    {
        var reply = cluster.Await(cluster.Send(node, FrameType.Scan, new ScanRequest { Consistency = consistency }.Encode));
        reply.Type.ShouldBe(FrameType.ScanReply, $"{reply}");
        return ScanReply.Decode(reply.Body);
    }

    private static SimCluster Settled(int seed) => new SimCluster((ulong)seed).Led(12_000 * Millisecond);

    private static (string? Value, ReadConsistency Achieved, ushort ServedBy, bool FromPrimary) Read(
        SimCluster cluster, int node, string key, ReadConsistency consistency = ReadConsistency.Local)
    {
        var reply = cluster.Await(cluster.Get(node, key, consistency));
        reply.Type.ShouldBe(FrameType.GetReply, $"{reply}");
        var read = GetReply.DecodeSingle(reply.Body);
        return (reply.Value, read.Achieved, read.ServedBy, read.FromPrimary);
    }

    private static RaftRole Role(SimCluster cluster, KvNode node) => node.StatusOf(cluster.PartitionOf(Key))!.Read().Role;
}
