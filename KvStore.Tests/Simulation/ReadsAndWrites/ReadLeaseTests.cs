using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Replicas.Reads;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.ReadsAndWrites;

/// <summary>A read that states no consistency is answered by the primary alone, and is never stale.</summary>
internal sealed class ReadLeaseTests
{
    private const long Millisecond = 1_000_000;
    private const long Second = 1_000 * Millisecond;
    private const string Key = "key";

    [Test]
    public void A_primary_answers_at_once_however_rarely_it_is_asked([Values(3, 5)] int nodes)
    {
        using var cluster = Leased(out var primary, nodes: nodes);
        for (var i = 0; i < 100; i++)
        {
            cluster.World.RunFor(337 * Millisecond);
            var reply = Get(cluster, primary);
            reply.IsDone.ShouldBeTrue();
            var read = GetReply.DecodeSingle(reply.Body);
            (read.Achieved, read.FromPrimary, read.StalenessMs).ShouldBe((ReadConsistency.Local, true, 0UL));
        }
    }

    [Test]
    public void An_idle_cluster_sends_only_heartbeats_and_reports()
    {
        using var cluster = Leased(out _);
        var sent = new List<PeerFrame>();
        cluster.Network.Sent = (_, type, _) => sent.Add(type);
        cluster.World.RunFor(10 * Second);
        sent.Distinct().ShouldBe([PeerFrame.Heartbeat, PeerFrame.Status], ignoreOrder: true);
        sent.Count(type => type == PeerFrame.Heartbeat).ShouldBeLessThanOrEqualTo(6 * 101);
    }

    [Test]
    public void A_paused_primary_answers_nothing_old([Values(0, 3, 30)] int moreSeconds, [Range(1, 3)] int seed)
    {
        using var cluster = Leased(out var primary, seed);
        foreach (var node in Others(cluster, primary)) cluster.ClockOf(node).DriftPpm = 100_000;
        cluster.ClockOf(primary).DriftPpm = -100_000;
        cluster.SchedulerOf(primary).Pause();
        PutAtSuccessor(cluster, primary);
        cluster.World.RunFor(moreSeconds * Second);
        cluster.SchedulerOf(primary).Continue();
        var scan = cluster.Send(primary, FrameType.Scan, new ScanRequest().Encode);
        cluster.Await(Get(cluster, primary)).Value.ShouldBe("new");
        ScanReply.Decode(cluster.Await(scan).Body).Records.Single().Value.ToArray().ShouldBe("new"u8.ToArray());
    }

    [Test]
    public void A_primary_counts_on_no_more_than_followers_with_a_short_timeout_promise()
    {
        using var cluster = Leased(out var primary);
        cluster.Options = cluster.Options with { TimeoutMs = 300 };
        foreach (var node in Others(cluster, primary))
        {
            cluster.Kill(node);
            cluster.Restart(node);
            cluster.World.RunFor(3 * Second);
        }

        cluster.Await(Get(cluster, primary));
        Leads(cluster, primary).ShouldBeTrue();
        Isolate(cluster, primary);
        PutAtSuccessor(cluster, primary);
        ShouldAnswerNothingOld(cluster, primary);
    }

    [Test]
    public void A_handover_ends_the_lease([Range(1, 3)] int seed)
    {
        using var cluster = Leased(out var primary, seed);
        cluster.Network.Delay = (_, to, _) => to.Value == primary ? 50 * Millisecond : 0;
        cluster[primary].HandOver();
        PutAtSuccessor(cluster, primary);
        ShouldAnswerNothingOld(cluster, primary);
    }

    [Test]
    public void A_withdrawn_claim_ends_the_lease()
    {
        using var cluster = Leased(out var primary);
        var status = cluster[primary].StatusOf(cluster.PartitionOf(Key))!;

        // Only the shard hangs. It still leads, as far as it knows.
        cluster.SchedulerOf(primary).HoldsShards = true;
        PutAtSuccessor(cluster, primary);
        status.Lease.IsValid(cluster.ClockOf(primary).BootTimeNs).ShouldBeFalse();
        cluster.SchedulerOf(primary).HoldsShards = false;
        ShouldAnswerNothingOld(cluster, primary);
    }

