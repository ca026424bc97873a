using KvStore.Core.Health;
using KvStore.Core.Primitives;
using KvStore.Core.Ring;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.Failures;

/// <summary>The other nodes take over the replicas of a node that stays down.</summary>
internal sealed class AbsentNodeTests
{
    private const long Second = 1_000_000_000;
    private const int TimeoutMs = 5_000;

    [Test]
    public void A_retired_node_is_removed_when_others_have_its_data([Range(1, 3)] int seed)
    {
        using var cluster = Started(seed);
        for (var i = 0; i < 30; i++) cluster.Await(cluster.Put(1, $"k{i}", $"{i}")).Type.ShouldBe(FrameType.WriteReply);
        cluster.Crash(4);
        Retire(cluster);
        cluster.World.RunUntil(() => cluster.Running.All(node => node.Topology.Members.Length == 3), 120 * Second).ShouldBeTrue(cluster.Told);
        var operation = cluster[1].Topology.Operations.ShouldHaveSingleItem();
        (operation.Title, operation.Result).ShouldBe(("sim4 is down, so others take its data", OperationResult.Done));
        for (var partition = 0; partition < 16; partition++)
            cluster.Running.Count(node => node.StoreOf(new PartitionId((ushort)partition)) is not null).ShouldBe(Topology.ReplicasPerPartition);
        for (var i = 0; i < 30; i++) cluster.Await(cluster.Get(2, $"k{i}")).Value.ShouldBe($"{i}");
    }

    [Test]
    public void A_retired_node_that_returns_in_time_keeps_its_replicas([Range(1, 3)] int seed)
    {
        using var cluster = Started(seed);
        cluster.Crash(4);
        Retire(cluster);
        cluster.World.RunUntil(() => cluster[1].Topology.Operations.Length == 1, 60 * Second).ShouldBeTrue(cluster.Told);
        cluster.Restart(4);
        cluster.World.RunUntil(() => cluster.Running.All(node => node.Topology.Operations is [{ Result: OperationResult.Cancelled }]), 30 * Second)
            .ShouldBeTrue(cluster.Told);
        cluster[1].Topology.Members.Count(member => member.State == MemberState.Active).ShouldBe(4);
        cluster.World.RunFor(3L * TimeoutMs * 1_000_000);
        cluster[1].Topology.Operations.ShouldHaveSingleItem();
    }

    /// <summary>The cluster waits for a leaving node only if that fell silent after it was told to leave.</summary>
    [Test]
    public void An_operation_says_that_it_waits_for_a_silent_node_only_if_it_does([Values] bool isSilentBefore)
    {
        using var cluster = new SimCluster(1, nodes: 4, partitions: 16).Led(20 * Second);
        if (isSilentBefore) cluster.Crash(4);
        cluster.World.RunFor(5 * Second);
        cluster.Await(cluster.SendChange(1, new ChangeRequest.Pause())).Type.ShouldBe(FrameType.ChangeTopologyReply);
        cluster.Await(cluster.SendChange(1, new ChangeRequest.Leave("sim4"))).Type.ShouldBe(FrameType.ChangeTopologyReply);
        cluster.World.RunFor(Second);
        if (!isSilentBefore) cluster.Crash(4);
        cluster.World.RunFor(5 * Second);

        // What kvctl sees in the moment after the last move.
        var health = cluster[1].Health!;
        var moved = new ClusterHealth(health.Topology,
            [.. health.Members.Select(member => new MemberAnswer(member.Member, member.Status is { } status ? status with { Moves = [] } : null))]);
        OperationProgress.Of(health.Topology.Operations.Single(), moved).WaitsFor.Any(reason => reason.Contains("to stop waiting")).ShouldBe(!isSilentBefore);

        cluster.Await(cluster.SendChange(1, new ChangeRequest.Resume())).Type.ShouldBe(FrameType.ChangeTopologyReply);
        cluster.World.RunUntil(() => cluster[1].Topology.Members.Length == 3, 60 * Second).ShouldBe(isSilentBefore, cluster.Told);
    }

    private static void Retire(SimCluster cluster)
    {
        cluster.World.RunFor(TimeoutMs * 1_000_000L);
        cluster.Await(cluster.SendChange(1, new ChangeRequest.Retire("sim4"))).Error.ShouldBeNull();
    }

    private static SimCluster Started(int seed)
    {
        var options = SimCluster.SmallOptions with { DeadNodeTimeoutMs = 60_000 };
        var cluster = new SimCluster((ulong)seed, nodes: 4, partitions: 16, options);
        cluster.World.RunUntil(() => cluster.Running.All(node => node.HasCaughtUp) && cluster.EveryPartitionIsLed(), 20 * Second).ShouldBeTrue(cluster.Told);
        return cluster;
    }
}
