using KvStore.Core.Primitives;
using KvStore.Core.Ring;
using KvStore.Protocol.Messages;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Ring;

/// <summary>Rebuilds, returns and the late removal of members that stay down.</summary>
internal sealed class AbsenceTests
{
    private const ulong Minute = 60_000;
    private const ulong Day = 24 * 60 * Minute;
    private const ulong Timeout = SettledCluster.TimeoutMs;

    [Test]
    public void Five_nodes_are_rebuilt_in_turn_and_take_their_shares_back()
    {
        var cluster = SettledCluster.Of("-----");
        cluster.Stop("n1");
        cluster.Pass(2 * Minute);
        cluster.NoteOn("n1").ShouldBe("Other nodes take its replicas in 3 min. To begin at once: 'sudo kvctl cluster rebuild'.");
        cluster.Pass((3 * Minute) - 1);
        cluster.Absent.ShouldBe("");
        cluster.Pass(1);
        Rebuild(cluster, "n2");
        Rebuild(cluster, "n3");
        (cluster.Absent, cluster.Topology.Members.Length, cluster.ReplicasOn("n3")).ShouldBe(("n1 n2", 5, 128));
        cluster.NoteOn("n1").ShouldBe("It takes its share back when it has been healthy for 60 s.");

        cluster.Start("n1", "n2", "n3");
        cluster.Pass(Minute - 5_000);
        cluster.NoteOn("n1").ShouldStartWith("It takes its share back in 5 s.");
        cluster.Pass(5_000);
        cluster.Absent.ShouldBe("");
        PlacementRules.Check(cluster.Topology);
        cluster.Topology.Operations[^1].Title.ShouldBe("n2 takes its share back");
    }

    [Test]
    public void A_zone_without_replicas_takes_them_back_within_seconds_however_often_it_fails()
    {
        var cluster = SettledCluster.Of("aaabbb");
        cluster.Apply(new ChangeRequest.Rebuild([])).Warnings.ShouldHaveSingleItem().ShouldContain("stop kvd there first");
        for (var round = 0; round < 3; round++)
        {
            cluster.Stop("n4", "n5", "n6");
            cluster.Apply(new ChangeRequest.Rebuild([]));
            cluster.Absent.ShouldBe("n4 n5 n6");
            cluster.Start("n4", "n5", "n6");
            cluster.Pass(5_000);
            cluster.Absent.ShouldBe("");
        }
    }

    [Test]
    public void The_wait_doubles_while_a_node_flaps_and_its_operations_erase_no_removal()
    {
        var cluster = SettledCluster.Of("-----");
        cluster.Apply(new ChangeRequest.Leave("n5"));
        for (var round = 0; round < 40; round++) WaitsFor(cluster, Minute << Math.Min(round, 6));
        Change.DepartureOf(cluster.Topology, "n5")!.Kind.ShouldBe(OperationKind.Leave);
        cluster.Topology.Operations.Length.ShouldBe(1 + Topology.MaxEndedOperations);
        cluster.Pass(Day);
        WaitsFor(cluster, Minute);

        static void WaitsFor(SettledCluster cluster, ulong ms)
        {
            Rebuild(cluster, "n2");
            cluster.Start("n2");
            cluster.Pass(ms - 1);
            cluster.Absent.ShouldBe("n2");
            cluster.Pass(1);
            cluster.Absent.ShouldBe("");
        }
    }

    [Test]
    public void A_node_that_flaps_waits_no_longer_than_others_if_it_is_needed_as_the_third()
    {
        var cluster = SettledCluster.Of("----");
        Rebuild(cluster, "n2");
        cluster.Start("n2");
        cluster.Pass(Minute);
        Rebuild(cluster, "n2");
        cluster.Stop("n1");
        cluster.Start("n2");
        cluster.Pass(Minute);
        cluster.Absent.ShouldBe("");
    }

    [Test]
    public void A_return_ends_a_rebuild_that_is_still_open_and_keeps_what_has_not_moved()
    {
        var cluster = SettledCluster.Of("-----");
        var before = cluster.Topology;
        cluster.Stop("n2");
        var rebuild = cluster.Begin(new ChangeRequest.Rebuild([])).Operation!;
        cluster.Adjust = view => view with { Unsettled = before.Partitions.ToDictionary(each => each, each => before.ReplicasOf(each).ToArray()) };
        cluster.Start("n2");
        cluster.Pass(Minute);
        cluster.Topology.Wanted.MovesFrom(before.Wanted).ShouldBe(0);
        cluster.Topology.Operations.Single(operation => operation.Id == rebuild.Id).Result.ShouldBe(OperationResult.Cancelled);
    }

