using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.StateMachine;
using KvStore.Core.Node.Transport;
using KvStore.Core.Raft;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Simulation.Sites;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.Disks;

/// <summary>A primary answers strong writes that both followers have synced, while its own WAL hangs.</summary>
internal sealed class AnyTwoDisksTests
{
    private const long Ms = 1_000_000;
    private const string Key = "key";

    [Test]
    public void A_strong_write_is_answered_and_survives_a_power_cut_of_all([Range(1, 3)] int seed)
    {
        using var cluster = new SimCluster((ulong)seed).Led(2_000 * Ms);
        var primary = Hold(cluster, "wal");

        var written = cluster.Await(cluster.Put(primary, Key, "v"), withinMs: 10).Written;

        written.AckedBy.ToArray().Select(node => (int)node).ShouldBe(Enumerable.Range(1, 3).Except([primary]), ignoreOrder: true);
        cluster.Await(cluster.Get(primary, Key), withinMs: 10).Value.ShouldBe("v");
        for (var node = 1; node <= 3; node++) cluster.Crash(node);
        cluster.Restart(primary);
        cluster.Restart((primary % 3) + 1);
        cluster.Led().Await(cluster.Get(primary, Key)).Value.ShouldBe("v");
    }

    [Test]
    public void A_fast_write_waits_for_the_sync_of_the_primary()
    {
        using var cluster = new SimCluster(1).Led(2_000 * Ms);
        var primary = Hold(cluster, "wal");
        var fast = cluster.Put(primary, Key, "fast", WriteMode.Fast);
        cluster.Await(cluster.Put(primary, Key, "strong"), withinMs: 10).Type.ShouldBe(FrameType.WriteReply);
        cluster.Await(fast, withinMs: 200).IsDone.ShouldBeFalse();

        Hold(cluster);

        cluster.Await(fast, withinMs: 10).Written.AckedBy.ToArray().ShouldBe([(ushort)primary]);
        cluster.Await(cluster.Get(primary, Key, ReadConsistency.Local)).Value.ShouldBe("strong");
    }

    [Test]
    public void A_flush_waits_for_the_WAL()
    {
        using var cluster = new SimCluster(1).Led(2_000 * Ms);
        var (primary, store) = (Hold(cluster, "wal", "flush"), PrimaryReplica(cluster).Store);
        cluster[primary].Storage.RequestFlush();
        var index = cluster.Await(cluster.Put(primary, Key, "v")).Written.Revision.Index;

        Hold(cluster, "wal");
        cluster.World.RunFor(200 * Ms);
        store.Durable.Index.Value.ShouldBeLessThan(index);

        Hold(cluster);
        cluster.World.RunUntil(() => store.Durable.Index.Value == index, 20 * Ms).ShouldBeTrue();
    }

    [Test]
    public void An_overload_does_not_hide_the_outcome_of_a_write_whose_reply_was_lost()
    {
        const int limit = 30_000;
        using var cluster = new SimCluster(1, 3, 16, OpenLoad.Options with { MaxNodeUncommittedBytes = limit, MemoryDivisor = 4 }).Led(2_000 * Ms);
        var primary = Hold(cluster, "wal");
        var (other, replies) = ((primary % 3) + 1, 0);
        cluster.Network.IsLost = (_, _, frame) => frame == PeerFrame.ForwardReply && replies++ == 0;
        var put = cluster.Put(other, Key, new string('v', limit), id: IdempotencyId.Of(Guid.AllBitsSet));
        cluster.World.RunUntil(() => replies == 1, 100 * Ms).ShouldBeTrue();

        // These fill the queue in front of the log.
        for (var i = 0; i < 16; i++) cluster.Put(primary, Key, new string('v', 1 << 20), timeoutMs: 400);
        foreach (var isUp in (bool[])[false, true]) cluster[other].OnPeerLane(cluster[primary].Self, PeerLane.Log, isUp);
        cluster.World.RunUntil(() => replies > 1, 400 * Ms).ShouldBeTrue();
        cluster.SchedulerOf(primary).IsHeld = _ => false;

        cluster.Await(put).Type.ShouldBe(FrameType.WriteReply);
        replies.ShouldBeGreaterThan(2, "the second attempt was refused");
    }

    [Test]
    public void Writes_are_refused_when_too_many_wait_for_the_WAL()
    {
        const int limit = 300_000;
        using var cluster = new SimCluster(1, 3, 16, SimCluster.SmallOptions with { MaxNodeUncommittedBytes = limit }).Led(2_000 * Ms);
        var primary = Hold(cluster, "wal");

        var replies = Enumerable.Range(0, 10).Select(_ => cluster.Put(primary, Key, new string('v', limit / 3), timeoutMs: 30))
            .Select((reply, i) => i < 3 ? cluster.Await(reply) : reply).ToList();
        cluster.World.RunFor(200 * Ms);

        replies.Count(reply => reply.Error is { Code: KvError.Overloaded, Outcome: Outcome.NotApplied }).ShouldBe(7);
        OpenLoad.MustBeRefused(cluster, replies, OverloadCause.Uncommitted);
        cluster[primary].Wal.PendingBytes.ShouldBeLessThan(2 * limit);
    }

