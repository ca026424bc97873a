using KvStore.Daemon.Listeners;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Listeners;

public sealed class PendingHandshakesTests
{
    private PendingHandshakes<string> _pendingHandshakes = null!;

    [SetUp]
    public void Begin() => _pendingHandshakes = new PendingHandshakes<string>();

    [Test]
    public void A_host_at_its_limit_may_replace_connections_that_are_silent_for_a_second()
    {
        Fill(host: 1, 256, speakTls: false);
        _pendingHandshakes.IsFullFor(1).ShouldBeTrue();
        _pendingHandshakes.IsFullFor(2).ShouldBeFalse();
        _pendingHandshakes.TakeSilent(1, 1_000).ShouldBeEmpty();
        _pendingHandshakes.TakeSilent(1, 1_002).ShouldBe(["1.0", "1.1"]);
        _pendingHandshakes.IsFullFor(1).ShouldBeFalse();
    }

    [Test]
    public void TLS_handshakes_in_flight_stay_until_they_time_out()
    {
        Fill(host: 1, 256, speakTls: true);
        _pendingHandshakes.TakeSilent(1, 4_000).ShouldBeEmpty();
        _pendingHandshakes.Replace("1.0", "secured", 2_000).ShouldBeTrue();
        _pendingHandshakes.TakeSilent(1, 4_000).ShouldBeEmpty();
        _pendingHandshakes.Late(5_002).ShouldBe(["1.1"]);
    }

    [Test]
    public void At_the_limit_the_newest_of_the_host_with_the_most_are_evicted()
    {
        Fill(host: 1, 200, speakTls: true);
        Fill(host: 2, 256, speakTls: true);
        Fill(host: 3, 56, speakTls: true);
        _pendingHandshakes.Replace("2.0", "nearly done", 2_999).ShouldBeTrue();
        _pendingHandshakes.Enter("another", 4, 3_000).ShouldBe(Enumerable.Range(192, 64).Select(i => $"2.{i}"), ignoreOrder: true);
        _pendingHandshakes.Count.ShouldBe(449);
        _pendingHandshakes.Replace("2.255", "secured", 3_000).ShouldBeFalse();
    }

    [Test]
    public void Silent_connections_are_evicted_before_newer_handshakes()
    {
        _pendingHandshakes.Enter("silent", 1, 0);
        Fill(host: 1, 255, speakTls: true);
        Fill(host: 2, 255, speakTls: true);
        Fill(host: 3, 1, speakTls: true);
        _pendingHandshakes.Enter("another", 4, 3_000).ShouldContain("silent");
    }

    [Test]
    public void An_idle_connection_has_no_timeout_and_is_the_first_to_be_evicted([Values] bool byItsHost)
    {
        Fill(host: 1, 256, speakTls: true);
        Fill(host: 2, 256, speakTls: true);
        _pendingHandshakes.KeepIdle("2.7", "graceful");
        _pendingHandshakes.Late(60_000).ShouldNotContain("2.7");
        var evicted = byItsHost ? _pendingHandshakes.TakeSilent(2, 2_000) : _pendingHandshakes.Enter("new", 3, 2_000);
        evicted.ShouldBe(["graceful"]);
        _pendingHandshakes.All.ShouldNotContain("2.7");
    }

    [Test]
    public void Among_hosts_with_one_connection_each_the_oldest_is_evicted()
    {
        for (var host = 0; host < 512; host++) _pendingHandshakes.Enter($"{host}", (ulong)host, host).ShouldBeEmpty();
        _pendingHandshakes.Enter("another", 1_000, 512).ShouldBe(["0"]);
    }

    /// <summary>One each millisecond, from 0 on.</summary>
    private void Fill(ulong host, int count, bool speakTls)
    {
        for (var i = 0; i < count; i++)
        {
            _pendingHandshakes.Enter($"{host}.{i}", host, i).ShouldBeEmpty();
            if (speakTls) _pendingHandshakes.BeginTls($"{host}.{i}");
        }
    }
}
