using KvStore.Daemon.Listeners;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Listeners;

internal sealed class PendingHandshakesTests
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
    public void In_a_crowd_the_least_advanced_are_evicted_and_never_a_member()
    {
        string[] stages = ["member", "served", "queued", "unread", "stalled"];
        for (var host = 0; host < 512; host++)
        {
            var stage = stages[Math.Min(host / 100, 4)];
            var (name, nowMs) = ($"{stage} {host}", stage is "stalled" or "member" ? 0 : 2_000);
            _pendingHandshakes.Enter(name, (ulong)host, nowMs, isMember: stage == "member").ShouldBeEmpty();
            if (stage is "served" or "queued" or "stalled") _pendingHandshakes.OnQueued(name);
            if (stage is "served" or "stalled") _pendingHandshakes.OnServed(name, nowMs);
        }

        var evicted = Enumerable.Range(1_000, 412)
            .SelectMany(host => _pendingHandshakes.Enter($"peer {host}", (ulong)host, 2_100, isMember: true));
        evicted.Select(name => name.Split(' ')[0])
            .ShouldBe([.. Enumerable.Repeat("stalled", 112), .. stages[1..4].Reverse().SelectMany(Hundred)]);

        static IEnumerable<string> Hundred(string stage) => Enumerable.Repeat(stage, 100);
    }

    [TestCase(255, 1_000, false)]
    [TestCase(256, 0, true)]
    [TestCase(32, 1_001, true)]
    [TestCase(31, 4_000, false)]
    public void Many_handshakes_or_a_long_wait_are_a_congestion(int waiting, int nowMs, bool isCongested)
    {
        for (var host = 0; host < waiting; host++)
        {
            _pendingHandshakes.Enter($"{host}", (ulong)host, 0);
            _pendingHandshakes.OnQueued($"{host}");
        }

        _pendingHandshakes.IsCongestedFor(1_000, nowMs).ShouldBe(isCongested);
        _pendingHandshakes.OnServed("0", nowMs);
        _pendingHandshakes.IsCongestedFor(1_000, nowMs).ShouldBeFalse();
    }

    [Test]
    public void A_host_that_causes_a_congestion_locks_no_other_out()
    {
        Fill(host: 1, 256, speakTls: true);
        foreach (var name in _pendingHandshakes.All.ToList()) _pendingHandshakes.OnQueued(name);
        (_pendingHandshakes.IsCongestedFor(1, 900), _pendingHandshakes.IsCongestedFor(2, 900)).ShouldBe((true, false));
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
