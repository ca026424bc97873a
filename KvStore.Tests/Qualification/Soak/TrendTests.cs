using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Qualification.Soak;

[Parallelizable]
internal sealed class TrendTests
{
    private const int RunSeconds = 5400;

    [Test]
    public void Growth_before_the_last_third_does_not_count() =>
        Of(minute => 20 + Math.Min(minute, 60)).ShouldBe(new Trend(80, 80, 0));

    [TestCase(0.25, false)]
    [TestCase(0.06, false)]
    [TestCase(0.05, true)]
    [TestCase(-0.25, true)]
    public void Memory_may_rise_by_two_percent(double perMinute, bool isFlat) =>
        SoakVerdict.IsFlat(Of(minute => 80 + (perMinute * minute))).ShouldBe(isFlat);

    [Test]
    public void Flushes_neither_hide_a_leak_nor_look_like_one(
        [Values(0, 2, 5)] int phase, [Values(0, 0.1)] double leak) =>
        Of(minute => 80 + ((minute + phase) % 10) + (leak * minute)).Rise.ShouldBe(30 * leak, 0.001);

    [Test]
    public void One_peak_is_no_leak() => SoakVerdict.IsFlat(Of(minute => minute == 89 ? 120 : 80)).ShouldBeTrue();

    [Test]
    public void Samples_that_end_early_are_not_judged() =>
        Should.Throw<InvalidOperationException>(() => Of(_ => 80, untilSecond: 4500));

    private static Trend Of(Func<double, double> byMinute, int untilSecond = RunSeconds) => Trend.OfLastThird(
        Enumerable.Range(0, untilSecond / 10).Select(i => new Reading(10 * i, byMinute(i / 6.0))), RunSeconds);
}
