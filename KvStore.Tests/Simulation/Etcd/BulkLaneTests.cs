using Google.Protobuf;
using KvStore.Core.Node.Etcd.Messages;
using KvStore.Core.Node.Transport;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.Etcd;

/// <summary>A forwarded write with a large reply does not hang while only the bulk lane is down.</summary>
internal sealed class BulkLaneTests
{
    [Test]
    public void A_write_waits_until_the_lane_is_up()
    {
        using var scene = WithLargeValue();
        scene.Cluster.Network.DownLane = PeerLane.Bulk;
        var reply = Overwrite(scene);
        scene.RunFor(300);
        scene.Cluster.Network.DownLane = null;
        scene.Cluster.Await(reply, withinMs: 1_000).Type.ShouldBe(FrameType.EtcdWriteReply, reply.ToString());
    }

    [Test]
    public void A_write_ends_as_unknown_at_once_if_the_lane_breaks_before_its_commit()
    {
        using var scene = WithLargeValue();
        scene.Cluster.Network.Delay = (_, _, _) => 50_000_000;
        var reply = Overwrite(scene);
        scene.RunFor(75);
        scene.Cluster.Network.DownLane = PeerLane.Bulk;
        scene.Cluster.Await(reply, withinMs: 1_000).Error.ShouldNotBeNull().Outcome.ShouldBe(Outcome.Unknown);
    }

    private static EtcdScene WithLargeValue()
    {
        var scene = new EtcdScene(1);
        var put = EtcdScene.Put("a0", new string('v', 1 << 20));
        scene.Await(scene.Caller.Call(scene.Primary, new EtcdCall { Put = put }));
        return scene;
    }

    private static SimReply Overwrite(EtcdScene scene)
    {
        var call = new EtcdCall { Put = new PutRequest(EtcdScene.Put("a0", "small")) { PrevKv = true } };
        return scene.Cluster.Send(scene.Followers[0], FrameType.EtcdWrite, call.ToByteArray());
    }
}