    [TestCase("aaabbbccc", "n7 n8 n9", "a whole zone is down")]
    [TestCase("aaaaaaaaabbbbbbbbbcc", "n19 n20", "a whole zone is down")]
    [TestCase("---------", "n1 n2", "2 nodes are down at once")]
    public void What_may_be_a_network_partition_is_rebuilt_only_on_request(string zones, string names, string why)
    {
        var cluster = SettledCluster.Of(zones);
        var dead = names.Split(' ');
        cluster.Stop(dead);
        cluster.Pass(Day);
        cluster.Absent.ShouldBe("");
        cluster.NoteOn(dead[0]).ShouldBe($"No automatic rebuild begins, because {why}, which may be a network partition. "
            + "To move the replicas to the nodes that are up: 'sudo kvctl cluster rebuild'.");
        var held = dead.Sum(cluster.ReplicasOn);
        cluster.Apply(new ChangeRequest.Rebuild([])).Replicas.ShouldBeGreaterThanOrEqualTo((uint)held);
        (cluster.Absent, dead.Sum(cluster.ReplicasOn)).ShouldBe((names, 0));
        cluster.Topology.Operations.Select(operation => (operation.Name, operation.Result)).ShouldBe(dead.Select(name => (name, OperationResult.Done)));
    }

    [Test]
    public void The_nodes_of_a_zone_return_together()
    {
        var cluster = SettledCluster.Of("aaabbbccc");
        cluster.Stop("n7", "n8", "n9");
        cluster.Apply(new ChangeRequest.Rebuild([]));
        cluster.Start("n7");
        cluster.Pass(40_000);
        cluster.Start("n8", "n9");
        cluster.Pass(4_000);
        cluster.Absent.ShouldBe("n7 n8 n9");
        cluster.Pass(1_000);
        cluster.Absent.ShouldBe("");
    }

    [Test]
    public void The_plan_of_a_leave_names_dead_receivers()
    {
        var cluster = SettledCluster.Of("abcabcabc");
        cluster.Stop("n1", "n4", "n7");
        var warning = cluster.Begin(new ChangeRequest.Leave("n1")).Warnings.ShouldHaveSingleItem();
        warning.ShouldStartWith("n4 and n7 are down, and would receive");
        warning.ShouldEndWith("'sudo kvctl cluster rebuild'.");
        cluster.Apply(new ChangeRequest.Rebuild([]));
        cluster.Topology.Operations.ShouldAllBe(operation => operation.Result == OperationResult.Done);
    }

    [Test]
    public void A_member_is_removed_when_its_tombstones_are_given_up_or_by_a_leave()
    {
        var cluster = SettledCluster.Of("-----");
        Rebuild(cluster, "n1");
        Rebuild(cluster, "n2");
        cluster.Stop("n3");
        cluster.Apply(new ChangeRequest.Leave("n2")).Replicas.ShouldBe(0U);
        cluster.Start("n3");
        cluster.Pass((7 * Day) - Timeout - 1);
        cluster.Absent.ShouldBe("n1");
        cluster.Pass(1);
        cluster.Topology.Members.Select(member => member.Name).ShouldBe(["n3", "n4", "n5"]);
    }

    [Test]
    public void A_jump_of_the_clocks_removes_no_absent_member()
    {
        var cluster = SettledCluster.Of("----");
        Rebuild(cluster, "n1");
        var later = cluster.View with { NowMs = cluster.NowMs + (9 * Day) };
        DeadNodePolicy.Next(cluster.Topology, later, new Dictionary<NodeId, ulong> { [new(1)] = 60 * Minute }, Timeout).ShouldBeNull();
    }

    [Test]
    public void Joins_leaves_and_cancellations_finish_while_a_node_is_absent()
    {
        var cluster = SettledCluster.Of("-----");
        Rebuild(cluster, "n1");
        cluster.Apply(new ChangeRequest.Join(SettledCluster.Node("x")));
        cluster.Apply(new ChangeRequest.Cancel(cluster.Begin(new ChangeRequest.Join(SettledCluster.Node("y"))).Operation!.Id));
        cluster.Apply(new ChangeRequest.Cancel(cluster.Begin(new ChangeRequest.Leave("n2")).Operation!.Id));
        cluster.Apply(new ChangeRequest.Leave("n3"));
        cluster.Apply(new ChangeRequest.Leave("n4"));
        cluster.Topology.Operations.ShouldAllBe(operation => !operation.IsOpen);
        (cluster.Absent, cluster.ReplicasOn("n1")).ShouldBe(("n1", 0));
        Should.Throw<ChangeRefusedException>(() => cluster.Apply(new ChangeRequest.Leave("n5"))).Message.ShouldContain("Start n1");
        Should.Throw<ChangeRefusedException>(() => cluster.Apply(new ChangeRequest.FinalizeUpgrade())).Message.ShouldContain("cluster leave n1");
    }

    [Test]
    public void An_automatic_rebuild_does_not_fill_a_disk_and_an_operator_is_warned()
    {
        var cluster = SettledCluster.Of("----");
        cluster.Adjust = view => view with { ReplicaBytes = 1 << 20, SpareBytes = new Dictionary<NodeId, long> { [new NodeId(3)] = 40 << 20 } };
        cluster.Stop("n1");
        var refusal = Should.Throw<ChangeRefusedException>(() => cluster.Pass(Timeout));
        refusal.Code.ShouldBe(KvError.DiskFull);
        var received = 128 - cluster.ReplicasOn("n3");
        refusal.Message.ShouldBe(
            $"n3 would receive {received}.0 MiB, and has only 40.0 MiB of disk space to spare, but should have {2 * received}.0 MiB");
        cluster.Apply(new ChangeRequest.Rebuild([])).Warnings.ShouldHaveSingleItem().ShouldStartWith(refusal.Message);
    }

