using Google.Protobuf;
using KvStore.Core.Node.Etcd.Messages;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Raft;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.Etcd;

/// <summary>Coincidences at the latches that random runs hardly reach.</summary>
[TestFixture]
internal sealed class LatchTests
{
    [Test]
    public void A_compaction_does_not_undo_a_later_one_that_is_not_applied_yet([Range(1, 2)] int seed)
    {
        using var scene = new EtcdScene(seed);
        for (var i = 0; i < 3; i++) scene.Await(scene.Caller.Call(scene.Primary, new EtcdCall { Put = EtcdScene.Put("a0", $"{i}") }));
        var later = scene.Caller.Call(scene.Primary, new EtcdCall { Compact = new CompactionRequest { Revision = 4 } });
        scene.RunFor(5);
        var earlier = scene.Caller.Call(scene.Primary, new EtcdCall { Compact = new CompactionRequest { Revision = 2 } });
        scene.Await(later).Response.ShouldNotBeNull();
        scene.Await(earlier).Error.ShouldBe("etcdserver: mvcc: required revision has been compacted");
        scene.MustBeClean();
    }

    [Test]
    public void A_call_waits_for_the_end_of_a_lease_that_is_in_the_log([Range(1, 2)] int seed)
    {
        const long lease = 7;
        using var scene = new EtcdScene(seed);
        scene.Await(scene.Caller.Call(scene.Primary, new EtcdCall { LeaseGrant = new LeaseGrantRequest { ID = lease, TTL = 60 } }, lease));
        scene.Await(scene.Caller.Call(scene.Primary, new EtcdCall { Put = new PutRequest(EtcdScene.Put("a0", "leased")) { Lease = lease } }, lease));
        scene.Caller.Call(scene.Primary, new EtcdCall { LeaseRevoke = new LeaseId { ID = lease } }, lease);
        scene.RunFor(5);
        var put = scene.Await(scene.Caller.Call(scene.Primary, new EtcdCall { Put = new PutRequest(EtcdScene.Put("a0", "new")) { PrevKv = true } }));
        scene.MustBeClean();
        put.Response.ShouldBeOfType<PutResponse>().PrevKv.ShouldBeNull();
    }

    /// <summary>The earlier ones are still in the queue, or with a pause already in the log.</summary>
    [Test]
    public void Of_wide_transactions_that_create_one_common_key_one_succeeds([Values(0, 5)] int pauseMs)
    {
        using var scene = new EtcdScene(1);
        var calls = new List<SeenCall>();
        for (var item = 0; item < 6; item++)
        {
            var txn = new TxnRequest();
            for (var i = 0; i < 40; i++)
                txn.MergeFrom(EtcdScene.Swap(i == 7 * item ? "a2/common" : $"a{i}/{item}", 0, $"{item}").Txn);
            calls.Add(scene.Caller.Call(scene.Primary, new EtcdCall { Txn = txn }));
            scene.RunFor(pauseMs);
        }

        calls.Count(call => scene.Await(call).Response.ShouldBeOfType<TxnResponse>().Succeeded).ShouldBe(1);
    }

    [Test]
    [Slow]
    public void Excess_transactions_on_one_key_are_refused_and_none_times_out()
    {
        using var etcd = new EtcdCluster();
        var cluster = etcd.Cluster;
        cluster.Network.Delay = (_, _, _) => 2_000_000;
        var replies = new List<(string Key, SimReply Reply)>();
        for (var i = 0; i < 5_000; i++)
        {
            var key = i % 100 == 0 ? "other" : "hot";
            var call = new EtcdCall { Put = new PutRequest(EtcdScene.Put(key, "v")) { PrevKv = true } };
            replies.Add((key, cluster.Send(1, FrameType.EtcdWrite, call.ToByteArray())));
            cluster.World.RunFor(1_500_000);
        }

        etcd.RunFor(5);

        var failed = replies.Where(each => each.Reply.Type != FrameType.EtcdWriteReply).ToList();
        failed.Select(each => (each.Key, each.Reply.Error!.Code)).Distinct().ShouldBe([("hot", KvError.Overloaded)]);
        OpenLoad.MustBeRefused(cluster, failed.Select(each => each.Reply), OverloadCause.KeyContention);
        (replies.Count - failed.Count).ShouldBeGreaterThan(1_300);
    }

