using KvStore.Core.Io;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.Ageing;

internal sealed class SkipTests
{
    [Test]
    public void A_skip_moves_both_clocks_and_keeps_pending_delays()
    {
        var world = new SimWorld(1);
        var clock = new SimClock(world);
        clock.Boot(uptimeMs: 7_000);
        var (beganMs, seen) = (clock.WallMs, (BootMs: 0L, PassedMs: 0L));
        world.After(AgedCluster.SecondNs, () => seen = (clock.BootTimeNs / 1_000_000, clock.WallMs - beganMs));
        world.Skip(60 * AgedCluster.SecondNs);
        world.RunFor(AgedCluster.SecondNs);
        seen.ShouldBe((68_000, 61_000));
    }

    [Test]
    public void The_simulated_schedulers_refuse_the_delays_that_the_real_one_refuses()
    {
        var item = new WorkItem(() => { });
        IScheduler[] all = [new ThreadPoolScheduler(_ => { }), new NodeScheduler(new SimWorld(1)), new SimScheduler(1)];
        foreach (var scheduler in all)
        {
            scheduler.PostAfter(TimerLimit.MaxNs, item).Dispose();
            Should.Throw<ArgumentOutOfRangeException>(() => scheduler.PostAfter(TimerLimit.MaxNs + 1, item));
            using var lane = scheduler.CreateLane("timers");
            lane.PostAfter(TimerLimit.MaxNs + 1, item);
        }
    }
}
