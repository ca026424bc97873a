using KvStore.Core.Health;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.Failures;

/// <summary>The link between two nodes is cut, and a third node reaches both. Any node still serves any request.</summary>
internal sealed class CutLinkTests
{
    private const long Second = 1_000_000_000;
    private const string Key = "key";

    [Test]
    public void A_node_that_is_cut_off_from_the_primary_reaches_it_through_the_third([Values] bool bothWays, [Range(1, 3)] int seed)
    {
        var (cluster, asked) = CutFromThePrimary(seed, bothWays);
        using var disposed = cluster;

        for (var i = 0; i < 10; i++)
        {
            var startedNs = cluster.World.NowNs;
            cluster.Await(cluster.Put(asked, Key, $"{i}")).Type.ShouldBe(FrameType.WriteReply);
            cluster.Await(cluster.Get(asked, Key)).Value.ShouldBe($"{i}");
            cluster.Await(cluster.Get(asked, Key, ReadConsistency.Local)).Value.ShouldBe($"{i}");
            (cluster.World.NowNs - startedNs).ShouldBeLessThan(Second);
        }
    }

    /// <summary>Frames between the node and the primary are lost in one direction, and no connection breaks.</summary>
    [Test]
    public void Requests_go_through_the_third_soon_after_one_direction_was_cut([Values] bool hearsPrimary, [Range(1, 3)] int seed)
    {
        using var cluster = new SimCluster((ulong)seed).Led(12 * Second);
        var primary = cluster.LeaderOf(Key);
        var asked = 1 + (primary % 3);
        var (from, to) = hearsPrimary ? (asked, primary) : (primary, asked);
        cluster.Network.IsLost = (sender, receiver, _) => sender.Value == from && receiver.Value == to;
        var early = cluster.Get(asked, Key);
        var earlyWrite = cluster.Put(asked, Key, "early", id: IdempotencyId.Of(cluster[asked].TimeMs + 60_000, "a"u8));
        cluster.World.RunFor(27 * Second / 10);
        early.Type.ShouldBe(FrameType.GetReply, early.ToString());
        earlyWrite.Type.ShouldBe(FrameType.WriteReply, earlyWrite.ToString());

        var startedNs = cluster.World.NowNs;
        cluster.Await(cluster.Put(asked, Key, "value")).Type.ShouldBe(FrameType.WriteReply);
        cluster.Await(cluster.Get(asked, Key)).Value.ShouldBe("value");
        (cluster.World.NowNs - startedNs).ShouldBeLessThan(Second / 5);
        cluster.LeaderOf(Key).ShouldBe(primary);
    }

    [Test]
    public void A_scan_through_a_node_that_is_cut_off_from_the_primary_has_all_records_at_once([Values] bool bothWays, [Range(1, 3)] int seed)
    {
        var (cluster, asked) = CutFromThePrimary(seed, bothWays);
        using var disposed = cluster;
        for (var i = 0; i < 40; i++) cluster.Await(cluster.Put(1 + (i % 3), $"k{i}", "v")).Type.ShouldBe(FrameType.WriteReply);

        foreach (var consistency in (ReadConsistency[])[ReadConsistency.Local, ReadConsistency.Quorum])
        {
            var startedNs = cluster.World.NowNs;
            var reply = cluster.Await(cluster.Send(asked, FrameType.Scan, Scan(consistency)));
            reply.Type.ShouldBe(FrameType.ScanReply, $"{reply}");
            var page = ScanReply.Decode(reply.Body);
            page.Records.Count.ShouldBe(40);
            page.Achieved.ShouldBe(consistency);
            page.Detached.ShouldBeFalse();
            (cluster.World.NowNs - startedNs).ShouldBeLessThan(Second / 2);
        }
    }

