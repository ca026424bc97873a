using KvStore.Core.Node.Cluster.Health;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Node;

/// <summary>Which lateness of a node's loops makes it unfit to lead. Intervals of 100 ms.</summary>
internal sealed class LoopLagDetectorTests
{
    [TestCase(100, 100, false, Description = "in time")]
    [TestCase(220, 50, false, Description = "a busy host")]
    [TestCase(600, 1, false, Description = "one pause")]
    [TestCase(1_500, 1, true, Description = "one pause in which others take over")]
    [TestCase(600, 4, true, Description = "one pause after the other")]
    public void Is_too_much(int passedMs, int times, bool expected)
    {
        var lateness = new LoopLagDetector(100_000_000);
        var now = 1_000_000_000L;
        lateness.IsTooMuch(now, now).ShouldBeFalse();
        var isTooMuch = false;
        for (var i = 0; i < times; i++)
        {
            now += passedMs * 1_000_000L;
            isTooMuch |= lateness.IsTooMuch(now, now);
        }

        isTooMuch.ShouldBe(expected);
    }

    /// <summary>The caller's loop runs while another one is stuck.</summary>
    [Test]
    public void Counts_the_slowest_loop()
    {
        var lateness = new LoopLagDetector(100_000_000);
        var stood = 0;
        while (!lateness.IsTooMuch(1_000_000_000 + (stood * 100_000_000L), 1_000_000_000)) stood++;
        stood.ShouldBeInRange(10, 20);
    }
}
