using KvStore.Core.Health;
using KvStore.Protocol.Messages;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.Coordination;

/// <summary>Five nodes, of which the first stops for an upgrade and does not start again.</summary>
[TestFixture]
internal sealed class RolloutTests
{
    private const long Second = 1_000_000_000;

    [Test]
    public void A_rollout_stops_at_the_first_node_that_does_not_come_back([Values] bool othersLearnLate)
    {
        var options = SimCluster.SmallOptions with { DeadNodeTimeoutMs = 5_000 };
        using var cluster = new SimCluster(1, 5, 16, options).Led();
        for (var node = 1; node <= (othersLearnLate ? 1 : 5); node++) cluster[node].AwaitRestart(true);
        AwaitTurnOf(1, cluster);
        cluster.Kill(1);
        cluster.World.RunUntil(() => cluster.Running.All(node => node.Topology.Operations is [{ IsOpen: false }]), 120 * Second)
            .ShouldBeTrue(cluster.Told);
        if (othersLearnLate)
        {
            // This node forgets what it has seen, and still runs the old program.
            cluster.Kill(2);
            cluster.Restart(2);
        }

        foreach (var node in cluster.Running) node.AwaitRestart(true);
        cluster.World.RunUntil(() => HasTurn(2, cluster), 70 * Second).ShouldBeFalse();
        UpgradeNews.Of(cluster[2].Health!).ShouldContain("'sudo kvctl cluster leave sim1'");
        cluster.Await(cluster.SendChange(2, new ChangeRequest.Leave("sim1"))).Error.ShouldBeNull();
        cluster.World.RunUntil(() => HasTurn(2, cluster), 70 * Second).ShouldBeFalse();
        cluster[2].Health!.Level.ShouldBe(HealthLevel.Healthy);
        UpgradeNews.Of(cluster[2].Health!).ShouldContain("sim1 has not come back");

        // The operator does what the status says.
        cluster.Kill(4);
        cluster.Restart(4);
        AwaitTurnOf(2, cluster);
        cluster[4].Report().UptimeMs.ShouldBeGreaterThanOrEqualTo(60_000UL);
    }

    private static bool HasTurn(int node, SimCluster cluster) =>
        cluster[node].Health is { } health && RestartTurn.IsOf((ushort)node, health);

    private static void AwaitTurnOf(int node, SimCluster cluster) =>
        cluster.World.RunUntil(() => HasTurn(node, cluster), 90 * Second).ShouldBeTrue(cluster.Told);
}
