using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Core.Ring;
using KvStore.Protocol.Messages;
using KvStore.Tests.Ring;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.Sites;

/// <summary>Members that stay down lose their replicas, and take them back when they return.</summary>
internal sealed class RebuildTests
{
    [Test]
    public void Five_nodes_survive_three_failures_in_turn_and_balance_themselves_afterwards()
    {
        using var scene = new SiteScene("-----");
        scene.Cluster.Crash(1);
        scene.AwaitRebuildOf("1");
        scene.Cluster.Crash(2);
        scene.AwaitRebuildOf("1 2");
        scene.Cluster.Crash(3);
        scene.Pass(5);
        scene.WriteAll();
        foreach (var node in (int[])[1, 2, 3]) scene.Cluster.Restart(node);
        scene.AwaitBalance();
        scene.Keys.Select(scene.ValueOf).ShouldAllBe(value => value == scene.Value);
    }

    [Test]
    public void A_late_cancellation_leaves_no_zone_without_replicas([Values] bool isRebuild)
    {
        using var scene = new SiteScene("aaab", options: SimCluster.SmallOptions);
        if (isRebuild) scene.Cluster.Crash(4);
        scene.Pass(5);
        var begun = scene.Change(isRebuild ? new ChangeRequest.Rebuild([]) : new ChangeRequest.Leave("sim4")).Operation!;
        var moved = new ClusterView { NowMs = begun.StartedMs };
        scene.Await(() => scene.Topology.Version >= begun.Id);

        var cancelled = Change.Apply(scene.Topology, new ChangeRequest.Cancel(begun.Id), moved).Topology;

        cancelled.Wanted.ReplicasOn(new NodeId(4)).ShouldBe(16);
    }

    [Test]
    public void Half_of_the_members_are_ready_and_agree_on_the_time_when_the_others_are_absent()
    {
        using var scene = new SiteScene("aaabbb", preferred: ["a"]);
        foreach (var node in (int[])[4, 5, 6]) scene.Cluster.Crash(node);
        scene.Pass(5);
        scene.Cluster.Running.ShouldAllBe(node => node.ReachesMostQuorums && !node.ReachesMajority);
        scene.Change(new ChangeRequest.Rebuild([]));
        scene.AwaitRebuildOf("4 5 6");
        scene.Cluster.Crash(1);
        scene.Cluster.Restart(1);
        scene.Await(() => scene.Cluster[1].Coordinator.ThisNode.Clock.IsAgreed);
        scene.Cluster.Crash(2);
        scene.Cluster.Crash(3);
        scene.Await(() => !scene.Cluster[1].ReachesMostQuorums);
    }

    [Test]
    public void A_restart_within_the_default_timeout_copies_nothing()
    {
        using var scene = new SiteScene("----", options: SimCluster.SmallOptions);
        scene.Cluster.Kill(2);
        scene.Pass(60);
        scene.Notes.ShouldHaveSingleItem().ShouldStartWith("Other nodes take its replicas in 4 min.");
        scene.Cluster.Restart(2);
        scene.AwaitBalance();
        scene.Topology.Version.ShouldBe(1UL);
    }

    /// <summary>Together they are a majority of the voters that one of them remembers.</summary>
    [Test]
    public void Two_nodes_with_stale_replicas_elect_no_primary_and_keep_their_fast_writes([Range(1UL, 3UL)] ulong seed)
    {
        using var scene = new SiteScene("-----", seed);
        var cluster = scene.Cluster;
        var shared = scene.Topology.Partitions.Where(partition => cluster.WantedOf(partition).Count(node => node.Value <= 2) == 2).ToList();
        cluster.Crash(1);
        scene.AwaitRebuildOf("1");
        cluster.Crash(2);
        scene.AwaitRebuildOf("1 2");
        scene.WriteAll();

        foreach (var (stale, other) in from stale in (ushort[])[1, 2] from other in (ushort[])[3, 4, 5] select (new NodeId(stale), new NodeId(other)))
        {
            cluster.Network.Cut(stale, other);
            cluster.Network.Cut(other, stale);
        }

        cluster.Restart(1);
        cluster.Restart(2);
        bool Leads(int node) => scene.Topology.Partitions.Any(partition => cluster[node].StatusOf(partition)?.Read().Role == RaftRole.Leader);
        cluster.World.RunUntil(() => Leads(1) || Leads(2), 15 * SiteScene.Second).ShouldBeFalse(cluster.Told);
        var fresh = Enumerable.Range(0, 999).Select(i => $"new{i}").First(key => shared.Contains(cluster.PartitionOf(key)));
        WriteReply.DecodeSingle(cluster.BodyOf(cluster.Put(2, fresh, "fast", WriteMode.Fast))).Detached.ShouldBeTrue();
        cluster.Await(cluster.Put(1, fresh, "strong")).Error.ShouldNotBeNull();

        cluster.Network.Heal();
        scene.AwaitBalance();
        scene.ValueOf(fresh).ShouldBe("fast");
        scene.Keys.Select(scene.ValueOf).ShouldAllBe(value => value == scene.Value);
    }

