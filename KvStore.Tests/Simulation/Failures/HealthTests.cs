using KvStore.Core.Health;
using KvStore.Core.Node;
using KvStore.Core.Node.Requests.Admin;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.Failures;

/// <summary>The nodes say that the cluster is healthy when it is, and only then.</summary>
[TestFixture]
internal sealed class HealthTests
{
    private const long Second = 1_000_000_000;

    [Test]
    public void A_cluster_under_load_whose_replicas_are_a_moment_behind_is_healthy()
    {
        using var cluster = Healthy();
        for (var i = 0; i < 3_000; i++)
        {
            cluster.Put(1 + (i % 3), $"k{i}", "v", i % 2 == 0 ? WriteMode.Fast : WriteMode.Strong);
            cluster.World.RunFor(Second / 300);
            States(cluster).ShouldBe([.. Enumerable.Repeat("healthy: up up up", 3)]);
        }
    }

    [Test]
    public void A_full_disk_is_not_healthy()
    {
        using var cluster = Healthy();
        cluster.DiskOf(2).CapacityBytes = cluster.DiskOf(2).UsedBytes + (100L << 20);
        cluster.World.RunFor(5 * Second);
        States(cluster).ShouldAllBe(state => state.EndsWith(": up full up", StringComparison.Ordinal));
        var status = cluster[2].Report();
        status.FreeBytes.ShouldBeLessThan(status.ReserveBytes);
        cluster.DiskOf(2).CapacityBytes = long.MaxValue;
        cluster.World.RunUntil(() => IsHealthy(cluster), 30 * Second).ShouldBeTrue(Told(cluster));
    }

    [Test]
    public void A_disk_that_hangs_on_an_idle_node_is_not_healthy()
    {
        using var cluster = Healthy();
        cluster.World.RunFor(30 * Second);
        cluster.SchedulerOf(3).IsHeld = lane => lane == "wal";
        cluster.World.RunUntil(() => States(cluster).All(state => state.StartsWith("degraded", StringComparison.Ordinal)), 14 * Second)
            .ShouldBeTrue(Told(cluster));
        StopSafety.Of(cluster[1].Health!, [2]).IsSafe.ShouldBeFalse();
    }

    /// <summary>All nodes are up, but one has what would be lost with it.</summary>
    [Test]
    public void Fast_writes_that_are_not_merged_yet_are_not_healthy()
    {
        using var cluster = Healthy();
        foreach (var other in (ushort[])[1, 2]) cluster.Network.Cut(new NodeId(3), new NodeId(other));
        cluster.World.RunFor(5 * Second);
        cluster.Await(cluster.Put(3, "key", "alone", WriteMode.Fast)).Written.Detached.ShouldBeTrue();
        cluster.Network.IsLost = (_, _, frame) => frame == PeerFrame.Merge;
        cluster.Network.Heal();
        cluster.World.RunUntil(() => States(cluster).All(state => state == "degraded: up up merging"), 9 * Second).ShouldBeTrue(Told(cluster));
        cluster[1].Health!.Sentence.ShouldStartWith("sim3 has 1 fast write that no other node has, the oldest from ");
        cluster.Network.IsLost = (_, _, _) => false;
        cluster.World.RunUntil(() => IsHealthy(cluster), 30 * Second).ShouldBeTrue(Told(cluster));
    }

    /// <summary>The clocks are right again, and the nodes were restarted. Only the log knows.</summary>
    [Test]
    public void Says_that_records_expire_late_while_the_log_is_ahead_of_the_clocks()
    {
        using var cluster = Healthy();
        foreach (var node in (int[])[1, 2]) cluster.ClockOf(node).WallOffsetMs = 60_000;
        cluster.World.RunFor(3 * Second);
        cluster.Await(cluster.Put(1, "key", "v")).Type.ShouldBe(FrameType.WriteReply);
        foreach (var node in (int[])[1, 2]) cluster.ClockOf(node).WallOffsetMs = 0;
        for (var node = 1; node <= 3; node++) cluster.Kill(node);
        for (var node = 1; node <= 3; node++) cluster.Restart(node);
        cluster.World.RunFor(10 * Second);
        cluster.Running.All(ExpiresLate).ShouldBeTrue(Told(cluster));
        cluster.World.RunUntil(() => !cluster.Running.Any(ExpiresLate), 60 * Second).ShouldBeTrue(Told(cluster));
        IsHealthy(cluster).ShouldBeTrue(Told(cluster));

        static bool ExpiresLate(KvNode node) => node.Health!.Sentence.Contains("; records expire up to ", StringComparison.Ordinal);
    }

