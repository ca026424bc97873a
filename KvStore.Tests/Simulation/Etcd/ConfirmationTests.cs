using KvStore.Core.Node.Etcd.Messages;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;
using static KvStore.Tests.Processes.Etcd.EtcdClient;

namespace KvStore.Tests.Simulation.Etcd;

/// <summary>A call that does not wait for a confirmation of the primary must still show no old state.</summary>
internal sealed class ConfirmationTests
{
    private const long Lease = 7;

    [Test]
    public void A_deposed_primary_reports_no_failed_comparison([Values(1, 20_000)] int valueBytes)
    {
        using var scene = new EtcdScene(1);
        scene.Await(scene.Caller.Call(scene.Primary, new EtcdCall { Put = Put("a0", new string('v', valueBytes)) }));
        var old = scene.Depose(new EtcdCall { Put = Put("a0", "new") });
        var swap = scene.Caller.Call(old, EtcdScene.Swap("a0", version: 2, "swapped"));
        Heal(scene);
        scene.Await(swap).Response.ShouldBeOfType<TxnResponse>().Succeeded.ShouldBeTrue();
        scene.MustBeClean();
    }

    [Test]
    public void A_deposed_primary_reports_no_failed_comparison_that_has_waited_for_its_latch()
    {
        using var scene = new EtcdScene(1);
        var old = scene.Depose(new EtcdCall { Put = Put("a0", "new") });
        scene.HoldWorkers(old, isHeld: true);
        var blocker = EtcdScene.Swap("a0", version: 9, "never");
        blocker.Txn.Failure.Add(Op(Range("a*")));
        scene.Caller.Call(old, blocker);
        scene.RunFor(10);
        var swap = scene.Caller.Call(old, EtcdScene.Swap("a0", version: 1, "swapped"));
        scene.RunFor(10);
        scene.HoldWorkers(old, isHeld: false);
        Heal(scene);
        scene.Await(swap).Response.ShouldBeOfType<TxnResponse>().Succeeded.ShouldBeTrue();
    }

    [Test]
    public void A_deposed_primary_reports_no_missing_lease()
    {
        using var scene = new EtcdScene(1);
        var old = scene.Depose(EtcdScene.Grant(Lease));
        var put = scene.Caller.Call(old, new EtcdCall { Put = Put("a0", "v", Lease) }, Lease);
        var renewal = scene.Caller.Call(old, new EtcdCall { LeaseKeepAlive = new LeaseId { ID = Lease } }, Lease);
        Heal(scene);
        scene.Await(put).Response.ShouldNotBeNull($"{put}");
        scene.Await(renewal).Response.ShouldBeOfType<LeaseResponse>().TTL.ShouldBe(600);
        scene.MustBeClean();
    }

    [Test]
    public void A_write_of_a_deposed_primary_is_evaluated_again_by_the_next()
    {
        using var scene = new EtcdScene(1);
        var old = scene.Depose(new EtcdCall { Put = Put("a0", "new") });
        var swap = scene.Caller.Call(old, EtcdScene.Swap("a0", version: 0, "lost"));
        scene.AwaitEntry(old);
        Heal(scene);
        scene.Await(swap).Response.ShouldBeOfType<TxnResponse>($"{swap}").Succeeded.ShouldBeFalse();
        scene.MustBeClean();
    }

    [Test]
    public void A_deposed_primary_reports_no_progress([Values] bool isPoll)
    {
        using var scene = new EtcdScene(1);
        var old = scene.Depose(new EtcdCall { Put = Put("a0", "new") });
        HistoryReply? page = null;
        var request = isPoll ? new HistoryRequest(EtcdKeys.All, 2) { WaitMs = 1 } : new HistoryRequest(default, 0);
        scene.Caller.Read(old, request, reply => page = reply);
        scene.RunFor(1_500);
        Heal(scene);
        scene.Await(() => page is not null);
        page!.Current.ShouldBe(2);
    }

    [Test]
    public void A_call_sees_an_acknowledged_fast_write_that_is_not_applied([Values] bool compares)
    {
        using var scene = new EtcdScene(1);
        var written = scene.Await(scene.Caller.Write(scene.Primary, WriteMode.Fast, Op(Put("a0", "fast")))).Written;
        scene.ReplicaOn(scene.Primary).Raft.Applied.Value.ShouldBeLessThan(written!.Value.Index);
        var call = compares ? EtcdScene.Swap("a0", 1, "new") : new() { Put = new(Put("a0", "new")) { PrevKv = true } };
        scene.Await(scene.Caller.Call(scene.Primary, call)).Revision.ShouldBe(3);
        scene.MustBeClean();
    }

    [Test]
    public void A_serializable_read_shows_what_its_node_has_shown([Values] bool byEvent)
    {
        using var scene = new EtcdScene(1);
        var (node, isShown) = (scene.Followers[0], false);
        scene.RunFor(200);
        var put = new EtcdCall { Put = Put("a0", "v") };
        if (byEvent) scene.Caller.Read(node, new HistoryRequest(EtcdKeys.All, 2) { WaitMs = 1_000 }, _ => isShown = true);
        scene.Caller.Call(byEvent ? scene.Primary : node, put, ended: _ => isShown |= !byEvent);
        scene.Await(() => isShown);
        scene.ReplicaOn(node).Raft.Applied.Value.ShouldBeLessThan(scene.ReplicaOn(scene.Primary).Raft.Applied.Value);
        scene.Await(scene.Caller.Call(node, EtcdScene.Serializable("a0"))).Revision.ShouldBe(2);
    }

    [Test]
    public void A_serializable_read_heeds_a_compaction_through_its_node()
    {
        using var scene = new EtcdScene(1);
        var node = scene.Followers[0];
        scene.Await(scene.Caller.Call(node, new EtcdCall { Put = Put("a0", "v") }));
        scene.Await(scene.Caller.Call(node, new EtcdCall { Compact = new CompactionRequest { Revision = 2 } }));
        var past = new EtcdCall { Range = new RangeRequest(Range("a0", revision: 1)) { Serializable = true } };
        scene.Await(scene.Caller.Call(node, past)).Error.ShouldEndWith("has been compacted");
    }

    private static void Heal(EtcdScene scene)
    {
        scene.RunFor(100);
        scene.Cluster.Network.Heal();
    }
}
