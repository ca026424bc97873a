using KvStore.Core.Node.Transport;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.Failures;

/// <summary>A wrong wall clock must not let records expire: what is gone stays gone, also when the clock is right again.</summary>
[TestFixture]
internal sealed class WrongClockTests
{
    private const int Keys = 30;
    private const long SecondNs = 1_000_000_000;
    private const long HourMs = 3_600_000;
    private const ulong HalfAnHourMs = 1_800_000;

    /// <summary>With one write in that moment the log time of each partition was an hour ahead for good, at whatever node led it later.</summary>
    [Test]
    public void A_primary_whose_clock_is_an_hour_ahead_for_a_moment_lets_nothing_expire([Range(1, 3)] int wrong)
    {
        using var cluster = Started((ulong)wrong);
        for (var i = 0; i < Keys; i++) Put(cluster, $"k{i}", HalfAnHourMs);
        cluster.ClockOf(wrong).WallOffsetMs = HourMs;
        for (var i = 0; i < Keys; i++) Put(cluster, $"other{i}", HalfAnHourMs);
        cluster.World.RunFor(SecondNs / 2);
        for (var i = 0; i < Keys; i++) Put(cluster, $"more{i}", HalfAnHourMs);
        cluster.ClockOf(wrong).WallOffsetMs = 0;
        MustHoldAll(cluster, "k", "other", "more");

        cluster.Crash(wrong);
        cluster.World.RunFor(3 * SecondNs);
        cluster.Restart(wrong);
        cluster.World.RunUntil(cluster.EveryPartitionIsLed, 20 * SecondNs).ShouldBeTrue();
        MustHoldAll(cluster, "k", "other", "more");
    }

    [Test]
    public void A_clock_that_is_off_within_the_limit_lets_no_lock_expire([Range(1, 3)] int wrong, [Values(9_000, -9_000)] long aheadMs, [Values] bool restarts)
    {
        using var cluster = Started((ulong)wrong);
        for (var i = 0; i < Keys; i++) Put(cluster, $"lock{i}", ttlMs: 8_000);
        cluster.ClockOf(wrong).WallOffsetMs = aheadMs;
        if (restarts)
        {
            cluster.Kill(wrong);
            cluster.Restart(wrong);
        }

        cluster.World.RunFor(SecondNs);
        for (var i = 0; i < Keys; i++) Put(cluster, $"later{i}", ttlMs: 8_000);
        cluster.World.RunFor(SecondNs);
        MustHoldAll(cluster, "lock", "later");
        for (var node = 1; node <= 3; node++) ((double)cluster[node].SkewMs).ShouldBe(node == wrong ? aheadMs : 0, tolerance: 2);
        cluster.World.RunFor(7 * SecondNs);
        for (var i = 0; i < Keys; i++) cluster.Await(cluster.Get(wrong, $"later{i}", ReadConsistency.Nearest)).Value.ShouldBeNull();
    }

    [Test]
    public void The_last_clock_of_a_dead_node_does_not_side_with_a_wrong_one([Values(HourMs, 9_000)] long aheadMs)
    {
        using var cluster = Started(1);
        cluster.ClockOf(3).WallOffsetMs = aheadMs;
        cluster.World.RunFor(SecondNs);
        cluster.Crash(3);
        cluster.World.RunFor(3 * SecondNs);
        for (var i = 0; i < Keys; i++) Put(cluster, $"lock{i}", ttlMs: 8_000);
        cluster.ClockOf(2).WallOffsetMs = aheadMs;
        cluster.World.RunFor(2 * SecondNs);
        for (var i = 0; i < Keys; i++) cluster.Await(cluster.Get(1 + (i % 2), $"lock{i}")).Value.ShouldBe("v");
        cluster[1].SkewMs.ShouldBeInRange(-2, 2);
    }

    /// <summary>All clocks are set back. A later write must have a later time all the same.</summary>
    [Test]
    public void A_primary_whose_clock_is_behind_gives_later_times_than_the_one_before_it([Range(1, 3)] int seed)
    {
        using var cluster = Started((ulong)seed);
        var first = cluster.LeaderOf("k");
        for (var node = 1; node <= 3; node++) cluster.ClockOf(node).WallOffsetMs = 9_000;
        cluster.World.RunFor(SecondNs);
        var before = cluster.Await(cluster.Put(first, "k", "before")).Written.Revision;
        cluster.Crash(first);
        for (var node = 1; node <= 3; node++) cluster.ClockOf(node).WallOffsetMs = 0;
        cluster.World.RunUntil(cluster.EveryPartitionIsLed, 5 * SecondNs).ShouldBeTrue(string.Join('\n', cluster.Timeline));
        var second = cluster.LeaderOf("k");
        var after = cluster.Await(cluster.Put(second, "k", "after")).Written.Revision;
        ((ulong)cluster.ClockOf(second).WallMs).ShouldBeLessThan(before.Ticks >> 16);
        after.Ticks.ShouldBeGreaterThan(before.Ticks);
    }

