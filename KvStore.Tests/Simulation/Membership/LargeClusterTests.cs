using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Core.Ring;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.Membership;

/// <summary>
/// What a node of a large cluster sends while it is idle, and how long a failover takes there. The performance page has the figures that the tests print.
/// </summary>
internal sealed class LargeClusterTests
{
    private const long Millisecond = 1_000_000;
    private const int IdleSeconds = 2;
    private const int Victim = 1;

    /// <summary>Ten heartbeats and a status report. A report is due at the first heartbeat after each second.</summary>
    private const double FramesPerPeerAndSecond = 11;

    [TestCase(3)]
    [TestCase(9)]
    public void Idle_messages_grow_with_the_peers_and_a_failover_does_not(int nodes) => Measure(nodes);

    [Slow]
    [Test]
    public void The_same_holds_for_thirty_nodes() => Measure(30);

    [Explicit("Takes about two minutes.")]
    [Test]
    public void The_same_holds_for_the_largest_cluster() => Measure(Topology.MaxMembers);

    /// <summary>Nodes that start at different moments beat at different moments, so each heartbeat waits long for its receiver's beat.</summary>
    [Test]
    public void A_heartbeat_that_waits_for_the_next_beat_does_not_make_its_sender_look_late()
    {
        using var cluster = new SimCluster(1).Led(1_030 * Millisecond);
        cluster.Kill(Victim);
        cluster.Restart(Victim);
        cluster.World.RunFor(5_000 * Millisecond);
        for (var beat = 0; beat < 20; beat++)
        {
            cluster.World.RunFor(100 * Millisecond);
            cluster.Running.SelectMany(node => node.Report().Peers).ShouldAllBe(peer => peer.IsHeard && Math.Abs(peer.SkewMs) <= 2);
        }
    }

    private static void Measure(int nodes)
    {
        using var cluster = new SimCluster(1, nodes, Topology.PartitionsFor(nodes));
        cluster.World.RunFor(3_000 * Millisecond);
        cluster.EveryPartitionIsLed().ShouldBeTrue(cluster.Told);

        var idle = CountFrames(cluster, () => cluster.World.RunFor(IdleSeconds * 1_000 * Millisecond));
        var (frames, bytes) = ((double)idle.Count / nodes / IdleSeconds, idle.Sum(frame => (long)frame.Bytes) / nodes / IdleSeconds);

        var led = cluster[Victim].PrimaryCount;
        var terms = TermsOfLeaders(cluster);
        var failoverMs = FailOver(cluster);
        var elections = TermsOfLeaders(cluster) - terms;

        TestContext.Out.WriteLine(FormattableString.Invariant(
            $"{nodes} nodes, {cluster.Topology.PartitionCount} partitions: {frames:0} frames and {bytes} bytes per idle node and second"));
        TestContext.Out.WriteLine(FormattableString.Invariant($"failover of {led} partitions: {failoverMs} ms, {elections} elections"));
        idle.Select(frame => frame.Type).Distinct().ShouldBe([PeerFrame.Heartbeat, PeerFrame.Status], ignoreOrder: true);
        frames.ShouldBeLessThanOrEqualTo(FramesPerPeerAndSecond * (nodes - 1));
        failoverMs.ShouldBeLessThan(cluster.Options.TimeoutMs + 200, cluster.Told);
        elections.ShouldBe(led, cluster.Told);
    }

    private static List<(PeerFrame Type, int Bytes)> CountFrames(SimCluster cluster, Action run)
    {
        List<(PeerFrame, int)> sent = [];
        cluster.Network.Sent = (_, type, body) => sent.Add((type, Frame.HeaderSize + body.Length));
        run();
        cluster.Network.Sent = null;
        return sent;
    }

    /// <summary>Returns the time from a power cut until each partition that the victim led has acknowledged a strong write through another node.</summary>
    private static long FailOver(SimCluster cluster)
    {
        var keys = Enumerable.Range(0, int.MaxValue).Select(number => $"key{number}").DistinctBy(cluster.PartitionOf)
            .Where(key => cluster[Victim].LeaderOf(cluster.PartitionOf(key)) == new NodeId(Victim)).Take(cluster[Victim].PrimaryCount).ToList();
        var crashedNs = cluster.World.NowNs;
        cluster.Crash(Victim);
        var replies = keys.ConvertAll(key => cluster.Put(cluster.Hosts.Count, key, "value"));
        foreach (var reply in replies) cluster.Await(reply).Type.ShouldBe(FrameType.WriteReply, cluster.Told);
        return (cluster.World.NowNs - crashedNs) / Millisecond;
    }

    private static long TermsOfLeaders(SimCluster cluster) =>
        cluster.Running.SelectMany(node => node.Replicas).Where(replica => replica.Raft.Role == RaftRole.Leader).Sum(replica => (long)replica.Raft.Term.Value);
}
