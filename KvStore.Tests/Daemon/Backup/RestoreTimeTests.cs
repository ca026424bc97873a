using KvStore.Daemon.Ctl.Snapshots;
using KvStore.Daemon.Input;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Backup;

internal sealed class RestoreTimeTests
{
    private static readonly DateTimeOffset s_now = new(2026, 12, 28, 14, 41, 0, TimeSpan.Zero);

    /// <summary>Central European time, without a need for the host's zone files.</summary>
    private static readonly TimeZoneInfo s_zone = TimeZoneInfo.CreateCustomTimeZone(
        "CET", TimeSpan.FromHours(1), "", "", "",
        [TimeZoneInfo.AdjustmentRule.CreateAdjustmentRule(default, DateTime.MaxValue.Date, TimeSpan.FromHours(1), Sunday(3, 2), Sunday(10, 3))]);

    [Test]
    public void All_these_are_one_moment(
        [Values(
            "2026-12-28T14:31Z", "2026-12-28T14:31:00.000Z", "2026-12-28T15:31:00+01:00", "2026-12-28T15:31:00+0100", "2026-12-28T15:31+01",
            "20261228T143100.000Z", "2026-12-28 15:31", "2026-12-28T15:31", "Mon 2026-12-28 14:31:00 UTC", "15:31", "15:31:00", "14:31 UTC",
            "10m", "-10min", "10 minutes ago", "600s", "@1798468260")] string text) =>
        RestoreTime.Parse(text, s_now, s_zone).ShouldBe(s_now.AddMinutes(-10));

    [Test]
    public void A_day_begins_at_local_midnight([Values("yesterday", "2026-12-27")] string text) =>
        RestoreTime.Parse(text, s_now, s_zone).ShouldBe(new DateTimeOffset(2026, 12, 26, 23, 0, 0, TimeSpan.Zero));

    [TestCase("2026-10-25 02:30", "give 2026-10-25T02:30:00+02:00 or 2026-10-25T02:30:00+01:00")]
    [TestCase("2026-03-29 02:30", "does not exist")]
    [TestCase("01/02/2026", "is not a time")]
    [TestCase("10", "is not a time")]
    [TestCase("10M", "is not a time")]
    [TestCase("1 0m", "is not a time")]
    [TestCase("99999999d", "is not a time")]
    [TestCase("0001-01-01", "is not a time")]
    [TestCase("15:31 CST", "is not a time")]
    public void An_ambiguous_time_is_refused(string text, string error) =>
        Should.Throw<UsageException>(() => RestoreTime.Parse(text, s_now, s_zone)).Message.ShouldContain(error);

    private static TimeZoneInfo.TransitionTime Sunday(int month, int hour) =>
        TimeZoneInfo.TransitionTime.CreateFloatingDateRule(default(DateTime).AddHours(hour), month, week: 5, DayOfWeek.Sunday);
}
