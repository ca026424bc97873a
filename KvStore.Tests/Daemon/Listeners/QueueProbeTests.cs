using KvStore.Daemon.Listeners.Native;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Listeners;

internal sealed class QueueProbeTests
{
    private const long Ms = 1_000_000;

    [Test]
    public void Frames_before_the_Pong_have_waited_since_the_Ping_without_the_round_trip()
    {
        var probe = default(QueueProbe);
        Pings(ref probe, 1_000 * Ms).ShouldBe(1);
        probe.OnPong(1_300 * Ms);

        Pings(ref probe, 2_000 * Ms).ShouldBe(1);

        probe.WaitNs(2_200 * Ms).ShouldBe(0);
        probe.WaitNs(3_000 * Ms).ShouldBe(700 * Ms);
        probe.OnPong(3_000 * Ms);
        probe.WaitNs(3_001 * Ms).ShouldBe(0);
    }

    [Test]
    public void A_client_that_ignores_Pings_gets_one_and_never_counts_as_waiting()
    {
        var probe = default(QueueProbe);

        (Pings(ref probe, 1_000 * Ms) + Pings(ref probe, 9_000 * Ms)).ShouldBe(1);

        probe.WaitNs(20_000 * Ms).ShouldBe(0);
    }

    private static int Pings(ref QueueProbe probe, long nowNs)
    {
        var pings = 0;
        for (var i = 0; i < 1_000; i++) pings += probe.OnWrite(nowNs) ? 1 : 0;
        return pings;
    }
}
