using KvStore.Core.Health;
using KvStore.Core.Node.Runtime;
using KvStore.Protocol.Messages;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.Membership;

/// <summary>A cluster uses what a newer release can do: never while a member is away, or runs the older one.</summary>
[TestFixture]
internal sealed class UpgradeTests
{
    private const long Second = 1_000_000_000;

    /// <summary>A member counts as up until it has been silent for a second, and a change may take another two.</summary>
    private const long GraceNs = 3 * Second;

    private static readonly NodeOptions s_old = SimCluster.SmallOptions with { FeatureLevel = 7, TrialHourMs = 1 };

    [Test]
    public void The_level_rises_by_itself_when_all_have_run_the_newer_release_long_enough()
    {
        using var cluster = new SimCluster(1, 3, 16, s_old).Led(5 * Second);
        for (var node = 1; node <= 3; node++)
        {
            cluster.World.RunFor(20 * Second);
            LevelOf(cluster).Trial.ShouldBe((byte)7, "one is older");
            Upgrade(cluster, node);
        }

        // An hour takes a second here.
        cluster.World.RunUntil(() => LevelOf(cluster).TrialHours == 10, 30 * Second).ShouldBeTrue(cluster.Told);
        cluster.Kill(2);
        cluster.World.RunFor(30 * Second);
        LevelOf(cluster).TrialHours.ShouldBeInRange((ushort)10, (ushort)12, "it waits for the one that is away");
        cluster.Restart(2);
        cluster.World.RunUntil(() => LevelOf(cluster).Number == 8, (UpgradeNews.TrialHours + 60) * Second).ShouldBeTrue(cluster.Told);
        cluster.World.RunUntil(() => cluster.Running.All(node => node.Topology.Level == FeatureLevel.Of(8)), 2 * Second).ShouldBeTrue(cluster.Told);
    }

    [Test]
    public void However_nodes_come_and_go_the_level_waits_for_all([Range(1, 10)] int seed)
    {
        using var cluster = new SimCluster((ulong)seed, 3, 16, s_old).Led();
        var random = cluster.World.Random;
        var isNewer = new bool[4];
        var wasReadyNs = new long[4];

        // A step upgrades a given node with a chance of 1 in 60, so a seed may need many hundreds.
        for (var step = 0; step < 3_000 && LevelOf(cluster).Number == 7; step++)
        {
            var node = random.Next(1, 4);
            if (!cluster.IsUp(node))
            {
                isNewer[node] = random.Chance(3, 4);
                cluster.Options = s_old with { FeatureLevel = isNewer[node] ? (byte)8 : (byte)7 };
                cluster.Restart(node);
            }
            else if (random.Chance(1, 15)) cluster.Kill(node);
            else cluster.SendChange(node, new ChangeRequest.FinalizeUpgrade());

            cluster.World.RunFor(Second / 2);
            for (var member = 1; member <= 3; member++)
                if (cluster.IsUp(member) && isNewer[member]) wasReadyNs[member] = cluster.World.NowNs;
        }

        LevelOf(cluster).Number.ShouldBe((byte)8, "sooner or later all are there");
        for (var member = 1; member <= 3; member++) (cluster.World.NowNs - wasReadyNs[member]).ShouldBeLessThan(GraceNs, $"{member}: {cluster.Told}");
    }

    /// <summary>The member is up before its first report arrives. After a quick restart, the others still have the report of its older release.</summary>
    [Test]
    public void Finalizing_right_after_the_last_restart_succeeds([Values(0, 3)] int downSeconds, [Range(1, 6)] int seed)
    {
        using var cluster = new SimCluster((ulong)seed, 3, 16, s_old with { TrialHourMs = 3_600_000 }).Led(5 * Second);
        cluster.Options = cluster.Options with { FeatureLevel = 8 };
        foreach (var node in Enumerable.Range(seed, 3).Select(turn => 1 + (turn % 3)))
        {
            cluster.World.RunFor(5 * Second);
            cluster.Kill(node);
            cluster.World.RunFor(downSeconds * Second);
            cluster.Restart(node);
        }

        bool AllAreUp() => cluster.Running.All(node => cluster.Running.All(other => node.IsAlive(other.Self)));
        cluster.World.RunUntil(AllAreUp, 5 * Second).ShouldBeTrue(cluster.Told);
        cluster.Await(cluster.SendChange(1, new ChangeRequest.FinalizeUpgrade())).Error.ShouldBeNull(cluster.Told);
        cluster.World.RunUntil(() => LevelOf(cluster).Number == 8, 2 * Second).ShouldBeTrue(cluster.Told);
    }

    private static void Upgrade(SimCluster cluster, int node)
    {
        cluster.Options = s_old with { FeatureLevel = 8 };
        cluster.Kill(node);
        cluster.Restart(node);
    }

    private static FeatureLevel LevelOf(SimCluster cluster) =>
        cluster.Running.Select(node => node.Topology).DefaultIfEmpty(cluster.Topology).MaxBy(topology => topology.Version)!.Level;
}