    [Test]
    public void Says_that_records_expire_late_while_the_only_two_clocks_differ()
    {
        using var cluster = Healthy();
        for (var node = 1; node <= 3; node++) cluster.Kill(node);
        cluster.ClockOf(2).WallOffsetMs = 3_600_000;
        for (var node = 1; node <= 2; node++) cluster.Restart(node);
        cluster.World.RunFor(10 * Second);
        cluster[1].Health!.ExpiresLate.ShouldBeTrue(Told(cluster));
        cluster.ClockOf(2).WallOffsetMs = 0;
        cluster.World.RunUntil(() => !cluster[1].Health!.ExpiresLate, 10 * Second).ShouldBeTrue(Told(cluster));
    }

    /// <summary>The age of such a write cannot be told from the log then.</summary>
    [Test]
    public void Names_writes_that_only_one_node_has_while_the_log_is_ahead_of_the_clocks()
    {
        using var cluster = Healthy();
        foreach (var node in (int[])[1, 2]) cluster.ClockOf(node).WallOffsetMs = 60_000;
        cluster.World.RunFor(3 * Second);
        var primary = cluster.LeaderOf("key");
        cluster.Await(cluster.Put(primary, "key", "v")).Type.ShouldBe(FrameType.WriteReply);
        foreach (var node in (int[])[1, 2]) cluster.ClockOf(node).WallOffsetMs = 0;
        cluster.World.RunFor(3 * Second);
        cluster.Network.IsLost = (from, to, _) => from.Value == primary || to.Value == primary;
        cluster.World.RunFor(5 * Second);
        cluster.Await(cluster.Put(primary, "key", "w", WriteMode.Fast)).Written.Detached.ShouldBeTrue();
        cluster.World.RunFor(3 * Second);
        cluster[primary].Report().DetachedOldestMs.ShouldBeInRange(2_000ul, 3_100ul);
    }

    /// <summary>The topology then wants their data on others, which do not have it.</summary>
    [Test]
    public void Lost_nodes_are_still_missing_after_an_operator_has_told_them_to_leave([Range(1, 3)] int seed)
    {
        using var cluster = new SimCluster((ulong)seed, nodes: 5).Led(3 * Second);
        bool Has(int partition, int node) => cluster.Topology.ReplicasOf(new PartitionId((ushort)partition)).Contains(new NodeId((ushort)node));
        int LosesMajority(int one, int other) => Enumerable.Range(0, 16).Count(partition => Has(partition, one) && Has(partition, other));
        var (first, second) = Enumerable.Range(1, 5).SelectMany(one => Enumerable.Range(one + 1, 5 - one).Select(other => (one, other)))
            .First(pair => LosesMajority(pair.one, pair.other) > 0 && !(Has(0, pair.one) && Has(0, pair.other)));
        var lost = Enumerable.Range(0, 1_000).Select(i => $"k{i}")
            .First(key => Has(cluster.PartitionOf(key).Value, first) && Has(cluster.PartitionOf(key).Value, second));
        var expected = $"{LosesMajority(first, second)} of 16 partitions cannot reach a majority, and refuse strong writes and quorum reads";
        cluster.Kill(first);
        cluster.Kill(second);
        cluster.World.RunFor(5 * Second);
        foreach (var node in (int[])[first, second])
            cluster.Await(cluster.SendChange(cluster.Running.First().Self.Value, new ChangeRequest.Leave($"sim{node}")))
                .Type.ShouldBe(FrameType.ChangeTopologyReply);
        cluster.World.RunFor(10 * Second);
        foreach (var node in cluster.Running)
        {
            node.Health!.Sentence.ShouldContain(expected, Case.Sensitive, Told(cluster));
            node.Health.Advice.ShouldContain($"cluster recover --lost sim{first} --lost sim{second}");
            var from = cluster.World.NowNs;
            cluster.Await(cluster.Put(node.Self.Value, lost, "strong")).Error!.Code.ShouldBe(KvError.NoQuorum);
            (cluster.World.NowNs - from).ShouldBeLessThan(Second / 10);
            cluster.Await(cluster.Put(node.Self.Value, lost, "fast", WriteMode.Fast)).Written.Detached.ShouldBeTrue();
        }
    }