    [Test]
    public void A_cluster_that_starts_with_one_wrong_clock_goes_by_the_others([Values(HourMs, -HourMs)] long aheadMs)
    {
        using var cluster = Started(4);
        for (var i = 0; i < Keys; i++) Put(cluster, $"k{i}", HalfAnHourMs);
        for (var node = 1; node <= 3; node++) cluster.Crash(node);
        cluster.ClockOf(1).WallOffsetMs = aheadMs;
        for (var node = 1; node <= 3; node++) cluster.Restart(node);
        cluster.World.RunUntil(cluster.EveryPartitionIsLed, 20 * SecondNs).ShouldBeTrue();
        for (var i = 0; i < Keys; i++) Put(cluster, $"new{i}", ttlMs: 60_000);
        MustHoldAll(cluster, "k", "new");

        // The clock is set, as it is some time after the start.
        cluster.ClockOf(1).WallOffsetMs = 0;
        cluster.World.RunFor(2 * SecondNs);
        MustHoldAll(cluster, "k", "new");
        cluster.World.RunFor(70 * SecondNs);
        cluster.Await(cluster.Get(1, "new0", ReadConsistency.Local)).Value.ShouldBeNull();
    }

    /// <summary>Two clocks cannot tell which of them is right. A lock that counted from the earlier one would be gone when the third node is back.</summary>
    [Test]
    public void Two_nodes_whose_clocks_differ_let_nothing_expire_early([Values(HourMs, -HourMs, -9_000)] long aheadMs, [Values] bool bothRestart,
        [Range(1, 2)] int seed)
    {
        using var cluster = Started((ulong)seed);
        cluster.Crash(3);
        cluster.Crash(2);
        if (bothRestart) cluster.Crash(1);
        cluster.ClockOf(2).WallOffsetMs = aheadMs;
        if (bothRestart) cluster.Restart(1);
        cluster.Restart(2);
        cluster.World.RunFor(70 * SecondNs);
        for (var i = 0; i < Keys; i++) Put(cluster, $"lock{i}", ttlMs: 60_000);
        cluster.Restart(3);
        cluster.World.RunFor(5 * SecondNs);
        MustHoldAll(cluster, "lock");

        // Three clocks can tell, so new records expire in time.
        Put(cluster, "short", ttlMs: 1_000);
        cluster.World.RunFor(2 * SecondNs);
        cluster.Await(cluster.Get(1, "short", ReadConsistency.Quorum)).Value.ShouldBeNull();
    }

    [TestCase(0, 3_650, FrameType.Error)]
    [TestCase(3_650, -3_650, FrameType.Error)]
    [TestCase(0, -3_650, FrameType.WriteReply, Description = "the log confirms the later clock")]
    public void Two_nodes_whose_clocks_differ_by_years_leave_no_lasting_record(int firstDays, int secondDays, FrameType answer)
    {
        using var cluster = Started(1);
        for (var node = 1; node <= 3; node++) cluster.Crash(node);
        cluster.ClockOf(1).WallOffsetMs = firstDays * 24L * HourMs;
        cluster.ClockOf(2).WallOffsetMs = secondDays * 24L * HourMs;
        cluster.Restart(1);
        cluster.Restart(2);
        cluster.World.RunFor(30 * SecondNs);

        var put = new WriteOperation(WriteKind.Put, "short"u8.ToArray(), "v"u8.ToArray()) { TtlMs = 1_000 };
        var reply = cluster.Send(1, FrameType.Write, body => WriteRequest.Encode(body, WriteMode.Strong, [put]));
        cluster.Await(reply).Type.ShouldBe(answer);
        Put(cluster, "lasting", ttlMs: 0);

        cluster.Restart(3);
        cluster.World.RunFor(10 * SecondNs);
        cluster.Await(cluster.Get(1, "short", ReadConsistency.Quorum)).Value.ShouldBeNull();
        Put(cluster, "short", ttlMs: 1_000);
    }

    /// <summary>No peer can contradict its clock. What it writes in that time must not carry it into the log.</summary>
    [Test]
    public void A_node_that_starts_alone_takes_writes_and_lets_nothing_expire()
    {
        using var cluster = Started(6);
        for (var i = 0; i < Keys; i++) Put(cluster, $"k{i}", HalfAnHourMs);
        for (var node = 1; node <= 3; node++) cluster.Crash(node);
        cluster.ClockOf(1).WallOffsetMs = HourMs;
        cluster.Restart(1);
        cluster.World.RunFor(6 * SecondNs);
        for (var i = 0; i < Keys; i++) cluster.Await(cluster.Put(1, $"alone{i}", "v", WriteMode.Fast)).Written.Detached.ShouldBeTrue();
        cluster.ClockOf(1).WallOffsetMs = 0;
        cluster.Restart(2);
        cluster.Restart(3);
        cluster.World.RunUntil(cluster.EveryPartitionIsLed, 20 * SecondNs).ShouldBeTrue();
        cluster.World.RunUntil(() => cluster[1].Counters.DetachedWrites == 0, 20 * SecondNs).ShouldBeTrue(string.Join('\n', cluster.Timeline));
        MustHoldAll(cluster, "k", "alone");
    }