    [Test]
    public void A_waiting_revocation_does_not_hold_back_other_keys_of_the_partition()
    {
        const long lease = 7;
        using var scene = new EtcdScene(1);
        var (cluster, primary) = (scene.Cluster, scene.Primary);
        var grant = new LeaseGrantRequest { ID = lease, TTL = 60 };
        scene.Await(scene.Caller.Call(primary, new EtcdCall { LeaseGrant = grant }, lease));
        BeginHeldCall(scene, primary);
        scene.Caller.Call(primary, new EtcdCall { LeaseRevoke = new LeaseId { ID = lease } }, lease);
        scene.RunFor(50);
        var key = Enumerable.Range(0, 1_000).Select(i => $"other{i}")
            .First(name => cluster.PartitionOf(name) == cluster.PartitionOf("{etcd}"));
        cluster.Await(cluster.Put(primary, key, "value"), withinMs: 500).Error.ShouldBeNull();
        scene.ReplicaOn(primary).Latches.IsEmpty.ShouldBeFalse();
    }

    [Test]
    public void A_call_begins_again_if_a_merge_enters_the_log_while_it_computes([Range(1, 2)] int seed)
    {
        using var scene = new EtcdScene(seed);
        var (primary, away, other) = (scene.Primary, scene.Followers[0], scene.Followers[1]);
        scene.Cut(away, primary, other);
        scene.RunFor(5_000);
        scene.Await(scene.Caller.Write(away, WriteMode.Fast, CallDraw.Op(EtcdScene.Put("a0", "merged")))).Written.ShouldNotBeNull();
        var call = BeginHeldCall(scene, primary);
        scene.Cluster.Network.Heal();
        scene.AwaitEntry(primary);
        scene.HoldWorkers(primary, isHeld: false);
        ShouldHaveRead(scene, call, "merged");
    }

    [Test]
    public void A_call_begins_again_if_another_primary_has_led_while_it_computes([Range(1, 2)] int seed)
    {
        using var scene = new EtcdScene(seed);
        var (first, others) = (scene.Primary, scene.Followers);
        var call = BeginHeldCall(scene, first);
        scene.Cut(first, others);
        scene.Await(() => scene.Primary != first && scene.ReplicaOn(scene.Primary).Raft.Role == RaftRole.Leader);
        var second = scene.Primary;
        scene.Cluster.Network.Heal();
        scene.Await(scene.Caller.Call(second, new EtcdCall { Put = EtcdScene.Put("b0", "other") }));
        scene.Await(() => scene.ReplicaOn(first).Raft.Applied == scene.ReplicaOn(second).Raft.Log.LastIndex);

        // Only the first primary gets this entry, so it wins the next election, and has not applied the entry by then.
        scene.Cut(second, [.. others.Except([second])]);
        scene.Caller.Call(second, new EtcdCall { Put = EtcdScene.Put("a0", "between") });
        scene.AwaitEntry(first);
        scene.Cluster.Crash(second);
        scene.Await(() => scene.ReplicaOn(first).Raft.Role == RaftRole.Leader);
        scene.HoldWorkers(first, isHeld: false);
        ShouldHaveRead(scene, call, "between");
    }

    [Test]
    public void A_deposed_primary_answers_no_call_from_its_old_state([Range(1, 2)] int seed)
    {
        using var scene = new EtcdScene(seed);
        var first = scene.Depose(new EtcdCall { Put = EtcdScene.Put("a0", "new") });
        var read = scene.Caller.Call(first, new EtcdCall { Range = new RangeRequest { Key = CallDraw.Bytes("a0") } });
        scene.RunFor(100);
        scene.Cluster.Network.Heal();
        scene.Await(read);
        scene.MustBeClean();
    }

    /// <summary>Returns a call that reads the keys under "a" and writes one. It has its latch, and waits for a worker.</summary>
    private static SeenCall BeginHeldCall(EtcdScene scene, int primary)
    {
        var range = new RangeRequest { Key = CallDraw.Bytes("a"), RangeEnd = CallDraw.Bytes("b") };
        scene.HoldWorkers(primary, isHeld: true);
        var call = scene.Caller.Call(primary, new EtcdCall { Txn = new() { Success = { CallDraw.Op(range), CallDraw.Op(EtcdScene.Put("a1", "own")) } } });
        scene.RunFor(200);
        scene.ReplicaOn(primary).Latches.IsEmpty.ShouldBeFalse();
        return call;
    }

    private static void ShouldHaveRead(EtcdScene scene, SeenCall call, string value)
    {
        var response = scene.Await(call).Response.ShouldBeOfType<TxnResponse>($"{call}");
        scene.MustBeClean();
        response.Responses[0].ResponseRange.Kvs.Select(record => record.Value.ToStringUtf8()).ShouldBe([value]);
    }
}
