using KvStore.Daemon.Ctl.Diagnose.Load;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.Diagnose;

internal sealed class LoadGeneratorTests
{
    [Test]
    public async Task Known_failures_are_counted_and_not_measured()
    {
        var calls = 0;
        var load = Of(new LoadSchedule(4) { Ops = 10 }, () => Interlocked.Increment(ref calls) <= 3 ? throw new IOException("refused") : default);
        await load.RunAsync(CancellationToken.None);
        (calls, load.Latencies.Count, load.Errors["refused"]).ShouldBe((10, 7L, 3L));
    }

    [Test]
    public async Task An_unknown_failure_ends_the_run() =>
        await Should.ThrowAsync<FormatException>(Of(new LoadSchedule(1), () => throw new FormatException()).RunAsync(CancellationToken.None));

    [Test]
    public async Task Operations_of_the_warm_up_are_not_measured()
    {
        var calls = 0;
        var load = Of(new LoadSchedule(1) { Ops = 5, WarmUp = TimeSpan.FromHours(1) }, () =>
        {
            calls++;
            return default;
        });
        await load.RunAsync(CancellationToken.None);
        (calls, load.Latencies.Count).ShouldBe((5, 0L));
    }

    [Test]
    public async Task Finishing_still_sends_the_operations_that_are_due()
    {
        var stall = new TaskCompletionSource();
        var load = Of(new LoadSchedule(1) { Rate = 1000 }, () => new ValueTask(stall.Task));
        var running = load.RunAsync(CancellationToken.None);
        var clock = System.Diagnostics.Stopwatch.StartNew();
        Eventually.Holds(() => clock.ElapsedMilliseconds >= 50, TimeSpan.FromSeconds(10));
        load.Finish();
        stall.SetResult();
        await running;
        load.Latencies.Count.ShouldBeGreaterThanOrEqualTo(50);
    }

    private static LoadGenerator Of(LoadSchedule schedule, Func<ValueTask> step) =>
        new(schedule, (int _, ref LoadRandom _) => step(), failure => (failure as IOException)?.Message);
}
