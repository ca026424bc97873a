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
    public void A_starting_node_refuses_no_client_while_it_keeps_up()
    {
        var host = new StubHost { AwaitsPrimaries = true }.Secure();
        var limits = new HandshakeLimits(host, new ManualClock(), NullLogger.Instance);
        AcceptedOfCrowd(limits).ShouldBe(Crowd);
        limits.HasShedLately.ShouldBeFalse();
    }

    [Test]
    public void After_a_congestion_a_node_accepts_only_a_trickle_until_it_knows_its_primaries()
    {
        var (host, clock) = (new StubHost { AwaitsPrimaries = true }.Secure(), new ManualClock());
        var limits = new HandshakeLimits(host, clock, NullLogger.Instance);
        CongestBriefly(limits);
        AcceptedOfCrowd(limits).ShouldBe(1);
        limits.TryShed(IPEndPoint.Parse("10.0.0.2:50001")).ShouldBeFalse("a member's host");

        clock.BootTimeNs += 1_000_000_000 / HandshakeRateLimit.PerSecond;
        AcceptedOfCrowd(limits).ShouldBe(1);

        host.AwaitsPrimaries = false;
        AcceptedOfCrowd(limits).ShouldBe(Crowd);
    }

    [Test]
    public void The_node_expects_refused_clients_for_longer_than_their_backoff()
    {
        var clock = new ManualClock();
        var limits = new HandshakeLimits(new StubHost(), clock, NullLogger.Instance);
        CongestBriefly(limits);

        clock.BootTimeNs += 4_000_000_000;
        limits.HasShedLately.ShouldBeTrue();
        clock.BootTimeNs += 1_000_000_000;
        limits.HasShedLately.ShouldBeFalse();
    }

    /// <summary>Queues handshakes until the node refuses a client, and then ends them all.</summary>
    private static void CongestBriefly(HandshakeLimits limits)
    {
        var queued = new List<MemoryStream>();
        while (!limits.TryShed(Client(queued.Count)))
        {
            queued.Count.ShouldBeLessThan(HandshakeLimits.MaxPending);
            queued.Add(new MemoryStream());
            limits.Begin(queued[^1], Client(queued.Count - 1));
            limits.OnQueued(queued[^1]);
        }

        queued.ForEach(limits.End);
    }

    private static int AcceptedOfCrowd(HandshakeLimits limits) =>
        Enumerable.Range(0, Crowd).Count(i => !limits.TryShed(Client(i)));

    private static IPEndPoint Client(int i) => IPEndPoint.Parse($"10.1.{i / 256}.{i % 256}:50000");
}
