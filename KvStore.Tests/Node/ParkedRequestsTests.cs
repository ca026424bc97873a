using KvStore.Core.Node.Requests;
using KvStore.Core.Node.Requests.Routing;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Simulation;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Node;

/// <summary>Requests that wait until a node can do them.</summary>
internal sealed class ParkedRequestsTests
{
    private const long Second = 1_000_000_000;

    [Test]
    public void One_host_cannot_take_all_places()
    {
        using var cluster = new SimCluster(1);
        var parked = new ParkedRequests();
        RequestToNode Of(ulong host) => new(
            cluster[1].Coordinator, new RequestContext { Sink = new SimReply(), Id = 1, DeadlineNs = Second, Client = new ClientAddress(host, 1) },
            FrameType.Get, default, new NodeId(1), isReplaceable: false);
        var taken = 0;
        while (parked.TryAdd(Of(1))) taken++;
        parked.TryAdd(Of(2)).ShouldBeTrue();
        parked.TakeDue(0).Count.ShouldBe(taken + 1);
        parked.TryAdd(Of(1)).ShouldBeTrue();
    }

    /// <summary>The write may never come, and a client can ask for an hour.</summary>
    [Test]
    public void A_get_that_waits_long_for_a_write_looks_for_it_less_and_less_often()
    {
        using var cluster = new SimCluster(1).Led();
        var looks = 0;
        foreach (var node in (int[])[1, 2, 3]) cluster.SchedulerOf(node).IsHeld = lane =>
        {
            if (lane.StartsWith("client-reads", StringComparison.Ordinal)) looks++;
            return false;
        };
        var get = cluster.Send(
            1, FrameType.Get, body => GetRequest.Encode(body, ReadConsistency.Nearest, "key"u8, new WireRevision(0, 0, ulong.MaxValue, 2)), timeoutMs: 60_000);
        cluster.World.RunFor(59 * Second);
        get.IsDone.ShouldBeFalse(get.ToString());
        looks.ShouldBeInRange(20, 100);
        cluster.Await(get).Error!.Code.ShouldBe(KvError.DeadlineExceeded);
    }
}
