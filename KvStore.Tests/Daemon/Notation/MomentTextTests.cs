using KvStore.Daemon.Notation;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Notation;

internal sealed class MomentTextTests
{
    [TestCase("2031-03-04T18:00:00Z", 0)]
    [TestCase("2031-03-04t18:00:00z", 0)]
    [TestCase("2031-03-04T18:00", 0)]
    [TestCase("2031-03-04T18:00:00.123456789Z", 123)]
    [TestCase("2031-03-04T18:00:00.999999999999Z", 999)]
    [TestCase("2031-03-04T19:00:00,5+01:00", 500)]
    [TestCase("2031-03-04 12:30:00 -0530", 0)]
    [TestCase("2031-03-04 20:00:00+02", 0)]
    [TestCase("2031-03-04", -18 * 3_600_000)]
    public void ISO_8601_is_read(string text, int msAfterSix)
    {
        MomentText.TryParse(text, out var unixMs).ShouldBeTrue();
        unixMs.ShouldBe(new DateTimeOffset(2031, 3, 4, 18, 0, 0, TimeSpan.Zero).ToUnixTimeMilliseconds() + msAfterSix);
    }

    [Test]
    public void Nothing_is_guessed(
        [Values("03/04/2031", "04.03.2031", "18:00", "March 4", "2031-03", "31-03-04", "2031-02-30", "2031-03-04T6:00 PM", "1930413600", "")] string text) =>
        MomentText.TryParse(text, out _).ShouldBeFalse();
}
