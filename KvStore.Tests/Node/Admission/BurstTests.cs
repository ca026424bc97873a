using System.Text;
using Google.Protobuf;
using KvStore.Core.Health;
using KvStore.Core.Node.Etcd.Messages;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Simulation;
using KvStore.Tests.Simulation.Etcd;
using NUnit.Framework;
using Shouldly;
using static KvStore.Tests.Simulation.OpenLoad;

namespace KvStore.Tests.Node.Admission;

/// <summary>What admission must let through.</summary>
internal sealed class BurstTests
{
    [TestCase(2_000, 12_000, WriteMode.Strong)]
    [TestCase(20_000, 1_300, WriteMode.Strong)]
    [TestCase(20_000, 1_300, WriteMode.Fast)]
    [TestCase(1_000_000, 26, WriteMode.Strong)]
    [Slow]
    public void A_burst_of_three_seconds_waits_and_a_light_client_passes_it(int bytes, int count, WriteMode mode)
    {
        using var cluster = WithSyncs(SyncMs, SyncMs, SyncMs);
        var value = new string('v', bytes);

        var burst = Enumerable.Range(0, count).Select(i => cluster.Put(1 + (i % 3), $"k{i}", value, mode)).ToList();
        var light = Send(cluster, 20, 2, Put(100), host: 2, timeoutMs: 1_500);

        cluster.World.RunUntil(() => cluster[1].Health!.Level != HealthLevel.Healthy, 3_500 * Ms).ShouldBeFalse();
        MustBeApplied(burst);
        MustBeApplied(light);
    }

    [Test]
    [Slow]
    public void More_transactions_than_latches_wait_for_their_turn()
    {
        using var etcd = new EtcdCluster();
        var cluster = etcd.Cluster.WithSyncs(5, 5, 5);

        var replies = Enumerable.Range(0, 6_000)
            .Select(i => new EtcdCall { Put = new PutRequest(EtcdScene.Put($"k{i}", "v")) { PrevKv = true } })
            .Select(call => cluster.Send(1, FrameType.EtcdWrite, call.ToByteArray())).ToList();
        etcd.RunFor(3);

        replies.Select(reply => reply.Type).Distinct().ShouldBe([FrameType.EtcdWriteReply]);
        cluster.Running.Select(node => node.Replicas.First().Shard.Admission.Window.Cost).ShouldBe([0, 0, 0]);
    }

    [Test]
    [Slow]
    public void A_closed_loop_that_waits_a_second_is_no_overload()
    {
        using var cluster = WithSyncs(SyncMs, SyncMs, SyncMs);
        var (value, replies) = (new string('v', ValueBytes), new List<SimReply>());

        for (var step = 0; step < 200; step++)
        {
            for (var open = replies.Count(reply => !reply.IsDone); open < Capacity; open++)
                replies.Add(cluster.Put(1, $"k{replies.Count % 100}", value));
            cluster.World.RunFor(50 * Ms);
        }

        cluster.World.RunFor(2_000 * Ms);
        MustBeApplied(replies);
    }

    [Test]
    [Slow]
    public void A_deletion_does_not_overtake_the_waiting_puts_of_its_client()
    {
        using var cluster = WithSyncs(SyncMs, SyncMs, SyncMs);
        var (primary, value) = (cluster.LeaderOf("k"), new string('v', ValueBytes));

        var replies = Enumerable.Range(0, 200).Select(_ => cluster.Put(primary, "k", value)).ToList();
        cluster.Await(cluster.Delete(primary, "k"));

        MustBeApplied(replies);
        replies.Select(reply => WriteReply.FirstIndex(reply.Body)).ShouldBeInOrder();
        cluster.Await(cluster.Get(primary, "k")).Value.ShouldBeNull();
    }

    [Test]
    [Slow]
    public void Large_values_leave_a_light_client_room_in_the_queue()
    {
        var options = Options with { MemoryDivisor = 4, MaxGroupUncommittedBytes = 1 << 20, MemTableBytes = 64 << 20 };
        using var cluster = new SimCluster(1, 3, 16, options).Led(2_000 * Ms).WithSyncs(SyncMs, SyncMs, SyncMs);
        var (primary, value) = (cluster.LeaderOf("k"), new string('v', 9 << 20));
        for (var i = 0; i < 3; i++)
        {
            cluster.Put(primary, "k", value);
            cluster.World.RunFor(Ms);
        }

        var light = Send(cluster, 30, 1, _ => WriteOperation.Put("k", "v"), host: 2);
        cluster.World.RunFor(3_000 * Ms);

        MustBeApplied(light);
    }

