using KvStore.Core.Health;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.Sites;

/// <summary>What a node does with the replicas that a rebuild has removed while it was down.</summary>
internal sealed class StaleReplicaTests
{
    [Test]
    public void A_node_that_may_not_return_keeps_the_only_copy_of_its_zone([Values] bool isDiskFull)
    {
        using var scene = new SiteScene("aaab", preferred: ["a"]);
        var (cluster, had) = (scene.Cluster, scene.Value);
        scene.Pass(1);
        Rebuild(scene, 4);
        scene.WriteAll();
        scene.Change(new ChangeRequest.Pause());
        cluster.Restart(4);
        scene.Await(() => cluster.IsUp(4));
        if (isDiskFull) cluster.DiskOf(4).CapacityBytes = 0;
        scene.Pass(20);
        cluster[4].Replicas.ShouldBeEmpty();
        cluster[1].Health!.Level.ShouldBe(HealthLevel.Degraded);
        cluster[1].Health!.Sentence.ShouldContain("zone b has no current replica of 16 of 16 partitions");

        foreach (var node in (int[])[1, 2, 3]) cluster.Crash(node);
        scene.Pass(2);
        cluster.DiskOf(4).CapacityBytes = long.MaxValue;
        cluster.ForceRecovery(1, 2, 3);
        scene.Await(cluster.EveryPartitionIsLed);
        scene.Keys.Select(scene.ValueOf).ShouldAllBe(value => value == had);
    }

    [Test]
    public void Only_a_lack_of_space_and_a_live_replica_in_the_zone_drop_a_stale_one_before_the_return()
    {
        using var scene = new SiteScene("aaabb", preferred: ["a"]);
        var cluster = scene.Cluster;
        var held = cluster[4].Storage.Partitions.Count;
        Rebuild(scene, 4);
        scene.Change(new ChangeRequest.Pause());
        cluster.Crash(5);
        cluster.Restart(4);
        scene.Pass(3);
        LeaveSpare(cluster, 4, -(50 << 20));
        scene.Pass(5);
        cluster[4].Storage.Partitions.Count.ShouldBe(held);

        cluster.DiskOf(4).CapacityBytes = long.MaxValue;
        scene.Pass(2);
        cluster.Restart(5);
        scene.Pass(5);
        cluster[4].Storage.Partitions.Count.ShouldBe(held);

        LeaveSpare(cluster, 4, -(50 << 20));
        scene.Await(() => cluster[4].Storage.Partitions.Count == 0 && !HasTails(cluster, 4));
    }

    [Test]
    public void A_node_with_the_only_copies_of_its_zone_leaves_when_the_zone_has_others()
    {
        using var scene = new SiteScene("aaabb", preferred: ["a"]);
        var cluster = scene.Cluster;
        Rebuild(scene, 4);
        cluster.Crash(5);
        scene.AwaitRebuildOf("4 5");
        scene.Change(new ChangeRequest.Pause());
        cluster.Restart(4);
        scene.Pass(5);
        StopSafety.WithoutData(cluster[1].Health!, [4]).Unsaved!.ShouldHaveSingleItem().ShouldContain("the only copies");
        var held = cluster[4].Storage.Partitions.Count;
        var leave = scene.Change(new ChangeRequest.Leave("sim4")).Operation!;
        scene.Change(new ChangeRequest.Resume());
        scene.Pass(10);
        cluster[4].Storage.Partitions.Count.ShouldBe(held);
        OperationProgress.Of(leave, cluster[1].Health!).WaitsFor.ShouldHaveSingleItem().ShouldStartWith("sim4 keeps stale");

        cluster.Restart(5);
        scene.Await(() => !cluster.IsMember(4));
        cluster[5].Replicas.Count(replica => replica.Raft.Configuration.IsVoter(replica.Raft.Self)).ShouldBe(16);
    }

    [Test]
    public void An_operator_may_end_a_zone_that_has_only_stale_replicas()
    {
        using var scene = new SiteScene("aaab");
        Rebuild(scene, 4);
        scene.Change(new ChangeRequest.Pause());
        scene.Cluster.Restart(4);
        scene.Pass(5);
        scene.Change(new ChangeRequest.Leave("sim4")).Warnings.ShouldHaveSingleItem().ShouldStartWith("This ends the zone b");
        scene.Await(() => !scene.Cluster.IsMember(4));
    }

    /// <summary>The primary is cut off, so no other node gets its last entries, and other ones take their indexes.</summary>
    [Test]
    public void The_next_replica_does_not_inherit_uncommitted_entries()
    {
        using var scene = new SiteScene("aaab");
        var cluster = scene.Cluster;
        var key = scene.Keys.First(each => cluster.LeaderOf(each) == 4);
        var (strong, fast) = ($"{{{key}}}strong", $"{{{key}}}fast");
        foreach (var other in (ushort[])[1, 2, 3]) cluster.Network.Cut(new NodeId(4), new NodeId(other));
        for (var i = 0; i < 20; i++) cluster.Put(4, strong, "never committed");
        cluster.BodyOf(cluster.Put(4, fast, "acknowledged", WriteMode.Fast));
        Rebuild(scene, 4);
        cluster.Network.Heal();
        cluster.Restart(4);
        scene.Await(() => HasTails(cluster, 4));
        scene.AwaitBalance();

        cluster.LeaderOf(key).ShouldBe(4);
        cluster.Await(cluster.Get(4, strong, ReadConsistency.Nearest)).Value.ShouldBeNull();
        scene.ValueOf(fast).ShouldBe("acknowledged");
        cluster[4].Counters.SnapshotsInstalled.ShouldBe(0, "the log has all that the stale replicas lack");
        HasTails(cluster, 4).ShouldBeFalse();
    }

