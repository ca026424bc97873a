using KvStore.Daemon.Etcd;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Listeners;

internal sealed class FloodLimitTests
{
    private const long Second = 1_000_000_000;

    [TestCase(60, 10_000, false, Description = "a burst on a slow node")]
    [TestCase(2, 100_000, false, Description = "a burst on a fast node")]
    [TestCase(4, 20_000, true)]
    public void Only_a_long_and_large_backlog_is_a_flood(int seconds, int calls, bool isFlood)
    {
        var limit = Behind(seconds, calls);
        (limit.MaxWrites(writers: 1, seconds * Second) is not null).ShouldBe(isFlood);
        limit.Refuses(writes: 5_000, writers: 1, seconds * Second).ShouldBe(isFlood);
    }

    [Test]
    public void An_empty_socket_ends_the_backlog()
    {
        var limit = Behind(seconds: 2, calls: 20_000);
        limit.OnRead(isBehind: false, 20_000, 2 * Second);
        limit.OnRead(isBehind: true, 40_000, 4 * Second);
        limit.IsFlooded(4 * Second).ShouldBeFalse();
    }

    [Test]
    public void First_all_writes_are_refused_then_the_excess_and_then_none()
    {
        var limit = Behind(seconds: 4, calls: 20_000);
        (StateAt(4), StateAt(5), StateAt(34)).ShouldBe(((32, true, true), (340, false, true), (null, false, false)));

        (int?, bool, bool) StateAt(long at) =>
            (limit.MaxWrites(1, at * Second), limit.Refuses(1, 1, at * Second), limit.Refuses(300, 1, at * Second));
    }

    [TestCase(0, 256, 340)]
    [TestCase(16, 16, 40)]
    [TestCase(1_000, 8, 32)]
    public void The_writers_of_a_node_share_the_limit(int writers, int served, int open)
    {
        var limit = Behind(seconds: 4, calls: 20_000);
        limit.MaxWrites(writers, 5 * Second).ShouldBe(open);
        limit.Refuses(served, writers, 5 * Second).ShouldBeFalse();
        limit.Refuses(served + 1, writers, 5 * Second).ShouldBeTrue();
    }

    [Test]
    public void Cancellations_prolong_a_flood_and_begin_none([Values] bool isFlood, [Values(2, 5)] int oneIn)
    {
        var limit = isFlood ? Behind(seconds: 4, calls: 20_000) : new FloodLimit();
        for (var write = 0; write < 5_000; write++) limit.OnWriteEnded(write % oneIn == 0, 30 * Second);
        limit.IsFlooded(50 * Second).ShouldBe(isFlood && oneIn == 2);
    }

    private static FloodLimit Behind(int seconds, int calls)
    {
        var limit = new FloodLimit();
        limit.OnRead(isBehind: true, calls: 0, nowNs: 0);
        limit.OnRead(isBehind: true, calls, seconds * Second);
        return limit;
    }
}