    [Test]
    public void Unhealthy_nodes_still_answer_local_reads()
    {
        using var cluster = Healthy();
        for (var node = 1; node <= 3; node++) cluster.SchedulerOf(node).LaneDelays["wal"] = 3 * Second / 2;
        for (var i = 0; i < 20; i++) cluster.Put(1, $"k{i}", "v");
        cluster.World.RunUntil(() => cluster.Running.All(node => node.Health!.Members.All(member => !member.IsWell)), 20 * Second).ShouldBeTrue(Told(cluster));
        Explained(cluster, "k1").LocalRead.Possible.ShouldBeTrue(Told(cluster));
    }

    /// <summary>It takes a second to miss the node, and at most another one until the next judgement. The report of the third node adds nothing.</summary>
    [Test]
    public void A_dead_node_is_called_down_within_two_and_a_half_seconds([Range(0, 900, 100)] int phaseMs)
    {
        using var cluster = Healthy();
        cluster.World.RunFor(phaseMs * Second / 1000);
        cluster.Kill(2);
        cluster.World.RunFor(5 * Second / 2);
        States(cluster).ShouldAllBe(state => state.EndsWith(": up down up", StringComparison.Ordinal), Told(cluster));
    }

    [Test]
    public void Explain_says_what_a_fast_write_would_meet()
    {
        using var cluster = Healthy(1);
        Explained(cluster, "k").FastWrite.Why.ShouldEndWith("is primary and answers when its own log has the write");
        cluster.Kill(2);
        cluster.Kill(3);
        cluster.World.RunFor(5 * Second);
        var alone = Explained(cluster, "k");
        (alone.StrongWrite.Possible, alone.FastWrite.Possible).ShouldBe((false, true));
        alone.FastWrite.Why.ShouldContain("merged later");
        cluster[1].Coordinator.IsLockedOut = true;
        Explained(cluster, "k").FastWrite.Possible.ShouldBeFalse();
    }

    [Test]
    public void A_replica_whose_disk_hangs_does_not_count_towards_a_majority([Range(1, 3)] int seed)
    {
        using var cluster = Healthy((ulong)seed);
        cluster.SchedulerOf(3).IsHeld = lane => lane == "wal";
        for (var i = 0; i < 50; i++) cluster.Put(1 + (i % 2), $"k{i}", "v");
        cluster.World.RunUntil(() => States(cluster).Take(2).All(state => state == "degraded: up up not_storing"), 8 * Second).ShouldBeTrue(Told(cluster));
        cluster[1].Health!.Sentence.ShouldEndWith("everything works, but 16 of 16 partitions would refuse strong writes after one more failure");
        Explained(cluster, "k1").ShouldSatisfyAllConditions(
            reply => reply.StrongWrite.Possible.ShouldBeTrue(),
            reply => reply.StrongWrite.Why.ShouldEndWith("2 of 3 replicas can store writes"),
            reply => reply.FastWrite.Possible.ShouldBeTrue());
        cluster[3].PendingSyncNs.ShouldBeGreaterThan(2 * Second);

        cluster.Kill(2);
        cluster.World.RunFor(3 * Second);
        States(cluster)[0].ShouldBe("critical: up down not_storing", Told(cluster));
        cluster[1].Health!.Sentence.ShouldEndWith("16 of 16 partitions refuse strong writes, because fewer than two of their replicas can store them");
        Explained(cluster, "k1").StrongWrite.Possible.ShouldBeFalse();

        // The first writes may not know it yet; later ones are refused at once, and without effect.
        var key = Enumerable.Range(0, 50).Select(i => $"k{i}")
            .First(k => cluster.Running.Any(n => n.StatusOf(cluster.PartitionOf(k))!.Read().Role == Core.Raft.RaftRole.Leader));
        cluster.Await(cluster.Put(1, key, "lost?"));
        cluster.World.RunFor(2 * Second);
        var from = cluster.World.NowNs;
        cluster.Await(cluster.Put(1, key, "refused")).Error.ShouldNotBeNull().ShouldSatisfyAllConditions(
            error => error.Code.ShouldBe(KvError.NoQuorum), error => error.Outcome.ShouldBe(Outcome.NotApplied));
        (cluster.World.NowNs - from).ShouldBeLessThan(Second / 10);

        cluster.SchedulerOf(3).IsHeld = _ => false;
        cluster.World.RunUntil(() => cluster.Put(1, key, "again") is var put && cluster.Await(put).Type == FrameType.WriteReply, 5 * Second)
            .ShouldBeTrue(Told(cluster));
        cluster.Restart(2);
        cluster.World.RunUntil(() => IsHealthy(cluster), 60 * Second).ShouldBeTrue(Told(cluster));
    }

