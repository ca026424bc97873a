using KvStore.Daemon.Ctl.Shared.Live;
using KvStore.Protocol.Messages;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.Shared;

internal sealed class TrafficRatesTests
{
    private static readonly StatusReply s_before = new() { State = NodeState.Up, BootId = 1, UptimeMs = 5_000, Counts = new RequestCounts(100, 10, 1) };

    private static readonly StatusReply s_now = s_before with { UptimeMs = 7_000, Counts = new RequestCounts(400, 20, 1) };

    [Test]
    public void The_clock_of_the_node_counts() => TrafficRates.Between(s_before, s_now).ShouldBe(new TrafficRates(150, 5, 0));

    [Test]
    public void Nothing_is_known_of_a_node_that_was_silent_or_restarted()
    {
        TrafficRates.Between(null, s_now).ShouldBeNull();
        TrafficRates.Between(s_before, null).ShouldBeNull();
        TrafficRates.Between(s_before, s_now with { BootId = 2 }).ShouldBeNull();
        TrafficRates.Between(s_before, s_before).ShouldBeNull();
        TrafficRates.Between(s_now, s_before with { UptimeMs = 9_000 }).ShouldBeNull();
    }
}
