using KvStore.Daemon.Listeners;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Listeners;

internal sealed class HandshakeRateLimitTests
{
    private const long Second = 1_000_000_000;
    private const ulong Flooder = 66;

    [Test]
    public void A_host_that_finishes_nothing_gets_few_handshakes_and_others_get_theirs()
    {
        var allowance = new HandshakeRateLimit();
        Begun(allowance, Flooder, Second).ShouldBe(256);
        allowance.Sweep(2 * Second);
        Begun(allowance, Flooder, 2 * Second).ShouldBe(20);
        Begun(allowance, 7, 2 * Second).ShouldBe(256);
    }

    [Test]
    public void Finished_handshakes_do_not_count()
    {
        var allowance = new HandshakeRateLimit();
        for (var i = 0; i < 10_000; i++)
        {
            allowance.TryBegin(Flooder, Second).ShouldBeTrue();
            allowance.Finish(Flooder);
        }
    }

    [Test]
    public void A_host_that_was_quiet_has_its_whole_allowance_and_no_more()
    {
        var allowance = new HandshakeRateLimit();
        Begun(allowance, Flooder, Second);
        Begun(allowance, Flooder, 3_600 * Second).ShouldBe(256);
    }

    [Test]
    public void An_exemption_holds_for_one_host_and_one_minute()
    {
        var allowance = new HandshakeRateLimit();
        allowance.Exempt(7, Second);
        allowance.Sweep(60 * Second);
        Begun(allowance, 7, 60 * Second).ShouldBe(1_000);
        Begun(allowance, Flooder, 60 * Second).ShouldBe(256);
        Begun(allowance, 7, 61 * Second).ShouldBe(256);
    }

    private static int Begun(HandshakeRateLimit allowance, ulong host, long nowNs) => Enumerable.Range(0, 1_000).Count(_ => allowance.TryBegin(host, nowNs));
}