    [Test]
    public void A_cluster_that_has_just_started_is_starting_and_nothing_worse([Range(1, 3)] int seed)
    {
        using var cluster = new SimCluster((ulong)seed);
        for (var i = 0; i < 100; i++)
        {
            cluster.World.RunFor(Second / 20);
            States(cluster).ShouldAllBe(state => !state.Contains("down") && !state.Contains("cut") && !state.Contains("silent"), Told(cluster));
            var answers = DescribeTopology.Now(cluster[1].Coordinator.ThisNode, cluster[1].Coordinator.Heartbeats);
            new ClusterHealth(answers, [.. answers.Members.Select(member => new MemberAnswer(member, cluster[member.Node].Report()))])
                .Members.ShouldAllBe(member => member.State <= HealthState.CatchingUp);
        }
    }

    /// <summary>Another program takes the space that the node frees. Otherwise the log would continue until the node's tables have filled that space.</summary>
    [Test]
    public void A_disk_too_full_for_the_log_is_told_from_one_that_is_only_full([Range(1, 3)] int seed)
    {
        using var cluster = Healthy((ulong)seed);
        cluster.DiskOf(3).CapacityBytes = cluster.DiskOf(3).UsedBytes;
        cluster.World.RunUntil(() => States(cluster)[0] == "degraded: up up full", 20 * Second).ShouldBeTrue(Told(cluster));
        var random = new Random(1);
        for (var i = 0; i < 600 && States(cluster)[0] != "degraded: up up not_storing"; i++)
        {
            cluster.Put(1 + (i % 2), $"k{i}", Noise(random));
            cluster.World.RunFor(Second / 50);
            cluster.DiskOf(3).CapacityBytes = cluster.DiskOf(3).UsedBytes;
        }

        cluster[1].Health!.Sentence.ShouldStartWith("sim3 cannot store anything, because its disk is full; everything works, but 16 of 16 partitions",
            Case.Sensitive, Told(cluster));
        cluster.DiskOf(3).CapacityBytes = long.MaxValue;
        cluster.World.RunUntil(() => IsHealthy(cluster), 60 * Second).ShouldBeTrue(Told(cluster));
    }

    [Test]
    public void The_state_that_a_node_reported_before_it_stopped_is_not_shown_afterwards()
    {
        using var cluster = Healthy();
        cluster[2].HandOver();
        cluster.World.RunUntil(() => States(cluster)[0].EndsWith("up stopping up", StringComparison.Ordinal), 3 * Second).ShouldBeTrue(Told(cluster));
        cluster.Kill(2);
        cluster.World.RunFor(3 * Second);
        cluster[1].ConditionOf(new NodeId(2)).ShouldBe(NodeCondition.None);
    }

    [Test]
    public void A_node_that_was_away_is_waited_for_until_it_has_everything([Range(1, 5)] int seed)
    {
        using var cluster = Healthy((ulong)seed);
        cluster.Kill(3);
        for (var i = 0; i < 400; i++) cluster.Await(cluster.Put(1 + (i % 2), $"k{i}", new string('v', 4_000))).Type.ShouldBe(FrameType.WriteReply);
        cluster.World.RunFor(3 * Second);
        States(cluster).ShouldAllBe(state => state == "degraded: up up down");

        // It gets what it lacks at 200 KB a second, so this takes a while.
        cluster.Network.BytesPerSecond = (_, to) => to.Value == 3 ? 200_000 : 0;
        cluster.Restart(3);
        cluster.World.RunFor(3 * Second);
        States(cluster).Take(2).ShouldAllBe(state => state == "degraded: up up catching_up");
        cluster.World.RunUntil(() => IsHealthy(cluster), 60 * Second).ShouldBeTrue(Told(cluster));
        Missing(cluster, 3).ShouldBe(0);
        cluster[3].HasCaughtUp.ShouldBeTrue();
    }

    [Test]
    public void A_node_that_restarts_at_once_is_not_called_healthy_before_it_is([Range(1, 10)] int seed)
    {
        using var cluster = Healthy((ulong)seed);
        for (var i = 0; i < 100; i++) cluster.Put(1 + (i % 2), $"k{i}", "v", WriteMode.Fast);
        cluster.Kill(3);
        for (var i = 0; i < 100; i++) cluster.Put(1 + (i % 2), $"k{i}", "w", WriteMode.Fast);
        cluster.World.RunFor(Second / 5);
        cluster.Restart(3);
        cluster[3].Report().State.ShouldBe(NodeState.Starting);
        cluster.World.RunUntil(() => cluster[3].HasCaughtUp, 10 * Second).ShouldBeTrue(Told(cluster));
        Missing(cluster, 3).ShouldBe(0);
    }

