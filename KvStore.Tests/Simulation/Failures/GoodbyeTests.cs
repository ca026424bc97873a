using Google.Protobuf;
using KvStore.Core.Node.Etcd.Messages;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Simulation.Etcd;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.Failures;

/// <summary>A node that stops says so: what others sent it and it did not answer has no effect, and it counts as down at once.</summary>
[TestFixture]
internal sealed class GoodbyeTests
{
    private const long Second = 1_000_000_000;

    [Test]
    public void A_write_that_it_never_answered_is_sent_again()
    {
        using var cluster = Started();
        var primary = cluster.LeaderOf("key");
        var other = Enumerable.Range(1, 3).First(n => n != primary);
        cluster.Network.IsLost = (_, _, type) => type == PeerFrame.Forward;
        var reply = cluster.Put(other, "key", "value");
        cluster.World.RunFor(Second / 100);
        cluster.Network.IsLost = (_, _, _) => false;
        reply.IsDone.ShouldBeFalse();
        cluster[other].OnPeerGoodbye(new NodeId((ushort)primary));
        cluster.Await(reply, withinMs: 2_000).Type.ShouldBe(FrameType.WriteReply, reply.ToString());
    }

    [Test]
    public void An_etcd_write_whose_large_reply_is_overtaken_is_not_sent_again([Values] bool isTransaction)
    {
        using var scene = new EtcdScene(1);
        var (cluster, primary, other) = (scene.Cluster, scene.Primary, scene.Followers[0]);
        var large = EtcdScene.Put("a0", new string('v', 1 << 20));
        scene.Await(scene.Caller.Call(primary, new EtcdCall { Put = large }));
        cluster.Network.Delay = (_, _, lane) => lane == PeerLane.Bulk ? Second : 0;
        var put = new PutRequest(EtcdScene.Put("a0", "small")) { PrevKv = !isTransaction };
        var range = new RangeRequest { Key = large.Key };
        var txn = new TxnRequest { Success = { new RequestOp { RequestRange = range }, CallDraw.Op(put) } };
        var call = isTransaction ? new EtcdCall { Txn = txn } : new EtcdCall { Put = put };
        var reply = cluster.Send(other, FrameType.EtcdWrite, call.ToByteArray());
        scene.RunFor(300);
        reply.IsDone.ShouldBeFalse();

        cluster[other].OnPeerGoodbye(new NodeId((ushort)primary));
        cluster.Kill(primary);
        cluster.Await(reply).Error.ShouldNotBeNull().Outcome.ShouldBe(Outcome.Unknown);
        var read = scene.Await(scene.Caller.Call(other, new EtcdCall { Range = range }));
        read.Response.ShouldBeOfType<RangeResponse>().Kvs.Single().Version.ShouldBe(2);
    }

    [Test]
    public void A_plain_etcd_put_that_it_never_answered_is_sent_again()
    {
        using var scene = new EtcdScene(1);
        var (cluster, other) = (scene.Cluster, scene.Followers[0]);
        cluster.Network.IsLost = (_, _, type) => type == PeerFrame.Forward;
        var reply = cluster.Send(other, FrameType.EtcdWrite, new EtcdCall { Put = EtcdScene.Put("a0", "v") }.ToByteArray());
        scene.RunFor(50);
        cluster.Network.IsLost = (_, _, _) => false;
        reply.IsDone.ShouldBeFalse();

        cluster[other].OnPeerGoodbye(new NodeId((ushort)scene.Primary));
        cluster.Await(reply).Type.ShouldBe(FrameType.EtcdWriteReply, reply.ToString());
    }

    [Test]
    public void Its_partitions_have_a_primary_before_the_timeout()
    {
        using var cluster = Started();
        var stopped = cluster.LeaderOf("key");
        cluster.Kill(stopped);
        foreach (var node in cluster.Running) node.OnPeerGoodbye(new NodeId((ushort)stopped));
        var reply = cluster.Put(cluster.Running.First().Self.Value, "key", "value");
        cluster.Await(reply, withinMs: 500).Type.ShouldBe(FrameType.WriteReply, reply.ToString());
    }

    [Test]
    public void A_node_that_leaves_refuses_and_others_are_asked_instead()
    {
        using var cluster = Started();
        var leaving = cluster.LeaderOf("key");
        cluster[leaving].Leave();
        var refused = cluster.Await(cluster.Put(leaving, "key", "value"));
        (refused.Error?.Code, refused.Error?.Outcome, refused.Error?.Retryable).ShouldBe((KvError.ShuttingDown, Outcome.NotApplied, true));
        var other = Enumerable.Range(1, 3).First(n => n != leaving);
        var passedOn = cluster.Put(other, "key", "value");
        cluster.World.RunFor(Second / 2);
        passedOn.IsDone.ShouldBeFalse("it waits for another primary");
        cluster.Kill(leaving);
        cluster.Await(passedOn).Type.ShouldBe(FrameType.WriteReply, passedOn.ToString());
    }

    [Test]
    public void A_node_whose_handover_hangs_acknowledges_no_fast_write()
    {
        using var cluster = Started();
        var leaving = cluster.LeaderOf("key");
        foreach (var other in Enumerable.Range(1, 3).Where(node => node != leaving)) cluster.SchedulerOf(other).IsHeld = lane => lane == "wal";
        cluster.Await(cluster.Put(leaving, "key", "before", WriteMode.Fast)).Type.ShouldBe(FrameType.WriteReply);
        var replies = new List<SimReply>();
        for (var i = 0; i < 100; i++)
        {
            cluster[leaving].HandOver().ShouldBeTrue();
            replies.Add(cluster.Put(leaving, "key", "after", WriteMode.Fast));
            cluster.World.RunFor(Second / 20);
        }

        replies.Count(reply => reply is { IsDone: true, Type: FrameType.WriteReply }).ShouldBe(0);
    }

    /// <summary>No peer sends it heartbeats any more, and the answer comes later than some of them would have.</summary>
    [Test]
    public void A_node_that_is_removed_still_passes_on_the_answer_to_a_write()
    {
        using var cluster = Started();
        var three = cluster.Topology;
        cluster.Spread(three.Next([.. Enumerable.Range(1, 4).Select(SimCluster.Member)]));
        cluster.Join(4, cluster.Topology);
        cluster.World.RunFor(5 * Second);
        cluster.Network.Delay = (_, _, lane) => lane == PeerLane.Log ? 6 * Second / 10 : 0;
        var write = cluster.Put(4, "key", "value");
        cluster.World.RunFor(Second / 100);
        cluster.Spread(cluster.Topology.Next(three.Members));
        cluster.Await(write).Type.ShouldBe(FrameType.WriteReply, write.ToString());
        cluster[1].IsAlive(new NodeId(4)).ShouldBeFalse();
        cluster.World.RunFor(5 * Second);
        cluster.IsUp(4).ShouldBeFalse();
    }

    private static SimCluster Started() => new SimCluster(1).Led(3 * Second);
}
