using KvStore.Core.Ring;
using KvStore.Protocol.Messages;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Ring;

/// <summary>What the list of clock jumps says about a recorded time. Times are in seconds.</summary>
internal sealed class ClockJumpsTests
{
    [TestCase(900, 2_000, 900, 900)]
    [TestCase(4_605, 2_000, 1_005, 1_010)]
    [TestCase(1_500, 2_000, 1_500, 1_500)]
    [TestCase(4_605, 9_000, 1_005, 4_605)]
    [TestCase(3_000, 2_000, 0, 2_000)]
    public void After_ten_seconds_of_being_an_hour_ahead_only_those_seconds_are_in_doubt(long shown, long now, long earliest, long latest) =>
        Of((1_000, 4_600), (4_610, 1_010)).RangeOf(shown * 1_000, now * 1_000).ShouldBe((earliest * 1_000, latest * 1_000));

    [TestCase(60, 500, 560)]
    [TestCase(-60, 440, 500)]
    public void A_single_step_leaves_earlier_times_in_doubt_by_its_size(long step, long earliest, long latest) =>
        Of((1_000, 1_000 + step)).RangeOf(500_000, 2_000_000).ShouldBe((earliest * 1_000, latest * 1_000));

    [Test]
    public void A_jump_that_only_one_node_has_seen_does_not_count()
    {
        var paused = ClockJumps.None.With(new ClockJump(1_000_000, 1_060_000, Witness: 2));
        paused.With(new ClockJump(1_000_000, 1_060_000, Witness: 2)).ShouldBeSameAs(paused);
        paused.RangeOf(500_000, 2_000_000).ShouldBe((500_000, 500_000));
        paused.With(new ClockJump(1_000_200, 1_060_200, Witness: 3)).RangeOf(500_000, 2_000_000).ShouldBe((500_000, 560_000));
    }

    [Test]
    public void A_full_list_trusts_no_time_before_its_oldest_jump()
    {
        var jumps = Of([.. Enumerable.Range(1, 20).Select(n => (n * 1_000L, (n * 1_000L) + (n % 2 == 0 ? -10 : 10)))]);
        jumps.All.Length.ShouldBe(ClockJumps.MaxCount);
        jumps.RangeOf(1_500_000, 30_000_000).ShouldBe((0, 5_000_000));

        var withUnconfirmed = jumps.With(new ClockJump(25_000_000, 25_010_000) { Witness = 1 });
        withUnconfirmed.RangeOf(1_500_000, 30_000_000).EarliestMs.ShouldBe(0);
    }

    /// <summary>The hosts have booted at 1970, and only the corrections are listed.</summary>
    [Test]
    public void A_missing_setback_casts_no_doubt_on_times_after_its_correction([Range(1, 3)] int boots, [Values(10, 90_000, 101_500)] int shown)
    {
        var jumps = Of([.. Enumerable.Range(1, boots).Select(n => (20L, 100_000L + (n * 1_000)))]);
        var latestMs = Math.Max(shown, 100_001 + (boots * 1_000)) * 1_000L;
        jumps.RangeOf(shown * 1_000L, 900_000_000).LatestMs.ShouldBeInRange(101_000_000 - 20_000, latestMs);
        jumps.LatestOfLogTime(shown * 1_000L, 900_000_000).ShouldBeInRange(101_000_000 - 20_000, latestMs);
    }

    /// <summary>Seed 3000086: one boot at 1970 was corrected while the nodes ran, and another while they were down.</summary>
    [Test]
    public void A_correction_in_a_downtime_casts_no_doubt_on_later_times()
    {
        var jumps = Of((20, 100_000)).With(new ClockJump(30_000, 110_000_000) { IsInDowntime = true });

        jumps.LatestOfLogTime(90_000_000, 120_000_000).ShouldBe(110_000_000);
        jumps.RangeOf(25_000, 120_000_000).LatestMs.ShouldBe(110_000_000);
    }

    private static ClockJumps Of(params (long From, long To)[] steps) =>
        steps.Aggregate(ClockJumps.None, (jumps, step) => jumps.With(new ClockJump(step.From * 1_000, step.To * 1_000)));
}