    [Test]
    public void The_nodes_at_the_ends_know_who_leads_and_call_each_other_cut_off_and_not_down([Values] bool bothWays, [Range(1, 3)] int seed)
    {
        var (cluster, asked) = CutFromThePrimary(seed, bothWays);
        using var disposed = cluster;
        foreach (var node in cluster.Running)
        {
            var health = node.Health!;
            health.WithoutPrimary.ShouldBe(0, $"{node.Self}: {health.Sentence}");
            health.Level.ShouldBe(HealthLevel.Degraded);
            health.Members.SelectMany(member => member.Findings).ShouldAllBe(finding => finding.State == HealthState.LinkCut);
            health.Topology.Members.ShouldAllBe(member => member.Liveness == Liveness.Up);
        }

        var explained = ExplainReply.Decode(cluster.Await(cluster.Send(asked, FrameType.Explain, Explain())).Body);
        explained.Replicas.ShouldAllBe(replica => replica.Reachable);
        explained.StrongWrite.Possible.ShouldBeTrue(explained.StrongWrite.Why);
    }

    [Test]
    [Slow]
    public void The_node_between_the_ends_leads_what_both_led_until_the_link_is_restored([Range(1, 3)] int seed)
    {
        using var cluster = new SimCluster((ulong)seed).Led(12 * Second);
        var before = cluster.Running.Select(node => node.PrimaryCount).ToList();
        var terms = Terms(cluster);
        var probe = new SimProbe(cluster);
        cluster.Network.Cut(new NodeId(1), new NodeId(3));
        cluster.World.RunFor(10 * Second);
        cluster.Running.Select(node => node.PrimaryCount).ShouldBe([0, 16, 0]);
        cluster.World.RunFor(60 * Second);
        cluster.Running.Select(node => node.PrimaryCount).ShouldBe([0, 16, 0]);
        cluster.Running.SelectMany(node => node.Health!.Members).SelectMany(member => member.Findings)
            .ShouldAllBe(finding => finding.State == HealthState.LinkCut);
        cluster.Running.Select(node => StopSafety.Of(cluster[2].Health!, [node.Self.Value]).IsSafe).ShouldBe([true, false, true]);
        cluster.Running.ShouldAllBe(node => node.HasCaughtUp && node.Health!.Members.All(member => member.LagMs == 0));

        cluster.Network.Heal();
        cluster.World.RunFor(30 * Second);
        cluster.Running.Select(node => node.PrimaryCount).ShouldBe(before);
        Terms(cluster).Zip(terms, (now, then) => now - then).Max().ShouldBeLessThanOrEqualTo(2ul, "changes of leadership");
        probe.LongestGapMs.ShouldBeLessThan(500);
    }

    [Test]
    public void A_link_that_comes_and_goes_does_not_move_leadership_each_time()
    {
        using var cluster = new SimCluster(1).Led(12 * Second);
        var terms = Terms(cluster);
        for (var i = 0; i < 20; i++)
        {
            cluster.Network.Cut(new NodeId(1), new NodeId(3));
            cluster.World.RunFor(8 * Second);
            cluster.Network.Heal();
            cluster.World.RunFor(7 * Second);
        }

        Terms(cluster).Zip(terms, (now, then) => now - then).Max().ShouldBeLessThanOrEqualTo(10ul, "changes of leadership in five minutes");
    }

    private static List<ulong> Terms(SimCluster cluster) => [.. cluster[2].Replicas.Select(replica => replica.Raft.Term.Value)];

    /// <summary>Returns a cluster in which a node is cut off from the key's primary, and that node.</summary>
    private static (SimCluster Cluster, int Asked) CutFromThePrimary(int seed, bool bothWays)
    {
        var cluster = new SimCluster((ulong)seed).Led(12 * Second);
        var primary = cluster.LeaderOf(Key);
        var asked = 1 + (primary % 3);
        cluster.Network.Cut(new NodeId((ushort)primary), new NodeId((ushort)asked));
        if (bothWays) cluster.Network.Cut(new NodeId((ushort)asked), new NodeId((ushort)primary));
        cluster.World.RunFor(4 * Second);
        cluster.LeaderOf(Key).ShouldBe(primary);
        return (cluster, asked);
    }

    private static byte[] Scan(ReadConsistency consistency)
    {
        using var body = new FrameBuffer();
        new ScanRequest { Prefix = "k"u8.ToArray(), Consistency = consistency, LimitRecords = 100, LimitBytes = 1 << 20 }.Encode(body);
        return body.Written.ToArray();
    }

    private static byte[] Explain()
    {
        using var body = new FrameBuffer();
        new ExplainRequest(System.Text.Encoding.UTF8.GetBytes(Key)).Encode(body);
        return body.Written.ToArray();
    }
}
