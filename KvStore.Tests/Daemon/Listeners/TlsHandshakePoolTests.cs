using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using KvStore.Core.Io;
using KvStore.Core.Node.Runtime;
using KvStore.Daemon.Listeners;
using KvStore.Protocol.Links;
using KvStore.Tests.Simulation;
using Microsoft.Extensions.Logging.Abstractions;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Listeners;

internal sealed class TlsHandshakePoolTests
{
    private SimScheduler _scheduler = null!;
    private TlsHandshakePool _handshakeThreads = null!;

    [SetUp]
    public void Begin() => _handshakeThreads = new TlsHandshakePool(_scheduler = new SimScheduler(1), threads: 2);

    [TearDown]
    public void End() => _handshakeThreads.Dispose();

    [Test]
    public void A_host_that_calls_all_the_time_delays_another_by_one_handshake()
    {
        var flood = Enumerable.Range(0, 200).Select(_ => TurnOf("10.0.0.66", isMember: false)).ToList();
        RunUntil(TurnOf("10.0.0.7", isMember: false));
        flood.Count(turn => turn.IsCompleted).ShouldBe(1);
        _scheduler.RunUntilIdle();
        flood.ShouldAllBe(turn => turn.IsCompletedSuccessfully);
    }

    [Test]
    public void Many_hosts_delay_a_member_by_one_handshake()
    {
        var flood = Enumerable.Range(1, 200).Select(host => TurnOf($"10.0.1.{host}", isMember: false)).ToList();
        RunUntil(TurnOf("10.0.0.2", isMember: true));
        flood.Count(turn => turn.IsCompleted).ShouldBe(1);
    }

    [Test]
    public void Nothing_is_computed_for_a_connection_that_was_closed_while_it_waited()
    {
        var isClosed = false;
        var turn = _handshakeThreads.TurnAsync(host: 1, isMember: false, () => isClosed);
        isClosed = true;
        RunUntil(turn);
        turn.IsCanceled.ShouldBeTrue();
    }

    [Test]
    public void The_alert_of_a_client_that_has_closed_is_still_read()
    {
        var turn = _handshakeThreads.TurnAsync(host: 1, isMember: false, isClosed: () => true, hasBegun: true);
        RunUntil(turn);
        turn.IsCompletedSuccessfully.ShouldBeTrue();
    }

    [Test]
    public void A_flood_gets_only_the_quota_of_handshakes_at_normal_priority()
    {
        var clock = new ManualClock();
        using var priority = new PriorityHandshakes(_scheduler, clock);
        Flood().ShouldBe(PriorityHandshakes.Burst);
        clock.BootTimeNs += 1_000_000_000;
        Flood().ShouldBe(HandshakeRateLimit.PerSecond);
        Flood(admitted: 300).ShouldBe(300, "authenticated clients do not use the quota up");

        int Flood(int admitted = 0) => Enumerable.Range(0, 2_000).Count(_ => priority.TryTake(admitted) is not null);
    }

    [Test]
    public async Task A_client_gets_its_handshake_while_threads_of_low_priority_starve()
    {
        var host = new StubHost().Secure();
        using var limits = new ConnectionLimits(host, 10, new SystemClock(), NullLogger.Instance);
        using var acceptor = new TlsAcceptor(limits, new BusyHost(), NullLogger.Instance);
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        using var client = new TcpClient();
        await client.ConnectAsync((IPEndPoint)listener.LocalEndpoint);
        using var plain = new SocketLink(await listener.AcceptSocketAsync());
        await using var tls = new SslStream(client.GetStream(), false, (_, certificate, _, _) => certificate is not null);

        var accepting = acceptor.AcceptAsync(plain, plain, new IPEndPoint(IPAddress.Loopback, 1), () => false, name => TlsKey.Choose(host.Keys, name));
        await tls.AuthenticateAsClientAsync("kvd").WaitAsync(Eventually.Promptly);

        using var link = (await accepting).ShouldNotBeNull();
    }

    private Task TurnOf(string host, bool isMember) =>
        _handshakeThreads.TurnAsync(ClientAddress.Of(IPEndPoint.Parse(host)).Host, isMember, () => false);

    private void RunUntil(Task turn)
    {
        while (!turn.IsCompleted) _scheduler.RunOne().ShouldBeTrue();
    }

    /// <summary>Its background threads never run.</summary>
    private sealed class BusyHost : IScheduler
    {
        private readonly ThreadPoolScheduler _threads = new(cause => Environment.FailFast(cause.ToString()));

        public void Post(IWorkItem item) => _threads.Post(item);

        public IDisposable PostAfter(long delayNs, IWorkItem item) => _threads.PostAfter(delayNs, item);

        public ILane CreateLane(string name, bool inBackground) =>
            inBackground ? new SimScheduler(1).CreateLane(name, inBackground) : _threads.CreateLane(name, inBackground);
    }
}
