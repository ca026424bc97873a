using KvStore.Daemon.Ctl.Framework.Output;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.Framework;

internal sealed class ThroughputTests
{
    [Test]
    public void The_last_ten_seconds_count()
    {
        var pace = new Throughput();
        for (var second = 1; second <= 20; second++) pace.Note(TimeSpan.FromSeconds(second), second * 100, second / 100.0);
        pace.BytesPerSecond.ShouldBe(100, tolerance: 0.001);
        pace.Remaining!.Value.TotalSeconds.ShouldBe(80, tolerance: 0.001);

        // No more progress is made.
        for (var second = 21; second <= 31; second++) pace.Note(TimeSpan.FromSeconds(second), 2_000, 0.2);
        pace.BytesPerSecond.ShouldBe(0);
        pace.Remaining.ShouldBeNull();
    }
}
