using System.Globalization;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Input;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Backup;

internal sealed class RestoreTimeTests
{
    private static readonly DateTimeOffset s_now = new(2026, 12, 28, 14, 41, 0, TimeSpan.Zero);

    /// <summary>kvctl runs without ICU, so the names of its zones are the abbreviations.</summary>
    private static readonly TimeZoneInfo s_berlin = TimeZoneInfo.CreateCustomTimeZone(
        "Europe/Berlin", TimeSpan.FromHours(1), "", "CET", "CEST",
        [TimeZoneInfo.AdjustmentRule.CreateAdjustmentRule(
            default, DateTime.MaxValue.Date, TimeSpan.FromHours(1), Sunday(3, 2), Sunday(10, 3))]);

    [Test]
    public void All_these_are_one_moment(
        [Values(
            "2026-12-28T14:31Z", "2026-12-28T14:31:00.000Z", "2026-12-28T15:31:00+01:00", "2026-12-28T15:31:00+0100",
            "2026-12-28T15:31+01", "2026-12-28t14:31:00z", "2026-12-28 09:01 -05:30", "20261228T143100.000Z",
            "20261228T1531", "2026-12-28 15:31", "2026-12-28T15:31", "2026/12/28 15:31:00", "15:31", "15:31:00",
            "14:31 UTC", "14:31Z", "today 15:31", "3:31pm", " 2026-12-28\u00a0 15:31\n", "@1798468260", "1798468260000",
            "@1798468260000", "Mon 2026-12-28 14:31:00 UTC", "Mon 2026-12-28 15:31:00 CET",
            "Mon 2026-12-28 15:31:00 CET; 1h 2min ago", "Dec 28 15:31:00", "Mon Dec 28 15:31:00 CET 2026",
            "Mon Dec 28 03:31:00 PM CET 2026", "Mon 28 Dec 2026 03:31:00 PM CET", "Mon 28 Dec 15:31:00 CET 2026",
            "Mon Dec 28 11:31:00 -03 2026", "Mon, 28 Dec 2026 14:31:00 GMT", "Mon Dec 28 15:31:00 2026 +0100",
            "2026-12-28 09:31:00 -0500 EST")] string text)
    {
        Parse(text).ShouldBe(s_now.AddMinutes(-10));
        RestoreTime.AgeMs(text).ShouldBeNull();
    }

    [Test]
    public void All_these_are_one_age(
        [Values(
            "90m", "-90min", "90 minutes ago", "5400s", "1h30m", "-1h30m", "1h 30min ago", "1.5h ago", "1h30m0s",
            "now-90m", "now - 1.5 hours", " 1 hour  30 mins ago ")] string text)
    {
        Parse(text).ShouldBe(s_now.AddMinutes(-90));
        RestoreTime.AgeMs(text).ShouldBe(5_400_000);
    }

    [TestCase("1w", "2026-12-21T14:41Z")]
    [TestCase("1 week 2 days ago", "2026-12-19T14:41Z")]
    [TestCase("yesterday", "2026-12-26T23:00Z")]
    [TestCase("2026-12-27", "2026-12-26T23:00Z")]
    [TestCase("2026-12-27 UTC", "2026-12-27T00:00Z")]
    [TestCase("yesterday 14:00", "2026-12-27T13:00Z")]
    [TestCase("00:10 +10:00", "2026-12-28T14:10Z")]
    [TestCase("12:05 AM", "2026-12-27T23:05Z")]
    [TestCase("12:05 PM", "2026-12-28T11:05Z")]
    [TestCase("Jul  4 12:00:00", "2026-07-04T10:00Z")]
    [TestCase("Dec 31 12:00:00", "2025-12-31T11:00Z")]
    [TestCase("@1798468267.238", "2026-12-28T14:31:07.238Z")]
    [TestCase("2026-12-28T14:31:07.123456789Z", "2026-12-28T14:31:07.123Z")]
    [TestCase("2026-12-28T15:31:07,99999999999999999999999999999999+01:00", "2026-12-28T14:31:07.999Z")]
    [TestCase("Sun 2026-10-25 02:30:00 CEST", "2026-10-25T00:30Z")]
    [TestCase("Sun 2026-10-25 02:30:00 CET", "2026-10-25T01:30Z")]
    public void A_time_means(string text, string moment) =>
        Parse(text).ShouldBe(DateTimeOffset.Parse(moment, CultureInfo.InvariantCulture));

    [Test]
    public void Nothing_is_guessed(
        [Values(
            "", "ago", "01/02/2026", "10", "10M", "1 0m", "1h30", "+10m", "--10m", "1 month ago", "99999999d", "UTC",
            "0001-01-01", "0001-01-01T00:00+14:00", "9999-12-31T23:59-14:00", "2026122815", "2026-02-30", "24:00",
            "15:61", "15:31.5", "15:31 PM", "15:31 +15:00", "15:31 +01:75", "15:31 UTC+1", "2026-12-28-05", "Mon",
            "Tue 2026-12-28 15:31", "Mon 15:31", "2026-12-28 15:31 2025", "Dec 28 2026 15:31 2025", "15:31 2025",
            "Dez 28 15:31", "@99999999999999999999", "@-1", "１５:３１")] string text) =>
        RefusalOf(text).ShouldContain("is not a time");

    [Test]
    public void An_abbreviation_must_be_that_of_the_zone([Values("15:31 CST", "2026-07-01 12:00 CET")] string text) =>
        RefusalOf(text).ShouldContain("in Europe/Berlin: give an offset");

    [TestCase("Europe/Berlin", "2026-10-25 02:30", "give 2026-10-25T02:30:00+02:00 or 2026-10-25T02:30:00+01:00")]
    [TestCase("Europe/Berlin", "2026-03-29 02:30", "does not exist")]
    [TestCase("Europe/Dublin", "2026-10-25 01:30", "give 2026-10-25T01:30:00+01:00 or 2026-10-25T01:30:00+00:00")]
    [TestCase("Europe/Dublin", "2026-03-29 01:30", "does not exist")]
    [TestCase("Australia/Lord_Howe", "2026-04-05 01:45", "occurs twice")]
    [TestCase("Europe/Moscow", "2014-10-26 01:30", "occurs twice")]
    [TestCase("Pacific/Apia", "2011-12-30 12:00", "does not exist")]
    public void A_repeated_or_skipped_time_is_refused(string zone, string text, string error) =>
        RefusalOf(text, zone).ShouldContain(error);

    [TestCase("2026-10-25 00:59", "2026-10-24T23:59Z")]
    [TestCase("2026-10-25 02:00", "2026-10-25T02:00Z")]
    [TestCase("2026-03-29 00:59", "2026-03-29T00:59Z")]
    [TestCase("2026-03-29 02:00", "2026-03-29T01:00Z")]
    public void The_times_around_a_change_of_negative_daylight_saving_are_read(string text, string moment) =>
        Parse(text, "Europe/Dublin").ShouldBe(DateTimeOffset.Parse(moment, CultureInfo.InvariantCulture));

    private static DateTimeOffset Parse(string text, string? zone = null) =>
        RestoreTime.Parse(text, s_now, zone is null ? s_berlin : TimeZoneInfo.FindSystemTimeZoneById(zone));

    private static string RefusalOf(string text, string? zone = null) =>
        Should.Throw<UsageException>(() => Parse(text, zone)).Message;

    private static TimeZoneInfo.TransitionTime Sunday(int month, int hour) =>
        TimeZoneInfo.TransitionTime.CreateFloatingDateRule(default(DateTime).AddHours(hour), month, week: 5, DayOfWeek.Sunday);
}
