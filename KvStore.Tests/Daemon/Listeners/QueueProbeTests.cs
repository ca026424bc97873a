using KvStore.Daemon.Listeners.Native;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Listeners;

internal sealed class QueueProbeTests
{
    private const long Ms = 1_000_000;
    private const long Target = 400 * Ms;

    [Test]
    public void Frames_before_the_Pong_have_waited_since_the_Ping_without_the_round_trip()
    {
        var probe = default(QueueProbe);
        Pings(ref probe, 1_000 * Ms).ShouldBe(1);
        probe.OnPong(Target, 1_300 * Ms);

        Pings(ref probe, 2_000 * Ms).ShouldBe(1);

        probe.WaitNs(2_200 * Ms).ShouldBe(0);
        probe.WaitNs(3_000 * Ms).ShouldBe(700 * Ms);
        probe.OnPong(Target, 3_000 * Ms);
        probe.WaitNs(3_001 * Ms).ShouldBe(0);
    }

    [Test]
    public void A_client_that_ignores_Pings_gets_one_and_never_counts_as_waiting()
    {
        var probe = default(QueueProbe);

        (Pings(ref probe, 1_000 * Ms) + Pings(ref probe, 9_000 * Ms)).ShouldBe(1);

        probe.WaitNs(20_000 * Ms).ShouldBe(0);
    }

    [TestCase(false, 7_000)]
    [TestCase(true, 0)]
    public void Only_a_lasting_wait_for_the_node_is_refused(bool socketRunsEmpty, int firstRefusalMs)
    {
        var probe = default(QueueProbe);
        Pings(ref probe, 1_000 * Ms);
        probe.OnPong(Target, 1_000 * Ms);
        Pings(ref probe, 2_000 * Ms);

        var refusals = Enumerable.Range(2_000, 9_000).Where(ms => probe.TryShed(socketRunsEmpty ? ms / 10 : 0, Target, ms * Ms));

        refusals.FirstOrDefault().ShouldBe(firstRefusalMs);
    }

    private static int Pings(ref QueueProbe probe, long nowNs)
    {
        var pings = 0;
        for (var i = 0; i < 1_000; i++) pings += probe.OnWrite(nowNs) ? 1 : 0;
        return pings;
    }
}