    [Test]
    public void A_zone_is_rebuilt_on_request_and_its_nodes_return_to_their_teams()
    {
        using var scene = new SiteScene("abcabc");
        var pairs = PlacementRules.Pairs(scene.Topology.Wanted);
        scene.Cluster.Crash(1);
        scene.Cluster.Crash(4);
        scene.Pass(10);
        scene.Notes.ShouldHaveSingleItem().ShouldContain("a whole zone is down");
        var reply = scene.Change(new ChangeRequest.Rebuild([]));
        (reply.Replicas, reply.Warnings[0]).ShouldBe((16U, "This includes the replicas of sim4."));
        scene.AwaitRebuildOf("1 4");
        scene.Cluster.Crash(2);
        scene.WriteAll();
        foreach (var node in (int[])[1, 2, 4]) scene.Cluster.Restart(node);
        scene.AwaitBalance();
        PlacementRules.Pairs(scene.Topology.Wanted).ShouldBe(pairs, ignoreOrder: true);
    }

    [Test]
    public void No_rebuild_begins_that_would_fill_a_disk()
    {
        using var scene = new SiteScene("----");
        var cluster = scene.Cluster;
        var random = new Random(1);
        foreach (var key in scene.Keys) cluster.BodyOf(cluster.Put(1, key, random.GetString("abcdefghijklmnopqrstuvwxyz", 400_000)));
        foreach (var node in cluster.Running) node.Storage.RequestFlush();
        scene.Pass(5);
        var disk = cluster.DiskOf(2);
        disk.CapacityBytes = disk.UsedBytes + (long)cluster[2].Report().ReserveBytes + 2_000_000;
        scene.Pass(5);
        cluster.Crash(4);
        scene.Pass(15);
        scene.Absent.ShouldBe("");
        scene.Notes.ShouldHaveSingleItem().ShouldStartWith("No automatic rebuild begins, because sim2 would receive");
        disk.CapacityBytes = long.MaxValue;
        scene.AwaitRebuildOf("4");
    }

    [Test]
    public void A_node_that_returns_unhealthy_takes_no_share()
    {
        using var scene = new SiteScene("----");
        scene.Cluster.Crash(4);
        scene.AwaitRebuildOf("4");
        scene.Cluster.ClockOf(4).WallOffsetMs = 3_600_000;
        scene.Cluster.Restart(4);
        scene.Pass(20);
        scene.Absent.ShouldBe("4");
        scene.Notes.ShouldHaveSingleItem().ShouldBe("It takes its share back when it has been healthy for 3 s.");
        scene.Cluster.ClockOf(4).WallOffsetMs = 0;
        scene.AwaitBalance();
    }

    [Test]
    public void An_absent_node_that_has_lost_its_state_rejoins_in_its_new_zone_with_a_share()
    {
        using var scene = new SiteScene("aabb");
        scene.Cluster.Crash(4);
        scene.AwaitRebuildOf("4");
        scene.Change(new ChangeRequest.Rearrange { Zones = [("sim4", "c")] });
        scene.Cluster.MarkStateLost(4);
        scene.Cluster.Restart(4);
        scene.Await(() => scene.Cluster.IsUp(5));
        scene.AwaitBalance();
        (scene.Topology.Members[^1].Zone, scene.Topology.Wanted.ReplicasOn(new NodeId(5))).ShouldBe(("c", 16));
    }
}
