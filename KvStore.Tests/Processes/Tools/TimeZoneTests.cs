using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Tools;

/// <summary>The runtime reads TZ once, so each case needs a process. kvctl checks a time before it connects.</summary>
[TestFixture]
[Parallelizable]
internal sealed class TimeZoneTests
{
    private const int Usage = 2;

    [TestCase("TZ=JST-9", "2026-12-28 15:31")]
    [TestCase("TZ=UTC+3", "yesterday")]
    [TestCase("TZ=Europe/Berlin TZDIR=/nonexistent", "Mon 2026-12-28 15:31:07 CET")]
    public void A_zone_that_cannot_be_loaded_does_not_count_as_UTC(string variables, string time)
    {
        var result = Read(variables, time);
        result.ExitCode.ShouldBe(Usage, result.ToString());
        result.Error.ShouldContain($"cannot load the time zone {variables.Split(' ')[0]}:");
    }

    [TestCase("TZ=JST-9", "2026-12-28 15:31+09:00")]
    [TestCase("TZ=JST-9", "10m")]
    [TestCase("TZ=:Europe/Dublin", "2025-10-26 01:30 IST")]
    [TestCase("TZ=UTC0", "15:31")]
    [TestCase("TZ=Etc/UTC TZDIR=/nonexistent", "15:31")]
    [TestCase("TZ=/usr/share/zoneinfo/UTC", "15:31")]
    public void A_time_with_a_known_offset_is_taken(string variables, string time) =>
        Read(variables, time).Error.ShouldContain("absent.sock");

    private static ProcessResult Read(string variables, string time)
    {
        string[] command = ["kvctl", "--endpoints", "/nonexistent/absent.sock", "--timeout", "100ms"];
        using var kvctl = new BackgroundProcess([.. variables.Split(' '), .. command, "get", "k", "--at", time]);
        return kvctl.End();
    }
}