    [TestCase(128, 0, true)]
    [TestCase(8, 120, true)]
    [TestCase(8, 119, false)]
    public void A_node_returns_if_its_share_fits_in_the_place_of_its_stale_replicas(int spare, int stale, bool fits)
    {
        var cluster = SettledCluster.Of("aaab");
        cluster.Stop("n4");
        cluster.Pass(Timeout);
        cluster.Adjust = view => view with
        {
            ReplicaBytes = 1 << 20,
            SpareBytes = new Dictionary<NodeId, long> { [new NodeId(4)] = spare << 20 },
            DataBytes = new Dictionary<NodeId, long> { [new NodeId(4)] = stale << 20 },
        };
        cluster.Start("n4");
        if (fits) cluster.Pass(Timeout);
        else Should.Throw<ChangeRefusedException>(() => cluster.Pass(Timeout)).Code.ShouldBe(KvError.DiskFull);
        cluster.Absent.ShouldBe(fits ? "" : "n4");
    }

    [Test]
    public void A_node_without_space_does_not_block_the_return_of_another([Values("-----", "aaabb")] string zones)
    {
        var cluster = SettledCluster.Of(zones);
        cluster.Stop("n4", "n5");
        cluster.Apply(new ChangeRequest.Rebuild([]));
        cluster.Adjust = view =>
            view with { ReplicaBytes = 1 << 20, SpareBytes = new Dictionary<NodeId, long> { [new NodeId(4)] = 0 } };
        cluster.Start("n4", "n5");
        Should.Throw<ChangeRefusedException>(() => cluster.Pass(Timeout)).Message.ShouldStartWith("n4 would receive");
        cluster.Absent.ShouldBe("n4");
    }

    [TestCase("aaab", true)]
    [TestCase("aabc", true)]
    [TestCase("aabb", false)]
    [TestCase("abcd", false)]
    public void Only_an_operator_removes_the_last_node_of_a_zone_that_is_needed(string zones, bool stays)
    {
        var cluster = SettledCluster.Of(zones);
        cluster.Stop("n4");
        cluster.Pass(Timeout);
        cluster.Pass(cluster.View.TombstoneMs);
        cluster.Topology.Members.Length.ShouldBe(stays ? 4 : 3);
    }

    [Test]
    public void A_plan_adds_up_the_real_sizes()
    {
        var cluster = SettledCluster.Of("------");
        var large = cluster.Topology.Partitions.First(partition => cluster.Topology.ReplicasOf(partition).Contains(cluster["n1"].Id));
        var sizes = cluster.Topology.Partitions.ToDictionary(partition => partition, partition => partition == large ? 100L << 20 : 0);
        cluster.Adjust = view => view with { ReplicaBytes = 1 << 20, Sizes = sizes };
        var reply = cluster.Apply(new ChangeRequest.Leave("n1"));
        (reply.Bytes, reply.Operation!.Bytes, reply.Seconds).ShouldBe((100UL << 20, 100UL << 20, 102U));
    }

    [Test]
    public void An_operator_decides_over_the_policy()
    {
        var cluster = SettledCluster.Of("-----");
        cluster.Stop("n1");
        cluster.Apply(new ChangeRequest.Pause());
        cluster.Pass(Timeout);
        cluster.NoteOn("n1").ShouldMatch("^No automatic rebuild begins, because moves are paused.*op resume', and then");
        cluster.Apply(new ChangeRequest.Resume());
        cluster.Apply(new ChangeRequest.Cancel(cluster.Begin(cluster.Next!).Operation!.Id));
        cluster.Pass(Timeout - 1);
        cluster.Absent.ShouldBe("");
        cluster.Pass(1);
        cluster.Apply(new ChangeRequest.Rebalance([])).Operation.ShouldBeNull();
        cluster.Start("n1");
        cluster.Apply(new ChangeRequest.Rebalance([])).Replicas.ShouldBe((uint)cluster.ReplicasOn("n1"));
        cluster.Absent.ShouldBe("");
    }

    [Test]
    public void A_request_that_arrives_late_or_twice_changes_nothing()
    {
        var cluster = SettledCluster.Of("-----");
        Rebuild(cluster, "n1");
        var before = cluster.Topology;
        cluster.Begin(new ChangeRequest.Rebuild(["n1", "n2"]));
        cluster.Begin(new ChangeRequest.Return(["n1", "n2"]));
        cluster.Topology.ShouldBeSameAs(before);
    }

    private static void Rebuild(SettledCluster cluster, string name)
    {
        cluster.Stop(name);
        cluster.Pass(Timeout);
    }
}