    [Test]
    public void A_restarted_follower_keeps_its_promise([Range(1, 3)] int seed)
    {
        using var cluster = Leased(out var primary, seed);
        var follower = LeaveOneFollower(cluster, primary);
        Isolate(cluster, primary);
        cluster.Kill(follower);
        cluster.Restart(follower);
        PutAtSuccessor(cluster, primary);
        ShouldAnswerNothingOld(cluster, primary);
    }

    [Test]
    public void A_follower_that_sees_a_later_term_keeps_its_promise([Range(1, 3)] int seed)
    {
        using var cluster = Leased(out var primary, seed);
        var follower = LeaveOneFollower(cluster, primary);
        Isolate(cluster, primary);
        var replica = cluster[follower].Replicas.Single(one => one.Id == cluster.PartitionOf(Key));
        replica.Shard.Post(ShardEvent.HigherTerm(replica.Id, replica.Raft.Term.Next));
        PutAtSuccessor(cluster, primary);
        ShouldAnswerNothingOld(cluster, primary);
    }

    [Test]
    public void Promises_count_only_after_a_round_that_began_since_their_last_gap()
    {
        var (lease, term, group) = (new ReadLease(), new Term(1), RaftConfiguration.Empty);
        lease.Track(term, group);
        lease.Extend(term, group, untilNs: 20, nowNs: 10);
        lease.IsValid(11).ShouldBeFalse();
        lease.Confirm(askedNs: 12);
        lease.Extend(term, group, untilNs: 30, nowNs: 19);
        (lease.IsValid(29), lease.IsValid(30)).ShouldBe((true, false));

        lease.Extend(term, group, untilNs: 50, nowNs: 30);
        lease.Confirm(askedNs: 29);
        lease.IsValid(31).ShouldBeFalse();
        lease.Confirm(askedNs: 30);
        lease.IsValid(31).ShouldBeTrue();
    }

    [Test]
    public void A_node_that_starts_alone_answers_only_on_request([Values(FrameType.Get, FrameType.Scan)] FrameType type)
    {
        using var cluster = Leased(out var primary);
        cluster.World.RunFor(2 * Second);
        foreach (var node in (int[])[1, 2, 3]) cluster.Kill(node);
        cluster.Restart(primary);
        Read(ReadConsistency.Default).Error.ShouldNotBeNull().Code.ShouldBe(KvError.NoQuorum);
        Read(ReadConsistency.Local).Error.ShouldBeNull();
        Read(ReadConsistency.Nearest).Error.ShouldBeNull();

        SimReply Read(ReadConsistency consistency) => cluster.Await(type == FrameType.Get
            ? cluster.Get(primary, Key, consistency)
            : cluster.Send(primary, type, new ScanRequest { Consistency = consistency }.Encode));
    }

    [Test]
    public void Reads_return_with_the_election_after_a_primary_has_died([Range(1, 5)] int seed)
    {
        using var cluster = Leased(out var primary, seed);
        cluster.Crash(primary);
        var diedNs = cluster.World.NowNs;
        cluster.Await(Get(cluster, Others(cluster, primary)[0])).Value.ShouldBe("old");
        (cluster.World.NowNs - diedNs).ShouldBeLessThan(1_200 * Millisecond);
    }

    [Test]
    public void One_slow_disk_fails_no_read([Range(1, 3)] int slow, [Values(300, 4_000)] int syncMs)
    {
        using var cluster = Leased(out _);
        cluster.SchedulerOf(slow).SyncDelayNs = syncMs * Millisecond;
        var reads = new List<SimReply>();
        for (var i = 0; i < 600; i++)
        {
            cluster.Put(1 + (i % 3), $"{{{Key}}}{i % 5}", "other", i % 2 == 0 ? WriteMode.Strong : WriteMode.Fast);
            reads.Add(Get(cluster, 1 + (i % 3)));
            cluster.World.RunFor(50 * Millisecond);
        }

        reads.Select(read => cluster.Await(read).Value).ShouldAllBe(value => value == "old");
    }

