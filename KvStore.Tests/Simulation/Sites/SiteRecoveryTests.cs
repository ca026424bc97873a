using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using KvStore.Tests.Simulation.Runs;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.Sites;

/// <summary>Nodes are destroyed at any moment of a rebuild, a return or a regrouping, and the operator follows the runbook.</summary>
internal sealed class SiteRecoveryTests
{
    private static readonly string[] Layouts = ["aaabb", "aabb", "-----", "aaabbb", "abcabc", "-------"];

    [Test]
    [Slow]
    public void A_forced_recovery_keeps_what_a_surviving_voter_has() =>
        SeededRuns.Check(nameof(SiteRecoveryTests), defaultSeeds: 24, Run, "forced recoveries", "with absent nodes", "with open operations");

    private static void Run(ulong seed, Action<string, long> count)
    {
        var random = new Prng(seed);
        var zones = Layouts[random.Next(Layouts.Length)];
        using var scene = new SiteScene(zones, seed, preferred: zones[0] != '-' && random.Chance(1, 2) ? [$"{zones[random.Next(zones.Length)]}"] : []);
        var cluster = scene.Cluster;
        var first = 1 + random.Next(zones.Length);
        cluster.Crash(first);
        scene.Await(() => scene.Absent != "");
        if (random.Chance(1, 2)) scene.AwaitRebuildOf($"{first}");
        scene.WriteAll();
        cluster.World.RunFor(SiteScene.Second / 2);
        if (random.Chance(1, 2))
        {
            cluster.Restart(first);
            if (random.Chance(1, 2)) scene.Await(() => scene.Absent == "");
        }

        if (cluster.IsUp(first) && scene.Absent == "" && random.Chance(1, 2)) cluster.SendChange(first, new ChangeRequest.Rearrange { Regroups = true });
        cluster.World.RunFor(random.Next(300) * 1_000_000L);

        // A voter that has run since before the last writes has them all.
        var zone = zones[random.Next(zones.Length)];
        int[] lost = [.. Enumerable.Range(1, zones.Length).Where(node => zone == '-' ? node > 1 && random.Chance(1, 2) : zones[node - 1] == zone)];
        var kept = scene.Keys.Where(key => scene.PrimaryOf(cluster.PartitionOf(key))?.StatusOf(cluster.PartitionOf(key))!.Configuration.Voters
            .Any(voter => voter.Node.Value != first && !lost.Contains(voter.Node.Value)) == true).ToList();
        if (zones is "aaabb" or "aaabbb") kept.Count.ShouldBeGreaterThan(0);
        var (hasAbsent, isMoving) = (scene.Absent != "", scene.Topology.Operations.Any(operation => operation.IsOpen));
        foreach (var node in lost) cluster.Crash(node);
        if (!lost.Contains(first) && !cluster.IsUp(first)) cluster.Restart(first);
        scene.Pass(2);
        if (scene.TryForceRecovery(lost))
        {
            count("forced recoveries", 1);
            count("with absent nodes", hasAbsent ? 1 : 0);
            count("with open operations", isMoving ? 1 : 0);
        }

        scene.Await(cluster.EveryPartitionIsLed);
        foreach (var key in kept) scene.ValueOf(key).ShouldBe(scene.Value, $"{key}\n{cluster.Told}");
        ReplaceLost(scene, lost);
        scene.AwaitBalance();
        scene.WriteAll();
    }

    private static void ReplaceLost(SiteScene scene, int[] lost)
    {
        var cluster = scene.Cluster;
        foreach (var name in lost.Select(node => $"sim{node}").Where(name => scene.Topology.Members.Any(member => member.Name == name)))
        {
            var host = cluster.AddHost($"new-{name}");
            scene.Await(() => cluster[scene.AnyNode].CanChangeMembers);
            cluster.BodyOf(host.Join(InitReply.Decode(cluster.BodyOf(cluster.HostOf(scene.AnyNode).Invite(name))).Invitation));
            scene.Await(() => host.Node is not null);
        }
    }
}