    /// <summary>With a clock that is behind, the record would have expired when it is merged, and would take the place of the old one all the same.</summary>
    [Test]
    public void A_node_that_starts_alone_takes_no_time_to_live()
    {
        using var cluster = Started(6);
        for (var node = 1; node <= 3; node++) cluster.Crash(node);
        cluster.ClockOf(1).WallOffsetMs = -HourMs;
        cluster.Restart(1);
        cluster.World.RunFor(6 * SecondNs);
        var refused =
            cluster.Await(cluster.Send(1, FrameType.Write, body => WriteRequest.Encode(body, WriteMode.Fast, WriteKind.Put, "k"u8, "v"u8, ttlMs: 60_000)))
            .Error.ShouldNotBeNull();
        (refused.Code, refused.Outcome).ShouldBe((KvError.NoQuorum, Outcome.NotApplied));
        refused.Message.ShouldContain("time to live");
    }

    /// <summary>The clocks were ahead, so the time in the log says that the record has expired.</summary>
    [Test]
    public void A_delete_finds_no_record_that_a_get_does_not([Values] WriteMode mode)
    {
        using var cluster = Started(6);
        Put(cluster, "k", HalfAnHourMs);
        for (var node = 1; node <= 3; node++) cluster.ClockOf(node).WallOffsetMs = HourMs;
        cluster.World.RunFor(5 * SecondNs);
        cluster.Await(cluster.Put(1, "{k}other", "v")).Type.ShouldBe(FrameType.WriteReply);
        for (var node = 1; node <= 3; node++) cluster.ClockOf(node).WallOffsetMs = 0;
        cluster.World.RunFor(5 * SecondNs);
        cluster.Await(cluster.Get(1, "k")).Value.ShouldBeNull();
        cluster.Await(cluster.Delete(1, "k", mode)).Written.Existed.ShouldBeFalse();
    }

    /// <summary>It is elected before it has compared its clock with that of the other node.</summary>
    [Test]
    public void A_node_that_was_alone_for_a_while_lets_nothing_expire_when_it_leads([Range(1, 4)] int seed)
    {
        using var cluster = Started((ulong)seed);
        for (var i = 0; i < Keys; i++) Put(cluster, $"k{i}", HalfAnHourMs);
        for (var node = 1; node <= 3; node++) cluster.Crash(node);
        cluster.ClockOf(1).WallOffsetMs = HourMs;
        cluster.Restart(1);
        cluster.World.RunFor(4 * SecondNs);
        cluster.Network.IsLost = (from, _, frame) => from.Value == 2 && frame == PeerFrame.Heartbeat;
        cluster.Restart(2);
        cluster.World.RunFor(SecondNs);
        cluster.Network.IsLost = (_, _, _) => false;
        cluster.World.RunUntil(cluster.EveryPartitionIsLed, 20 * SecondNs).ShouldBeTrue();
        cluster.World.RunFor(2 * SecondNs);
        cluster.Restart(3);
        cluster.ClockOf(1).WallOffsetMs = 0;
        cluster.World.RunFor(5 * SecondNs);
        MustHoldAll(cluster, "k");
    }

    [Test]
    public void A_node_with_a_wrong_clock_says_so_and_leads_nothing_until_it_is_right()
    {
        using var cluster = Started(5);
        cluster.World.RunFor(12 * SecondNs);
        cluster[1].PrimaryCount.ShouldBeGreaterThan(0);
        cluster.ClockOf(1).WallOffsetMs = -HourMs;
        cluster.World.RunUntil(() => cluster[1].PrimaryCount == 0, 20 * SecondNs).ShouldBeTrue(string.Join('\n', cluster.Timeline));
        Math.Abs(cluster[1].SkewMs + HourMs).ShouldBeLessThanOrEqualTo(1);
        cluster.World.RunFor(15 * SecondNs);
        cluster[1].PrimaryCount.ShouldBe(0);
        cluster.ClockOf(1).WallOffsetMs = 0;
        cluster.World.RunUntil(() => cluster[1].PrimaryCount > 0, 120 * SecondNs).ShouldBeTrue(string.Join('\n', cluster.Timeline));
    }

    private static SimCluster Started(ulong seed) => new SimCluster(seed).Led();

    private static void Put(SimCluster cluster, string key, ulong ttlMs)
    {
        cluster.Await(
            cluster.Send(1, FrameType.Write, body => WriteRequest.Encode(body, WriteMode.Strong, WriteKind.Put, System.Text.Encoding.UTF8.GetBytes(key), "v"u8,
            ttlMs: ttlMs))).Type.ShouldBe(FrameType.WriteReply);
    }

    private static void MustHoldAll(SimCluster cluster, params string[] names)
    {
        cluster.World.RunFor(SecondNs);
        foreach (var name in names)
            for (var i = 0; i < Keys; i++)
                for (var node = 1; node <= 3; node++)
                    cluster.Await(cluster.Get(node, $"{name}{i}", i % 2 == 0 ? ReadConsistency.Nearest : ReadConsistency.Quorum))
                        .Value.ShouldBe("v", $"{name}{i} at n{node}");
    }
}
