using KvStore.Protocol.Messages;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.Sites;

internal sealed class PreferredZoneTests
{
    private static readonly Core.Node.Runtime.NodeOptions NoRebuild = SimCluster.SmallOptions;

    [Test]
    public void Slow_disks_in_the_whole_preferred_zone_move_no_primary_out_of_it([Range(1UL, 3UL)] ulong seed)
    {
        using var scene = new SiteScene("aaabb", seed, preferred: ["a"]);
        scene.Pass(15);
        var probe = new SimProbe(scene.Cluster, intervalMs: 400, timeoutMs: 30_000);
        foreach (var node in (int[])[1, 2, 3]) scene.Cluster.SchedulerOf(node).SyncDelayNs = 2 * SiteScene.Second;
        bool LeadsElsewhere() => scene.Cluster[4].PrimaryCount + scene.Cluster[5].PrimaryCount > 0;
        scene.Cluster.World.RunUntil(LeadsElsewhere, 30 * SiteScene.Second).ShouldBeFalse(scene.Cluster.Told);
        probe.LongestGapMs.ShouldBeLessThan(7_000);
    }

    /// <summary>At 300 ms, a zone that is not preferred would hand all its primaries over.</summary>
    [Test]
    public void A_distant_preferred_zone_leads_also_after_restarts([Values(30, 300)] int roundTripMs, [Range(1UL, 3UL)] ulong seed)
    {
        using var scene = new SiteScene("aab", seed, preferred: ["b"], options: NoRebuild);
        scene.Cluster.Network.Delay = (from, to, _) => from.Value == 3 || to.Value == 3 ? roundTripMs * 500_000L : 0;
        scene.Pass(40);
        scene.Cluster[3].PrimaryCount.ShouldBe(16);
        scene.Cluster.Kill(3);
        scene.WriteAll();
        scene.Cluster.Restart(3);
        scene.AwaitBalance();
        scene.Cluster[3].PrimaryCount.ShouldBe(16);
        scene.Cluster[3].Replicas.ShouldAllBe(replica => replica.Raft.Term.Value == 3, "one failover and one failback");
    }

    [Test]
    public void Leadership_stays_in_the_zone_when_a_node_fails_and_returns_to_any_of_its_nodes()
    {
        using var scene = new SiteScene("aab", preferred: ["a"], options: NoRebuild);
        var cluster = scene.Cluster;
        cluster.Kill(1);
        scene.WriteAll();
        scene.Await(() => cluster[2].PrimaryCount == 16, seconds: 15);

        // The distant node has led meanwhile, because the only other one was unhealthy.
        cluster.ClockOf(2).WallOffsetMs = 3_600_000;
        cluster.Restart(1);
        cluster.ClockOf(1).WallOffsetMs = -3_600_000;
        scene.Await(() => cluster[3].PrimaryCount == 16);
        cluster.Kill(1);
        cluster.ClockOf(2).WallOffsetMs = 0;
        scene.Await(() => cluster[2].PrimaryCount == 16, seconds: 120);
    }

    [Test]
    public void A_node_that_stops_hands_over_within_its_zone()
    {
        using var scene = new SiteScene("baa", preferred: ["a"], options: NoRebuild);
        scene.AwaitBalance();
        scene.Cluster[2].HandOver();
        scene.Cluster.World.RunUntil(() => scene.Cluster[1].PrimaryCount > 0, 3 * SiteScene.Second).ShouldBeFalse();
        scene.Cluster[3].PrimaryCount.ShouldBe(16);
    }

    [Test]
    public void The_second_preferred_zone_leads_while_the_first_is_down()
    {
        using var scene = new SiteScene("abc", preferred: ["c", "b"], options: NoRebuild);
        scene.Cluster.Crash(3);
        scene.Await(() => scene.Cluster[2].PrimaryCount == 16, seconds: 15);
    }

    /// <summary>Each step of a move is a configuration that some replica applies, so this sees all of them.</summary>
    [Test]
    public void No_step_of_a_regrouping_puts_a_majority_into_one_zone([Range(1UL, 2UL)] ulong seed)
    {
        using var scene = new SiteScene("---------", seed);
        scene.Change(new ChangeRequest.Rearrange { Zones = [.. scene.Topology.Members.Select((member, i) => (member.Name, $"z{i % 3}"))] });
        scene.AwaitBalance();
        scene.Change(new ChangeRequest.Rearrange { Regroups = true }).Replicas.ShouldBeGreaterThan(8U);
        scene.Await(() =>
        {
            var groups = scene.Cluster.Running.SelectMany(node => node.Replicas).Select(replica => replica.Status.Configuration);
            groups.All(group => group.Voters.DistinctBy(voter => scene.Topology.Find(voter.Node)!.Zone).Count() == 3).ShouldBeTrue();
            return scene.Topology.Operations.All(operation => !operation.IsOpen) && scene.Topology.Operations.Length == 2;
        });
    }
}
