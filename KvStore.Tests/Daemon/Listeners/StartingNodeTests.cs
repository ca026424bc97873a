using System.Net;
using KvStore.Daemon.Listeners;
using Microsoft.Extensions.Logging.Abstractions;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Listeners;

/// <summary>A crowd of clients returns to a node that has just started.</summary>
[Parallelizable]
internal sealed class StartingNodeTests
{
    private const int Crowd = 1_000;

    [Test]
    public void A_node_accepts_only_a_trickle_until_it_knows_its_primaries()
    {
        var (host, clock) = (new StubHost { AwaitsPrimaries = true }.Secure(), new ManualClock());
        var limits = new HandshakeLimits(host, clock, NullLogger.Instance);
        AcceptedOfCrowd(limits).ShouldBe(HandshakeLimits.StartBurst);
        limits.TryShed(IPEndPoint.Parse("10.0.0.2:50001")).ShouldBeFalse("a member's host");

        clock.BootTimeNs += 1_000_000_000;
        AcceptedOfCrowd(limits).ShouldBe(HandshakeRateLimit.PerSecond);

        host.AwaitsPrimaries = false;
        AcceptedOfCrowd(limits).ShouldBe(Crowd);
    }

    [Test]
    public void The_node_expects_refused_clients_for_longer_than_their_backoff()
    {
        var clock = new ManualClock();
        var limits = new HandshakeLimits(new StubHost { AwaitsPrimaries = true }, clock, NullLogger.Instance);
        limits.HasShedLately.ShouldBeFalse();
        AcceptedOfCrowd(limits);

        clock.BootTimeNs += 4_000_000_000;
        limits.HasShedLately.ShouldBeTrue();
        clock.BootTimeNs += 1_000_000_000;
        limits.HasShedLately.ShouldBeFalse();
    }

    private static int AcceptedOfCrowd(HandshakeLimits limits) =>
        Enumerable.Range(0, Crowd).Count(i => !limits.TryShed(IPEndPoint.Parse($"10.1.{i / 256}.{i % 256}:50000")));
}
