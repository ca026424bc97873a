using System.Text;
using KvStore.Core.Node.Transport;
using KvStore.Core.Raft;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.ReadsAndWrites;

/// <summary>A node confirms a read of many partitions once with each peer, and reads its own replicas.</summary>
[TestFixture(FrameType.Scan)]
[TestFixture(FrameType.Get)]
internal sealed class NodeRoundTests(FrameType type)
{
    private const long Millisecond = 1_000_000;
    private const long Second = 1_000 * Millisecond;
    private const string Key = "k/00";

    private static readonly string[] s_keys = [.. Enumerable.Range(0, 60).Select(number => $"k/{number:00}")];

    [Test]
    public void A_node_reads_all_partitions_itself_right_after_a_write(
        [Values(ReadConsistency.Default, ReadConsistency.Quorum)] ReadConsistency consistency,
        [Values(10, 5_000)] int bytes)
    {
        using var cluster = Filled();
        for (var i = 0; i < 30; i++)
        {
            var (node, value) = (1 + (i % 3), $"{i}".PadRight(bytes));
            cluster.Await(cluster.Put(cluster.LeaderOf(s_keys[i]), s_keys[i], value));
            var read = Read(cluster, node, consistency);
            read.Values[i].ShouldBe(value);
            read.Servers.ShouldBe([node]);
        }
    }

    [Test]
    public void A_deposed_primary_answers_nothing_old(
        [Values(ReadConsistency.Default, ReadConsistency.Quorum)] ReadConsistency consistency)
    {
        using var cluster = Filled();
        var primary = cluster.LeaderOf(Key);
        var led = s_keys.Where(key => cluster.LeaderOf(key) == primary).ToArray();

        // Only the shard hangs. It still leads, as far as it knows.
        cluster.SchedulerOf(primary).HoldsShards = true;
        cluster.World.RunFor(5 * Second);
        cluster.Await(cluster.Put(1 + (primary % 3), Key, "new")).Type.ShouldBe(FrameType.WriteReply);
        cluster[primary].StatusOf(cluster.PartitionOf(Key))!.Role.ShouldBe(RaftRole.Leader);
        var reply = Send(cluster, primary, consistency, led);
        cluster.World.RunFor(100 * Millisecond);
        cluster.SchedulerOf(primary).HoldsShards = false;
        Decode(cluster.Await(reply)).Values[0].ShouldBe("new");
    }

    [Test]
    public void A_fast_write_shows_before_it_is_replicated()
    {
        using var cluster = Filled();
        var primary = cluster.LeaderOf(Key);
        cluster.Network.IsLost = (_, _, frame) => frame == PeerFrame.Raft;
        cluster.Await(cluster.Put(primary, Key, "new", WriteMode.Fast));
        Read(cluster, 1 + (primary % 3)).Values[0].ShouldBe("new");
    }

    [Test]
    public void A_follower_that_lacks_a_write_asks_the_primaries_and_then_rests([Values] bool hasSlowDisk)
    {
        using var cluster = Filled();
        var primary = cluster.LeaderOf(Key);
        var follower = 1 + (primary % 3);
        if (hasSlowDisk) cluster.SchedulerOf(follower).SyncDelayNs = 4 * Second;
        else cluster.Network.IsLost = (_, to, frame) => to.Value == follower && frame == PeerFrame.Raft;
        cluster.Await(cluster.Put(primary, Key, "new"));
        foreach (var withinMs in (int[])[150, 5])
        {
            var startNs = cluster.World.NowNs;
            Read(cluster, follower).Values[0].ShouldBe("new");
            (cluster.World.NowNs - startNs).ShouldBeLessThan(withinMs * Millisecond);
        }
    }

    [Test]
    public void A_slow_peer_delays_no_read_of_the_partitions_of_others([Values] bool isAtPrimary)
    {
        using var cluster = Filled();
        var primary = cluster.LeaderOf(Key);
        var (other, slow) = (1 + (primary % 3), 1 + ((primary + 1) % 3));
        var led = s_keys.Where(key => cluster.LeaderOf(key) == primary).ToArray();
        cluster.Await(cluster.Put(primary, $"{{{Key}}}a", "tagged"));
        cluster.SchedulerOf(slow).Pause();
        var startNs = cluster.World.NowNs;
        var reply = Send(cluster, isAtPrimary ? primary : other, ReadConsistency.Quorum, led, $"{{{Key}}}");
        Decode(cluster.Await(reply)).Values.ShouldNotBeEmpty();
        (cluster.World.NowNs - startNs).ShouldBeLessThan(5 * Millisecond);
        cluster.SchedulerOf(slow).Continue();
    }

    [TestCase(3, FeatureLevel.NodeRounds - 1)]
    [TestCase(5, FeatureLevel.NodeRounds)]
    public void The_primaries_answer_in_an_older_cluster_and_for_a_node_that_lacks_replicas(int nodes, int level)
    {
        using var cluster = Filled(nodes, level);
        var read = Read(cluster, 1, ReadConsistency.Quorum);
        read.Values.ShouldBe(s_keys.Select(_ => "old"));
        read.Servers.ShouldBe(s_keys.Select(cluster.LeaderOf).Distinct(), ignoreOrder: true);
    }

    private SimCluster Filled(int nodes = 3, int level = FeatureLevel.NodeRounds)
    {
        var options = SimCluster.SmallOptions with { FeatureLevel = (byte)level };
        var cluster = new SimCluster(1, nodes, 16, options).Led(12 * Second);
        foreach (var key in s_keys) cluster.Await(cluster.Put(1, key, "old"));

        // A read lease begins with the first default read at its primary.
        foreach (var key in s_keys) cluster.Await(cluster.Get(1, key, ReadConsistency.Default));
        cluster.World.RunFor(Second);
        return cluster;
    }

    private (string[] Values, int[] Servers) Read(
        SimCluster cluster, int node, ReadConsistency consistency = ReadConsistency.Default) =>
        Decode(cluster.Await(Send(cluster, node, consistency, s_keys)));

    private SimReply Send(
        SimCluster cluster, int node, ReadConsistency consistency, string[] keys, string prefix = "k/") =>
        type == FrameType.Scan
            ? cluster.Send(node, type, new ScanRequest { Consistency = consistency, Prefix = Utf8(prefix) }.Encode)
            : cluster.Send(node, type, body =>
                GetRequest.Encode(body, consistency, [.. keys.Select(key => new GetKey(Utf8(key)))]));

    private (string[] Values, int[] Servers) Decode(SimReply reply)
    {
        reply.Error.ShouldBeNull();
        if (type == FrameType.Get)
        {
            var results = GetReply.Decode(reply.Body);
            return ([.. results.Select(result => Encoding.UTF8.GetString(result.Value.Span))],
                [.. results.Select(result => (int)result.ServedBy).Distinct()]);
        }

        var page = ScanReply.Decode(reply.Body);
        return ([.. page.Records.Select(record => Encoding.UTF8.GetString(record.Value.Span))],
            [.. page.Served.Select(server => (int)server.Node)]);
    }

    private static byte[] Utf8(string text) => Encoding.UTF8.GetBytes(text);
}
