using System.Net;
using KvStore.Daemon.Listeners;
using Microsoft.Extensions.Logging.Abstractions;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Listeners;

internal sealed class HandshakeQueueTests
{
    [Test]
    public void The_oldest_begin_first_and_the_host_with_the_most_loses_its_newest()
    {
        var queue = new HandshakeQueue();
        Task<bool>[] turns = [.. ((ulong[])[1, 1, 1, 1, 2]).Select(host => queue.Enter(host, 0))];
        queue.Release(1, 1);
        queue.Trim(3);
        Outcomes(turns).ShouldBe([true, null, null, false, null]);
        queue.Release(1, 9);
        (queue.Count, queue.Has(1), queue.Has(2)).ShouldBe((1, false, true));
    }

    [Test]
    public void A_host_stalls_after_a_whole_sweep_without_a_turn_and_then_times_out()
    {
        var queue = new HandshakeQueue();
        Task<bool>[] turns = [queue.Enter(1, 0), queue.Enter(1, 0), queue.Enter(1, 500)];
        queue.TakeStalled(600).ShouldBeEmpty();
        queue.Release(1, 1);
        queue.TakeStalled(1_600).ShouldBeEmpty();
        queue.TakeStalled(2_600).ShouldBe([1UL]);
        queue.TakeStalled(HandshakeQueue.TimeoutMs + 1);
        Outcomes(turns).ShouldBe([true, false, null]);
    }

    [Test]
    public void A_burst_of_one_host_waits_within_the_free_slots_and_delays_no_other_host()
    {
        var (limits, remote) = (new HandshakeLimits(new StubHost(), new ManualClock(), NullLogger.Instance), IPEndPoint.Parse("127.0.0.2:1"));
        var begun = Enumerable.Range(0, PendingHandshakes<Stream>.MaxOfHost).Select(_ => new MemoryStream()).ToList();
        begun.ForEach(connection => limits.Begin(connection, remote));
        Task<bool>[] turns = [.. ((IPEndPoint[])[remote, remote, remote, IPEndPoint.Parse("127.0.0.3:1")]).Select(one => limits.WaitToConnectAsync(one, 2))];
        Outcomes(turns).ShouldBe([null, null, false, true]);
        limits.End(begun[0]);
        Outcomes(turns).ShouldBe([true, null, false, true]);
        limits.CloseAll();
        Outcomes(turns).ShouldBe([true, false, false, true]);
    }

    [Test]
    public void Only_a_host_with_an_admitted_client_may_abandon_many_handshakes([Values] bool isAdmitted)
    {
        var limits = new HandshakeLimits(new StubHost(), new ManualClock(), NullLogger.Instance);
        var remote = IPEndPoint.Parse("127.0.0.2:1");
        limits.Begin(Stream.Null, remote);
        if (isAdmitted) limits.Admit(Stream.Null);
        else limits.End(Stream.Null);

        Enumerable.Range(0, 600).Count(_ => limits.TryBeginTls(Stream.Null, limits.CallerAt(remote).Host, "host"))
            .ShouldBe(isAdmitted ? 600 : HandshakeRateLimit.Burst);
    }

    [Test]
    public void The_log_counts_the_connections_that_time_out_in_their_handshake_or_before_it()
    {
        var (clock, log) = (new ManualClock(), new CollectedLog());
        var (limits, remote) = (new HandshakeLimits(new StubHost(), clock, log), IPEndPoint.Parse("127.0.0.2:1"));
        for (var i = 0; i < PendingHandshakes<Stream>.MaxOfHost; i++) limits.Begin(new MemoryStream(), remote);
        var turn = limits.WaitToConnectAsync(remote, 1);
        limits.Sweep();
        log.Messages.ShouldBeEmpty();

        clock.BootTimeNs = (HandshakeQueue.TimeoutMs + 1) * 1_000_000;
        limits.Sweep();
        limits.Sweep();

        Outcomes([turn]).ShouldBe([false]);
        log.Messages.ShouldHaveSingleItem().ShouldContain("has closed 257 new connections");
    }

    private static bool?[] Outcomes(Task<bool>[] turns) => [.. turns.Select(turn => turn.IsCompleted ? turn.Result : (bool?)null)];
}