    /// <summary>With the large memtable, all stale data is in level 0.</summary>
    [Test]
    [Slow]
    public void A_disk_that_was_70_percent_full_suffices_for_a_return([Values(1 << 20, 32 << 20)] int memTableBytes)
    {
        var options = SimCluster.SmallOptions with
        {
            DeadNodeTimeoutMs = SiteScene.TimeoutMs,
            MemTableBytes = memTableBytes,
            Storage = new() { ReservedSpaceBytes = 13 << 20, BallastBytes = 0 },
        };
        using var scene = new SiteScene("aaab", preferred: ["a"], options: options);
        var cluster = scene.Cluster;
        Fill(scene, 600_000);
        LeaveSpare(cluster, 4, cluster[4].Storage.ReadStatistics().DataBytes * 3 / 7);
        var capacity = cluster.DiskOf(4).CapacityBytes;
        Rebuild(scene, 4);
        Fill(scene, 600_000);
        cluster.DiskOf(4).CapacityBytes = capacity;
        cluster.Restart(4);
        scene.AwaitBalance();
        cluster[4].Counters.SnapshotsInstalled.ShouldBe(16);
    }

    [Test]
    public void A_refused_return_is_degraded_without_a_break_and_begins_when_there_is_space()
    {
        var options = SimCluster.SmallOptions with { DeadNodeTimeoutMs = SiteScene.TimeoutMs, MemTableBytes = 32 << 20 };
        using var scene = new SiteScene("----", options: options);
        var cluster = scene.Cluster;
        Rebuild(scene, 4);

        // The node has space for each of these tables, but not for all.
        foreach (var suffix in (string[])["a", "b", "c"]) Fill(scene, 300_000, suffix);
        cluster.Restart(4);
        scene.Pass(1);
        LeaveSpare(cluster, 4, 7_000_000);
        scene.Pass(10);
        cluster.World.RunUntil(() => cluster[2].Health!.Level != HealthLevel.Degraded, 35 * SiteScene.Second)
            .ShouldBeFalse(cluster.Told);
        scene.Notes.ShouldHaveSingleItem().ShouldStartWith("Its return is refused, because sim4 would receive");

        cluster.DiskOf(4).CapacityBytes = long.MaxValue;
        scene.AwaitBalance();
    }

    [Test]
    public void A_stale_replica_never_answers_while_a_current_one_is_reachable(
        [Values("----", "aaab")] string zones, [Values] bool hasQuorum,
        [Values(ReadConsistency.Local, ReadConsistency.Nearest)] ReadConsistency consistency)
    {
        using var scene = new SiteScene(zones);
        var cluster = scene.Cluster;
        scene.Pass(1);
        Rebuild(scene, 4);
        scene.WriteAll();
        scene.Pass(1);
        foreach (var node in hasQuorum ? [] : (int[])[2, 3]) cluster.Crash(node);
        cluster.Restart(4);
        scene.Await(() => cluster.IsUp(4));
        var replies = new List<SimReply>();
        for (var round = 0; round < 80; round++)
        {
            replies.AddRange(scene.Keys.Select(key => cluster.Get(4, key, consistency)));
            cluster.World.RunFor(SiteScene.Second / 10);
        }

        replies.Select(reply => cluster.Await(reply).Error?.Message ?? reply.Value).Distinct().ShouldBe([scene.Value]);
        if (hasQuorum) return;
        cluster[1].Health!.Sentence.ShouldContain("16 of 16 partitions cannot reach a majority");
        cluster[1].Health!.Moves.ShouldBeEmpty();
    }

    /// <summary>The timeout is the default one. The first host has failed shortly before the others.</summary>
    [TestCase(new[] { 5, 4 })]
    [TestCase(new[] { 3, 2, 1 })]
    [TestCase(new[] { 5, 1, 4, 2, 3 })]
    [Slow]
    public void Hosts_that_boot_three_minutes_apart_after_a_long_outage_keep_their_replicas(int[] hosts)
    {
        using var scene = new SiteScene("aaabb", preferred: ["a"], options: SimCluster.SmallOptions);
        var cluster = scene.Cluster;
        cluster.Crash(hosts[0]);
        scene.Pass(150);
        foreach (var node in hosts[1..]) cluster.Crash(node);
        scene.Pass(150);
        foreach (var node in hosts.Reverse())
        {
            scene.Pass(180);
            cluster.Restart(node);
        }

        scene.AwaitBalance();
        scene.Topology.Operations.ShouldBeEmpty();
        cluster.Running.SelectMany(node => node.Replicas).ShouldAllBe(replica => replica.Raft.Self.IsSeed);
    }

    private static void Rebuild(SiteScene scene, int node)
    {
        scene.Cluster.Crash(node);
        scene.AwaitRebuildOf($"{node}");
    }

    private static bool HasTails(SimCluster cluster, int node) =>
        cluster.DiskOf(node).List($"{SimCluster.Directory}/store").Any(name => name.EndsWith(".tail", StringComparison.Ordinal));

    private static void LeaveSpare(SimCluster cluster, int node, long bytes) =>
        cluster.DiskOf(node).CapacityBytes = cluster.DiskOf(node).UsedBytes + cluster[node].Storage.ReservedSpaceBytes + bytes;

    /// <summary>Gives each partition a value that cannot be compressed, and flushes it.</summary>
    private static void Fill(SiteScene scene, int bytes, string suffix = "")
    {
        var value = new Random(1).GetString("abcdefghijklmnopqrstuvwxyz", bytes);
        foreach (var key in scene.Keys) scene.Cluster.BodyOf(scene.Cluster.Put(1, $"{{{key}}}{suffix}", value));
        scene.Pass(1);
        foreach (var node in scene.Cluster.Running) node.Storage.RequestFlush();
        scene.Pass(4);
    }
}
