using CsCheck;
using KvStore.Daemon.Notation;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Notation;

internal sealed class NotationTests
{
    [TestCase("250ms", 250)]
    [TestCase("5s", 5_000)]
    [TestCase("2m", 120_000)]
    [TestCase("1h", 3_600_000)]
    [TestCase("7d", 604_800_000)]
    [TestCase("0s", 0)]
    [TestCase("1.5s", 1_500)]
    [TestCase("3 min", 180_000)]
    [TestCase("2w", 1_209_600_000)]
    [TestCase("1h30m0s", 5_400_000)]
    [TestCase("1 day 1ms", 86_400_001)]
    public void A_duration_is_a_number_and_a_unit(string text, long milliseconds)
    {
        DurationText.TryParse(text, out var parsed).ShouldBeTrue();
        parsed.ShouldBe(milliseconds);
    }

    [TestCase("5")]
    [TestCase("")]
    [TestCase("s")]
    [TestCase("-5s")]
    [TestCase("+5s")]
    [TestCase("0.5ms")]
    [TestCase("1,500s")]
    [TestCase("1h30")]
    [TestCase(" 5s")]
    [TestCase("5s ")]
    [TestCase("5mss")]
    [TestCase("5S")]
    [TestCase("5M")]
    [TestCase("9223372036854775807ms1ms")]
    [TestCase("9223372036854775807h")]
    public void Other_durations_are_refused(string text) => DurationText.TryParse(text, out _).ShouldBeFalse();

    [TestCase("64MiB", 64L << 20)]
    [TestCase("1GiB", 1L << 30)]
    [TestCase("4KiB", 4096)]
    [TestCase("2TiB", 2L << 40)]
    [TestCase("100B", 100)]
    [TestCase("100", 100)]
    public void A_size_is_a_number_and_a_binary_unit(string text, long bytes)
    {
        SizeText.TryParse(text, out var parsed).ShouldBeTrue();
        parsed.ShouldBe(bytes);
    }

    [TestCase("64MB")]
    [TestCase("64M")]
    [TestCase("64mib")]
    [TestCase("MiB")]
    [TestCase("-1MiB")]
    [TestCase("1.5GiB")]
    [TestCase("8388608TiB")]
    public void Other_sizes_are_refused(string text) => SizeText.TryParse(text, out _).ShouldBeFalse();

    [Test]
    public void What_is_written_is_read_back() =>
        Gen.Long[0, long.MaxValue].Sample(value =>
            DurationText.TryParse(DurationText.Format(value), out var ms) && ms == value
            && SizeText.TryParse(SizeText.Format(value), out var bytes) && bytes == value);

    [Test]
    public void The_largest_unit_that_fits_is_written()
    {
        DurationText.Format(60_000).ShouldBe("1m");
        DurationText.Format(1_500).ShouldBe("1500ms");
        DurationText.Format(720 * 3_600_000L).ShouldBe("30d");
        SizeText.Format(64L << 20).ShouldBe("64MiB");
        SizeText.Format(1_000).ShouldBe("1000B");
    }
}
