using System.Text;
using KvStore.Core.Health;
using KvStore.Core.Node.Runtime;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;
using static KvStore.Tests.Simulation.OpenLoad;

namespace KvStore.Tests.Simulation.Floods;

/// <summary>Open loops write more than the disks take.</summary>
internal sealed class OverloadTests
{
    [TestCase(2, WriteMode.Strong)]
    [TestCase(5, WriteMode.Strong)]
    [TestCase(5, WriteMode.Fast)]
    [Slow]
    public void Only_the_excess_of_the_heaviest_client_is_refused(int factor, WriteMode mode)
    {
        const int seconds = 9;
        using var cluster = WithSyncs(SyncMs, SyncMs, SyncMs);
        var terms = Terms(cluster);
        var heavy = Send(cluster, factor * Capacity, seconds, Put(ValueBytes), mode);
        List<SimReply>[] light =
        [
            Send(cluster, 30, seconds, Put(100), host: 2),
            Send(cluster, 30, seconds, Put(100), author: Shop with { Name = "other" }),
            Send(cluster, 30, seconds, Put(100), author: Shop with { Kind = AuthorKind.RemoteOperator }),
            Send(cluster, 30, seconds, key => new WriteOperation(WriteKind.Delete, key)),
        ];

        cluster.World.RunFor(seconds * 1_000 * Ms);

        heavy.Count(reply => reply.Type == FrameType.WriteReply).ShouldBeGreaterThan(Capacity * seconds * 8 / 10);
        var health = cluster[1].Health!;
        health.Level.ShouldBe(HealthLevel.Degraded);
        health.Sentence.Split(';')[0].ShouldContain("are overloaded");
        health.Sentence.ShouldNotContain("disk");
        health.Advice.ShouldContain("kvctl top --by token");
        health.Survival.Sentence.ShouldNotContain("lack a quorum");

        cluster.World.RunFor(1_500 * Ms);
        heavy.Count(reply => reply.Type != FrameType.WriteReply && reply.Error is not { Code: KvError.Overloaded, Outcome: Outcome.NotApplied }).ShouldBe(0);
        MustBeRefused(cluster, heavy, OverloadCause.LogBacklog);
        foreach (var replies in light) MustBeApplied(replies);
        cluster.Await(cluster.Put(1, "after", "v"), withinMs: 3 * SyncMs).Type.ShouldBe(FrameType.WriteReply);
        Terms(cluster).ShouldBe(terms);
        cluster.World.RunUntil(() => cluster[1].Health!.Level == HealthLevel.Healthy, 4_000 * Ms).ShouldBeTrue();
        cluster.Running.Select(node => node.Replicas.First().Shard.Admission.Window.Cost).ShouldBe([0, 0, 0]);
    }

    [TestCase(1 << 10, 300)]
    [TestCase(256 << 10, 2)]
    [Slow]
    public void A_light_client_passes_fifty_heavy_flows(int bytes, int perSecond)
    {
        using var cluster = WithSyncs(2 * SyncMs, 2 * SyncMs, 2 * SyncMs);
        var heavy = Enumerable.Range(2, 50).Select(host => Send(cluster, perSecond, 8, Put(bytes), host: (ulong)host)).ToList();
        var light = Send(cluster, 30, 8, Put(100));

        cluster.World.RunFor(13_000 * Ms);

        MustBeApplied(light);
        MustBeApplied([.. heavy.SelectMany(replies => replies).Where(reply => reply.Error?.Code != KvError.Overloaded)]);
        MustBeRefused(cluster, heavy.SelectMany(replies => replies), OverloadCause.LogBacklog);
    }

    [Test]
    public void A_light_client_outlasts_a_write_stall_of_two_seconds()
    {
        using var cluster = WithSyncs(2, 2, 2);
        var isHeld = true;
        for (var node = 1; node <= 3; node++) cluster.SchedulerOf(node).IsHeld = lane => isHeld && lane == "flush";

        // Only a sudden load fills the memtables before their rate limit begins.
        for (var i = 0; i < 12; i++) cluster.Put(cluster.LeaderOf($"k{i}"), $"k{i}", new string('v', 4 << 20));
        cluster.World.RunUntil(() => cluster.Running.Any(node => node.Replicas.First().Shard.Context.Storage().IsFull), 30_000 * Ms).ShouldBeTrue();

        var light = Send(cluster, 30, 2, Put(100), host: 2);
        cluster.World.RunFor(2_500 * Ms);
        isHeld = false;
        cluster.World.RunFor(2_000 * Ms);

        MustBeApplied(light);
    }