    [TestCase("abb", false)]
    [TestCase("aab", true)]
    [TestCase("abc", true)]
    [TestCase("aaa", true)]
    public void Only_a_primary_that_is_alone_in_one_of_two_zones_waits_for_its_disk(string zones, bool isAnswered)
    {
        using var scene = new SiteScene(zones);
        var cluster = scene.Cluster;
        var key = scene.Keys.First(key => cluster.LeaderOf(key) == 1);
        cluster.SchedulerOf(1).IsHeld = lane => lane == "wal";

        var put = cluster.Await(cluster.Put(1, key, "v"), withinMs: 200);

        put.IsDone.ShouldBe(isAnswered);
        cluster.SchedulerOf(1).IsHeld = _ => false;
        cluster.Await(put).Written.AckedBy.ToArray().Contains((ushort)1).ShouldBe(!isAnswered);
    }

    [Test]
    public void A_configuration_waits_for_the_WAL()
    {
        using var cluster = new SimCluster(1).Led(2_000 * Ms);
        var replica = PrimaryReplica(cluster);
        Hold(cluster, "wal");

        ProposeVoters(replica, [.. replica.Raft.Configuration.Voters]);
        cluster.World.RunFor(20 * Ms);

        replica.Raft.Commit.ShouldBe(replica.Raft.Log.LastConfiguration);
        replica.Raft.Applied.ShouldBe(replica.Raft.Commit.Previous);
    }

    [Test]
    public void A_primary_that_a_configuration_deposes_applies_no_unsynced_entry_behind_it()
    {
        using var cluster = new SimCluster(1, blockCacheBytes: 0).Led(2_000 * Ms);
        var (primary, replica) = (cluster.LeaderOf(Key), PrimaryReplica(cluster));
        var raft = replica.Raft;
        cluster.Await(cluster.Put(primary, Key, "v"));
        cluster[primary].Storage.FlushAll();

        // A condition that needs the disk delays the configuration, until the write behind it is committed.
        Hold(cluster, "cold-reads");
        cluster.Put(primary, Key, "w", condition: WriteCondition.IfAbsent);
        ProposeVoters(replica, [.. raft.Configuration.Voters.Where(voter => voter.Replica != raft.Self)]);
        cluster.World.RunUntil(() => raft.Durable > raft.Applied.Next, 10 * Ms).ShouldBeTrue();
        Hold(cluster, "cold-reads", "wal");
        cluster.Put(primary, Key, "unsynced");
        cluster.World.RunUntil(() => raft.Commit > raft.Durable, 10 * Ms).ShouldBeTrue();

        Hold(cluster, "wal");

        cluster.World.RunUntil(() => raft.Role != RaftRole.Leader, 10 * Ms).ShouldBeTrue();
        raft.Applied.ShouldBe(raft.Log.LastConfiguration);
    }

    /// <summary>After a crash, the node could otherwise give the next write a time that counts as merged.</summary>
    [Test]
    public void A_detached_write_is_merged_only_after_its_sync()
    {
        using var cluster = new SimCluster(1).Led(2_000 * Ms);
        var follower = (cluster.LeaderOf(Key) % 3) + 1;
        foreach (var other in cluster.Running.Where(node => node != cluster[follower]))
        {
            cluster.Network.Cut(other.Self, cluster[follower].Self);
            cluster.Network.Cut(cluster[follower].Self, other.Self);
        }

        cluster.World.RunFor(4_000 * Ms);
        cluster.SchedulerOf(follower).IsHeld = lane => lane == "wal";
        cluster.Await(cluster.Put(follower, Key, "detached", WriteMode.Fast), withinMs: 10);

        cluster.Network.Heal();
        cluster.World.RunFor(3_000 * Ms);
        cluster.Await(cluster.Get(follower, Key)).Value.ShouldBeNull();

        cluster.SchedulerOf(follower).IsHeld = _ => false;
        cluster.World.RunFor(1_000 * Ms);
        cluster.Await(cluster.Get(follower, Key)).Value.ShouldBe("detached");
    }

    private static Replica PrimaryReplica(SimCluster cluster) =>
        cluster[cluster.LeaderOf(Key)].Replicas.First(replica => replica.Id == cluster.PartitionOf(Key));

    /// <summary>Blocks these threads of the key's primary, and no others. Returns the primary.</summary>
    private static int Hold(SimCluster cluster, params string[] lanes)
    {
        var primary = cluster.LeaderOf(Key);
        cluster.SchedulerOf(primary).IsHeld = lane => lanes.Any(name => lane.StartsWith(name, StringComparison.Ordinal));
        return primary;
    }

    private static void ProposeVoters(Replica leader, Member[] voters) => leader.Shard.Post(ShardEvent.ForReplica(leader.Id, replica =>
    {
        byte[] payload = [.. new byte[EntryHeader.Size], .. RaftConfiguration.Of(voters).At(replica.Raft.Log.LastIndex.Next).Encode()];
        replica.Stamp(EntryKind.Configuration, payload);
        replica.Raft.ProposeConfiguration(payload.Length, out var index).ShouldBe(ProposeResult.Accepted);
        replica.Append(index, payload);
    }));
}