    [Test]
    public void Followers_of_an_older_release_give_no_lease_and_are_asked_for_quorum_reads()
    {
        var old = SimCluster.SmallOptions with { FeatureLevel = FeatureLevel.ReadLeases - 1 };
        using var cluster = new SimCluster(1, 3, 16, old).Led(12 * Second);
        cluster.Await(cluster.Put(1, Key, "old"));
        var primary = cluster.LeaderOf(Key);
        var upgraded = Others(cluster, primary)[0];
        cluster.Options = SimCluster.SmallOptions;
        cluster.Kill(upgraded);
        cluster.Restart(upgraded);
        cluster.World.RunFor(3 * Second);
        GetReply.DecodeSingle(cluster.Await(Get(cluster, upgraded)).Body).Achieved.ShouldBe(ReadConsistency.Quorum);

        var replica = cluster[primary].Replicas.Single(one => one.Id == cluster.PartitionOf(Key));
        replica.Shard.Post(ShardEvent.Transfer(replica.Id, new NodeId((ushort)upgraded), default));
        cluster.World.RunFor(Second);
        Leads(cluster, upgraded).ShouldBeTrue();
        cluster.Await(Get(cluster, upgraded)).Value.ShouldBe("old");
        Get(cluster, upgraded).IsDone.ShouldBeFalse("each read needs a round");
    }

    /// <summary>Returns a cluster whose primary of the key has a lease.</summary>
    private static SimCluster Leased(out int primary, int seed = 1, int nodes = 3)
    {
        var cluster = new SimCluster((ulong)seed, nodes).Led(12 * Second);
        primary = cluster.LeaderOf(Key);
        cluster.Await(cluster.Put(primary, Key, "old"));
        cluster.Await(Get(cluster, primary)).Value.ShouldBe("old");
        cluster.World.RunFor(200 * Millisecond);
        Get(cluster, primary).IsDone.ShouldBeTrue();
        return cluster;
    }

    /// <summary>Cuts the primary from one follower, which then keeps asking for votes. Returns the other one.</summary>
    private static int LeaveOneFollower(SimCluster cluster, int primary)
    {
        var others = Others(cluster, primary);
        cluster.Network.IsLost = (from, to, _) => from.Value + to.Value == primary + others[0];
        cluster.World.RunFor(2 * Second);
        Get(cluster, primary).IsDone.ShouldBeTrue();
        return others[1];
    }

    private static void Isolate(SimCluster cluster, int node) =>
        cluster.Network.IsLost = (from, to, _) => from.Value == node || to.Value == node;

    private static void PutAtSuccessor(SimCluster cluster, int primary)
    {
        var others = Others(cluster, primary);
        cluster.World.RunUntil(() => others.Any(node => Leads(cluster, node)), 5 * Second).ShouldBeTrue();
        var successor = others.First(node => Leads(cluster, node));
        cluster.Await(cluster.Put(successor, Key, "new")).Type.ShouldBe(FrameType.WriteReply);
    }

    private static void ShouldAnswerNothingOld(SimCluster cluster, int primary)
    {
        var read = Get(cluster, primary);
        read.Value.ShouldBeNull();
        cluster.Network.IsLost = (_, _, _) => false;
        if (cluster.Await(read).Error is null) read.Value.ShouldBe("new");
        cluster.World.RunFor(2 * Second);
        cluster.Await(Get(cluster, primary)).Value.ShouldBe("new");
    }

    private static SimReply Get(SimCluster cluster, int node) => cluster.Get(node, Key, ReadConsistency.Default);

    private static int[] Others(SimCluster cluster, int node) =>
        [.. cluster.Running.Select(other => (int)other.Self.Value).Where(other => other != node)];

    private static bool Leads(SimCluster cluster, int node) =>
        cluster[node].StatusOf(cluster.PartitionOf(Key))?.Read().Role == RaftRole.Leader;
}