    [Test]
    public void Small_writes_do_not_starve_a_large_one_during_a_long_flush()
    {
        using var cluster = WithSyncs(2, 2, 2);
        var replica = cluster[1].Replicas.First(each => each.LeadsQuorum);
        replica.Context.Load = new() { WriteRateLimits = new[] { cluster[1].Self }.ToDictionary(node => node, _ => 1_000_000L) };
        var (limit, written) = (new Core.Node.Replicas.Admission.FlushRateLimit(replica.Context), new List<int>());

        for (var ms = 0; ms < 5_000; ms++)
        {
            foreach (var bytes in ((int[])[2_000, 1_000_000]).Where(bytes => limit.Admits(replica.Raft, bytes, ms * Ms)))
            {
                limit.Charge(replica.Raft, bytes);
                written.Add(bytes);
            }
        }

        written.Count(bytes => bytes > 2_000).ShouldBe(2);
        written.Sum().ShouldBeInRange(5_000_000, 6_000_000);
    }

    [Test]
    public void Waiting_writes_follow_a_new_primary()
    {
        using var cluster = WithSyncs(SyncMs, SyncMs, SyncMs);
        var (primary, value) = (cluster.LeaderOf("k"), new string('v', ValueBytes));
        var replies = Enumerable.Range(0, 400).Select(_ => cluster.Put(primary, "k", value)).ToList();
        cluster.World.RunFor(200 * Ms);

        cluster[primary].Coordinator.Drain(isUndo: false);
        cluster.World.RunFor(5_000 * Ms);

        cluster.LeaderOf("k").ShouldNotBe(primary);
        MustBeApplied(replies);
    }

    [Test]
    [Slow]
    public void A_stall_of_all_disks_refuses_no_write_that_can_still_finish(
        [Values(3_000, 3_500, 4_000)] int stallMs, [Values(200, 4_000, 40_000)] int bytes, [Values(1UL, 2UL)] ulong seed)
    {
        using var cluster = new SimCluster(seed, 3, 16, Options).Led(12_000 * Ms).WithSyncs(20, 20, 20);
        var put = Put(bytes);
        var replies = Send(cluster, Math.Min(500, 800_000 / bytes), 7, key => put([.. "{a}"u8, .. key]));
        cluster.World.RunFor(1_000 * Ms);

        cluster.WithSyncs(stallMs, stallMs, stallMs).World.RunFor(200 * Ms);
        cluster.WithSyncs(100, 100, 100).World.RunFor(11_000 * Ms);

        MustBeApplied(replies);
    }

    [Test]
    [Slow]
    public void A_partition_whose_followers_hang_does_not_stop_the_others_of_its_shard()
    {
        using var cluster = new SimCluster(1, 5, 64, Options).Led(12_000 * Ms);
        var tags = Enumerable.Range(0, 500).Select(i => $"{{{i}}}").Where(tag => cluster.LeaderOf(tag) == 1).ToList();
        var hung = cluster.WantedOf(cluster.PartitionOf(tags[0])).Where(node => node.Value != 1).ToList();
        var healthy = tags.First(tag => cluster.WantedOf(cluster.PartitionOf(tag)).Count(hung.Contains) < 2);
        hung.ForEach(node => cluster.SchedulerOf(node.Value).IsHeld = lane => lane == "wal");
        var put = Put(ValueBytes);

        Send(cluster, 200, 12, _ => put(Encoding.UTF8.GetBytes(tags[0])));
        var replies = Send(cluster, 200, 12, _ => put(Encoding.UTF8.GetBytes(healthy)), timeoutMs: 2_000);
        cluster.World.RunFor(12_100 * Ms);

        MustBeApplied(replies);
        cluster[1].Report().IsOverloaded.ShouldBeFalse();
    }
}