    [TestCase(true, 2, 40)]
    [TestCase(false, 2, 1)]
    [TestCase(false, 1, 1)]
    [Slow]
    public void A_heavy_client_leaves_memory_for_a_light_one_during_a_long_flush(bool onPrimary, int onFollowers, int flows)
    {
        const int seconds = 30;
        using var cluster = new SimCluster(1, 3, 16, Options with { MemTableBytes = 64 << 20 }).Led(12_000 * Ms);
        var primary = cluster.WithSyncs(20, 20, 20).LeaderOf("{a}");
        var slow = Enumerable.Range(1, 3).Except([primary]).Take(onFollowers).Concat(onPrimary ? [primary] : []);
        foreach (var node in slow) cluster.SchedulerOf(node).IsHeld = lane => lane == "flush";
        var (large, small) = (Put(256 << 10), Put(100));
        var heavy = Enumerable.Range(3, flows)
            .Select(host => Send(cluster, 80 / flows, seconds, key => large([.. "{a}"u8, .. key]), host: (ulong)host)).ToList();
        var light = Send(cluster, 20, seconds, key => small([.. "{a}"u8, .. key]), host: 2);

        cluster.World.RunFor((seconds + 5) * 1_000 * Ms);

        MustBeApplied(light);

        // The lowest rate limit admits one of these values in eight seconds.
        var lateSeconds = onFollowers == 1 ? 2 : 9;
        var lateWrites = heavy.SelectMany(replies => replies.TakeLast(lateSeconds * 80 / flows)).Count(reply => reply.Type == FrameType.WriteReply);
        lateWrites.ShouldBeGreaterThan(onFollowers == 1 ? 30 : 0, "heavy flows do not starve, and one bad disk limits none");
        if (onFollowers == 2) MustBeRefused(cluster, heavy.SelectMany(replies => replies), OverloadCause.LongFlush);
        cluster[1].Health!.Sentence.ShouldContain("table writes hang");
    }

    [Test]
    public void A_long_flush_does_not_limit_a_writer_that_causes_no_queue()
    {
        using var cluster = new SimCluster(1, 3, 16, Options with { MemTableBytes = 16 << 20 }).Led(12_000 * Ms);
        for (var node = 1; node <= 3; node++) cluster.SchedulerOf(node).IsHeld = lane => lane == "flush";
        var value = new string('v', 1 << 20);

        for (var (i, underLimit) = (0, 0); underLimit < 4; i++)
        {
            if (cluster[1].Report().WriteRateLimit > 0) underLimit++;
            var reply = cluster.Put(1, $"k{i}", value, WriteMode.Strong);
            cluster.World.RunFor(500 * Ms);
            MustBeApplied([reply]);
        }
    }

    [Test]
    public void A_long_sync_of_a_large_value_does_not_count_as_slow()
    {
        using var cluster = WithSyncs(2, 2, 2);
        var terms = Terms(cluster);
        cluster.SchedulerOf(1).IsHeld = lane => lane == "wal" && cluster[1].Wal.PendingBytes >= Limits.ValueBytes;

        var replies = Send(cluster, 1, 1, Put(Limits.ValueBytes));
        cluster.World.RunFor(3_500 * Ms);

        MustBeApplied(replies);
        cluster.Timeline.ShouldNotContain(line => line.Contains("slow fdatasync", StringComparison.Ordinal));
        Terms(cluster).ShouldBe(terms);
        cluster.World.RunUntil(() => cluster[1].PrimaryCount == 0, 10_000 * Ms).ShouldBeTrue("a hang is still found");
    }

    [Test]
    [Slow]
    public void Primaries_fail_back_only_after_the_disks_have_caught_up()
    {
        using var cluster = WithSyncs(SyncMs, SyncMs, SyncMs);
        cluster.Kill(3);
        cluster.World.RunFor(3_000 * Ms);
        cluster.Restart(3);
        cluster.World.RunFor(8_000 * Ms);

        Send(cluster, 2 * Capacity, 5, Put(ValueBytes));

        cluster.World.RunUntil(() => cluster[3].PrimaryCount > 0, 5_000 * Ms).ShouldBeFalse();
        cluster.World.RunUntil(() => cluster[3].PrimaryCount > 0, 20_000 * Ms).ShouldBeTrue();
    }

    [Test]
    public void Primaries_fail_back_only_after_a_crowd_of_clients_has_reconnected()
    {
        using var cluster = WithSyncs(2, 2, 2);
        cluster.Kill(3);
        cluster.World.RunFor(3_000 * Ms);
        cluster.Restart(3);
        cluster[1].DeferFailback(true);
        cluster[2].DeferFailback(true);
        cluster.World.RunUntil(() => cluster[3].PrimaryCount > 0, 15_000 * Ms).ShouldBeFalse();

        cluster[1].DeferFailback(false);
        cluster[2].DeferFailback(false);
        cluster.World.RunUntil(() => cluster[3].PrimaryCount > 0, 2_000 * Ms).ShouldBeTrue();
    }

