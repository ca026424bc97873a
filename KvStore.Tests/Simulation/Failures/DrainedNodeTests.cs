using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.Failures;

internal sealed class DrainedNodeTests
{
    private const long Second = 1_000_000_000;
    private const string Key = "key";

    [Test]
    public void A_drained_node_leads_nothing_until_it_restarts_or_may_lead_again([Values] bool isUndone)
    {
        using var cluster = new SimCluster(1);
        cluster.World.RunUntil(() => cluster.EveryPartitionIsLed() && cluster.Running.All(node => node.PrimaryCount > 0), 20 * Second).ShouldBeTrue();
        cluster.World.RunUntil(() => Drain(cluster, 2) == default, 20 * Second).ShouldBeTrue();
        cluster.World.RunFor(30 * Second);
        cluster[2].PrimaryCount.ShouldBe(0);
        cluster.EveryPartitionIsLed().ShouldBeTrue();
        if (isUndone) Drain(cluster, 2, isUndo: true);
        else
        {
            cluster.Kill(2);
            cluster.Restart(2);
        }

        cluster.World.RunUntil(() => cluster[2].PrimaryCount > 3, 120 * Second).ShouldBeTrue();
    }

    /// <summary>The operator deletes its data as soon as the drain has ended.</summary>
    [Test]
    public void A_drain_does_not_end_before_the_others_have_all_fast_writes([Values] bool restarts)
    {
        using var cluster = new SimCluster(1).Led(3 * Second);
        var primary = cluster.LeaderOf(Key);
        int[] others = [.. Enumerable.Range(1, 3).Where(node => node != primary)];
        foreach (var other in others) cluster.Network.Cut(new NodeId((ushort)primary), new NodeId((ushort)other));
        cluster.Await(cluster.Put(primary, Key, "value", WriteMode.Fast)).Written.Detached.ShouldBeFalse();
        cluster.World.RunFor(5 * Second);
        if (restarts)
        {
            cluster.Kill(primary);
            cluster.Restart(primary);
            cluster.World.RunFor(5 * Second);
        }

        Drain(cluster, primary).ShouldBe(new DrainReply(Led: 0, AtRiskWrites: 1));
        cluster.Network.Heal();
        cluster.World.RunUntil(() => Drain(cluster, primary) == default, 20 * Second).ShouldBeTrue(string.Join('\n', cluster.Timeline));
        cluster.Kill(primary);
        cluster.Await(cluster.Get(others[0], Key)).Value.ShouldBe("value", string.Join('\n', cluster.Timeline));
    }

    private static DrainReply Drain(SimCluster cluster, int node, bool isUndo = false)
    {
        var reply = cluster.Await(cluster.Send(node, FrameType.Drain, new DrainRequest(isUndo).Encode));
        reply.Type.ShouldBe(FrameType.DrainReply);
        return DrainReply.Decode(reply.Body);
    }
}
