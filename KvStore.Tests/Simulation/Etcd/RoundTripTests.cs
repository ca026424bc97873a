using KvStore.Core.Node.Etcd.Messages;
using KvStore.Daemon.Etcd.Concurrency;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;
using static KvStore.Tests.Processes.Etcd.EtcdClient;

namespace KvStore.Tests.Simulation.Etcd;

/// <summary>Counts the round trips between nodes that a call takes. The client's own is not among them.</summary>
internal sealed class RoundTripTests
{
    private const long HopNs = 50_000_000;
    private const long Lease = 7;

    [Test]
    public void A_call_takes_one_at_the_primary_and_two_at_a_follower([Values] bool isAtPrimary)
    {
        using var scene = Distant();
        var node = isAtPrimary ? scene.Primary : scene.Followers[0];
        EtcdCall[] calls =
        [
            EtcdScene.Grant(Lease),
            new() { Put = Put("a0", "leased", Lease) },
            new() { Put = Put("a0", "plain") },
            EtcdScene.Swap("a0", version: 2, "swapped"),
            EtcdScene.Swap("a0", version: 2, "refused"),
            new() { Range = Range("a*") },
            new() { DeleteRange = Delete("a*") },
            new() { LeaseRevoke = new LeaseId { ID = Lease } },
        ];
        foreach (var call in calls)
            TripsOf(scene, scene.Caller.Call(node, call, Lease)).ShouldBe(isAtPrimary ? 1 : 2, $"{call}");
        scene.MustBeClean();
    }

    [Test]
    public void Calls_that_compete_for_a_key_take_one_each([Values] bool compares)
    {
        using var scene = Distant();
        scene.Await(scene.Caller.Call(scene.Primary, EtcdScene.Grant(Lease), Lease));
        var calls = Enumerable.Range(0, 20)
            .Select(i => compares ? EtcdScene.Swap("a0", 0, $"{i}") : new EtcdCall { Put = Put("a0", $"{i}", Lease) })
            .Select(call => scene.Caller.Call(scene.Primary, call, Lease)).ToList();
        calls.Select(call => TripsOf(scene, call)).Distinct().ShouldBe([1]);
        scene.MustBeClean();
    }

    [Test]
    public void Transactions_that_share_no_key_share_one([Values(9, 128)] int keys, [Values] bool readsRanges)
    {
        using var scene = Distant();
        var calls = Enumerable.Range(0, 8).Select(item => scene.Caller.Call(scene.Primary, Create(item))).ToList();
        calls.Select(call => TripsOf(scene, call)).Distinct().ShouldBe([1]);

        EtcdCall Create(int item)
        {
            var txn = new TxnRequest();
            foreach (var key in Enumerable.Range(0, keys).Select(directory => $"a{directory}/{item}"))
            {
                var (start, end) = Keys(readsRanges ? key + "*" : key);
                txn.Compare.Add(new Compare { Key = start, RangeEnd = end, Version = 0 });
                txn.Success.Add(Op(Put(key, $"{item}")));
            }

            return new EtcdCall { Txn = txn };
        }
    }

    [Test]
    public void A_serializable_read_takes_none_even_without_a_majority([Range(1, 3)] int node, [Values] bool isCutOff)
    {
        using var scene = Distant();
        scene.Await(scene.Caller.Call(node, new EtcdCall { Put = Put("a0", "v") }));
        scene.RunFor(300);
        if (isCutOff) scene.Cut(node, [.. Enumerable.Range(1, 3).Except([node])]);
        var range = new RangeRequest(Range("a*")) { Serializable = true };
        EtcdCall[] calls = [EtcdScene.Serializable("a0"), new() { Range = range }, new() { Txn = new() { Success = { Op(range) } } }];
        foreach (var read in calls.Select(call => scene.Caller.Call(node, call)))
        {
            TripsOf(scene, read).ShouldBe(0);
            read.Revision.ShouldBe(2);
        }
    }

    /// <summary>At a follower, the next append tells of the commit.</summary>
    [Test]
    public void An_event_in_a_stream_of_puts_takes_only_the_commit_and_its_way([Values] bool isAtPrimary)
    {
        using var scene = Distant();
        var node = isAtPrimary ? scene.Primary : scene.Followers[0];
        var (puts, eventsNs) = (new List<SeenCall>(), new List<long>());
        Poll(from: 2);
        while (eventsNs.Count < 40 && puts.Count < 200)
        {
            puts.Add(scene.Caller.Call(scene.Primary, new EtcdCall { Put = Put("a0", $"{puts.Count}") }));
            scene.RunFor(10);
        }

        eventsNs.Zip(puts, (atNs, put) => Trips(atNs - put.InvokedNs)).Distinct().ShouldBe([isAtPrimary ? 1 : 1.5]);

        void Poll(long from) => scene.Caller.Read(node, PollFrom(from) with { IsFromFollower = !isAtPrimary }, page =>
        {
            eventsNs.AddRange(page.ShouldNotBeNull().Changes.Select(_ => scene.Cluster.World.NowNs));
            Poll(page.Next);
        });
    }

    /// <summary>These are the steps of <see cref="WaitQueue"/>. etcd takes three and six.</summary>
    [Test]
    public void A_lock_is_handed_over_in_two_at_the_primary_and_four_at_a_follower([Values] bool isAtPrimary)
    {
        using var scene = Distant();
        var (node, queue) = (isAtPrimary ? scene.Primary : scene.Followers[0], new QueueCalls(Bytes("lock")));
        var (owner, waiter) = (Enter(1), Enter(2));
        SeenCall? turn = null;
        scene.Caller.Read(node, PollFrom(waiter.Rev + 1), _ => turn = scene.Caller.Call(node, queue.ReadPredecessor(waiter)));
        scene.RunFor(300);
        var unlock = scene.Caller.Call(node, new EtcdCall { DeleteRange = new DeleteRangeRequest { Key = owner.Key } });
        scene.Await(() => turn?.Response is TxnResponse { Responses: [_, { ResponseRange.Kvs: [] }] });
        Trips(turn!.CompletedNs - unlock.InvokedNs).ShouldBe(isAtPrimary ? 2 : 4);

        LeaderKey Enter(long lease)
        {
            scene.Await(scene.Caller.Call(node, EtcdScene.Grant(lease)));
            return queue.PlaceIn((TxnResponse)scene.Await(scene.Caller.Call(node, queue.Enter(lease, null))).Response!, out _);
        }
    }

    private static HistoryRequest PollFrom(long revision) => new(EtcdKeys.All, revision) { WaitMs = 1_000 };

    private static EtcdScene Distant()
    {
        var scene = new EtcdScene(1);
        scene.Cluster.Network.MinDelayNs = HopNs;
        scene.RunFor(500);
        return scene;
    }

    /// <summary>Disks and threads take far less than a hop.</summary>
    private static double Trips(long durationNs) => Math.Round((double)durationNs / HopNs) / 2;

    private static double TripsOf(EtcdScene scene, SeenCall call)
    {
        scene.Await(call).Response.ShouldNotBeNull($"{call}");
        return Trips(call.CompletedNs - call.InvokedNs);
    }
}