    /// <summary>If the CPU is the limit, a failback spreads the load.</summary>
    [TestCase(2, true)]
    [TestCase(200, false)]
    public void An_overload_with_a_short_queue_delays_failbacks_only_on_slow_disks(int syncMs, bool failsBack)
    {
        using var cluster = WithSyncs(2, 2, 2);
        cluster.Kill(3);
        cluster.World.RunFor(3_000 * Ms);
        cluster.Restart(3);
        var context = cluster[1].Replicas.First().Shard.Context;
        for (var i = 0; i < 50; i++) cluster.World.After(i * 500 * Ms, () => context.Refusals.Note(context.NowNs));
        cluster.World.RunFor(5_000 * Ms);
        cluster[3].PrimaryCount.ShouldBe(0);
        Send(cluster.WithSyncs(syncMs, syncMs, syncMs), 30, 20, Put(100));

        cluster.World.RunUntil(() => cluster[3].PrimaryCount > 0, 20_000 * Ms).ShouldBe(failsBack, string.Join('\n', cluster.Timeline));
        cluster.World.RunUntil(() => cluster[3].PrimaryCount > 0, 20_000 * Ms).ShouldBeTrue();
    }

    [Test]
    [Slow]
    public void Disks_whose_latency_rises_during_an_overload_keep_their_capacity()
    {
        const int factor = 6;
        using var cluster = WithSyncs(SyncMs, SyncMs, SyncMs);
        var heavy = Send(cluster, 2 * Capacity, 26, Put(ValueBytes));
        cluster.World.RunFor(4_000 * Ms);
        cluster.WithSyncs(factor * SyncMs, factor * SyncMs, factor * SyncMs).World.RunFor(12_000 * Ms);
        var before = Applied();
        cluster.World.RunFor(10_000 * Ms);
        (Applied() - before).ShouldBeGreaterThan(8 * Capacity / factor);

        int Applied() => heavy.Count(reply => reply.Type == FrameType.WriteReply);
    }

    [Test]
    public void A_saturated_disk_does_not_count_as_slow()
    {
        using var cluster = WithSyncs(SyncMs, SyncMs, SyncMs);
        var terms = Terms(cluster);
        Send(cluster, 3 * Capacity, 3, Put(ValueBytes));
        cluster.World.RunFor(600 * Ms);

        // A flush takes most of one disk, before the overload is reported.
        cluster.WithSyncs(700).World.RunFor(1_400 * Ms);
        cluster.WithSyncs(SyncMs).World.RunFor(3_000 * Ms);

        cluster.Timeline.ShouldNotContain(line => line.Contains("slow fdatasync", StringComparison.Ordinal));
        Terms(cluster).ShouldBe(terms);
    }

    [TestCase(2_000, 0, Description = "a majority whose syncs take seconds")]
    [TestCase(2, 600, Description = "distant sites")]
    [Slow]
    public void Latency_is_no_overload(int syncMs, int roundTripMs)
    {
        using var cluster = WithSyncs(syncMs, syncMs, syncMs);
        cluster.Network.Delay = (_, _, _) => roundTripMs * Ms / 2;
        cluster.World.RunFor(3_000 * Ms);

        var replies = Send(cluster, 1_500, 6, Put(10), timeoutMs: 60_000);

        cluster.World.RunFor(30_000 * Ms);
        MustBeApplied(replies);
    }

    [Test]
    [Slow]
    public void A_stall_of_all_disks_is_no_overload()
    {
        using var cluster = WithSyncs(2, 2, 2);
        for (var node = 1; node <= 3; node++) cluster.SchedulerOf(node).IsHeld = lane => lane == "wal" && cluster.World.NowNs / Ms % 1_000 < 450;

        var replies = Send(cluster, 3_000, 3, Put(10));

        cluster.World.RunFor(4_000 * Ms);
        MustBeApplied(replies);
    }

    [Test]
    public void Fast_writes_without_a_quorum_are_no_overload()
    {
        using var cluster = WithSyncs(0, 0, 0);
        foreach (var node in (int[])[2, 3]) cluster.SchedulerOf(node).IsHeld = lane => lane == "wal";
        var tag = Enumerable.Range(0, 99).Select(i => $"{{{i}}}").First(key => cluster.LeaderOf(key) == 1);

        var replies = Send(cluster, 300, 8, _ => Put(1_000)(Encoding.UTF8.GetBytes(tag)), WriteMode.Fast);

        cluster.World.RunFor(9_000 * Ms);
        MustBeApplied(replies);
    }
}