    [Test]
    public void A_node_with_an_old_copy_of_its_directory_is_missing_whatever_it_says([Range(1, 5)] int seed)
    {
        using var cluster = Healthy((ulong)seed);
        cluster.Failed = (node, _) => cluster.Kill(node);
        cluster.Await(cluster.Put(1, "old", "v"));
        cluster.World.RunFor(Second);
        var copy = cluster.DiskOf(3).Clone();
        for (var i = 0; i < 100; i++) cluster.Await(cluster.Put(1 + (i % 2), $"k{i}", "v")).Type.ShouldBe(FrameType.WriteReply);
        cluster.World.RunFor(Second);
        cluster.Kill(3);
        cluster.PutDisk(3, copy);
        cluster.Restart(3);
        cluster.World.RunUntil(() => States(cluster).Take(2).All(state => state.EndsWith("up up forgetful", StringComparison.Ordinal)), 5 * Second)
            .ShouldBeTrue(Told(cluster));
        cluster.World.RunFor(30 * Second);
        IsHealthy(cluster).ShouldBeFalse(Told(cluster));
        cluster.IsUp(3).ShouldBeFalse();
        cluster.Timeline.Count(line => line.Contains("has lost acknowledged state", StringComparison.Ordinal))
            .ShouldBeLessThanOrEqualTo(6, Told(cluster));

        // The others continue, and do not count on it.
        cluster.Await(cluster.Put(1, "new", "v")).Written.AckedBy.ToArray().ShouldNotContain((ushort)3);
    }

    [Test]
    public void A_change_is_one_line_in_the_log_of_each_node()
    {
        using var cluster = Healthy();
        cluster.Timeline.Clear();
        cluster.Kill(3);
        cluster.World.RunFor(20 * Second);
        cluster.Restart(3);
        cluster.World.RunUntil(() => IsHealthy(cluster), 10 * Second).ShouldBeTrue(Told(cluster));
        cluster.World.RunFor(20 * Second);
        var lines = cluster.Timeline.Where(line => line.Contains(" n1 ", StringComparison.Ordinal) && line.Contains("the cluster is", StringComparison.Ordinal))
            .ToList();
        lines.Count(line => line.Contains("degraded: sim3 is down", StringComparison.Ordinal)).ShouldBe(1, Told(cluster));
        lines[^1].ShouldContain("the cluster is healthy: all 3 nodes are up");
        lines.Distinct().Count().ShouldBe(lines.Count, Told(cluster));
        lines.Count.ShouldBeLessThanOrEqualTo(5, Told(cluster));
    }

    private static SimCluster Healthy(ulong seed = 1)
    {
        var cluster = new SimCluster(seed);
        cluster.World.RunUntil(() => States(cluster).All(state => state == "healthy: up up up"), 30 * Second).ShouldBeTrue(Told(cluster));
        return cluster;
    }

    private static bool IsHealthy(SimCluster cluster) => cluster.Running.All(node => node.Health?.Level == HealthLevel.Healthy);

    private static List<string> States(SimCluster cluster) =>
        [.. cluster.Running.Select(node => node.Health is { } health
            ? $"{health.Word}: {string.Join(' ', health.Members.Select(member => member.State.Name()))}"
            : "-")];

    /// <summary>Entries that a node has not applied and another has had committed.</summary>
    private static long Missing(SimCluster cluster, int node) => Enumerable.Range(0, cluster.Topology.PartitionCount).Sum(p =>
    {
        var partition = new PartitionId((ushort)p);
        var committed = cluster.Running.Max(other => other.StatusOf(partition)?.Read().Commit.Value ?? 0);
        return Math.Max(0, (long)committed - (long)(cluster[node].StatusOf(partition)?.Read().Applied.Value ?? committed));
    });

    private static ExplainReply Explained(SimCluster cluster, string key)
    {
        return ExplainReply.Decode(cluster.Await(cluster.Send(1, FrameType.Explain, new ExplainRequest(System.Text.Encoding.UTF8.GetBytes(key)).Encode)).Body);
    }

    /// <summary>Text that does not get smaller when it is compressed.</summary>
    private static string Noise(Random random)
    {
        var bytes = new byte[75_000];
        random.NextBytes(bytes);
        return Convert.ToBase64String(bytes);
    }

    private static string Told(SimCluster cluster) => string.Join('\n', cluster.Timeline.TakeLast(40).Concat(States(cluster)));
}
