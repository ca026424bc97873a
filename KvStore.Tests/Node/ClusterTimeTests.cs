using KvStore.Core.Io;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Node;

/// <summary>Whose clock is believed. Times in ms; the right time is the monotonic clock plus <see cref="Epoch"/>.</summary>
internal sealed class ClusterTimeTests
{
    private const long Epoch = 1_764_000_000_000;
    private const long Hour = 3_600_000;
    private HandClock _host = null!;
    private ClusterTime _time = null!;

    [SetUp]
    public void Start()
    {
        _host = new HandClock { BootTimeNs = 1_000_000_000 };
        _time = new ClusterTime(_host, members: 3, maxSkewMs: 10_000);
    }

    [Test]
    public void A_clock_that_jumps_alone_changes_nothing([Values(Hour, -Hour)] long jump)
    {
        PeersReport(0, 0);
        _host.AheadMs = jump;
        Later();
        ErrorMs.ShouldBe(0);
        _time.SkewMs.ShouldBe(jump);
        _time.IsContradicted.ShouldBeTrue();

        _host.AheadMs = 0;
        Later();
        ErrorMs.ShouldBe(0);
        _time.IsContradicted.ShouldBeFalse();
    }

    [Test]
    public void A_jump_of_most_clocks_is_followed_by_all()
    {
        PeersReport(0, 0);
        PeersReport(Hour, 0);
        ErrorMs.ShouldBe(0);
        PeersReport(Hour, Hour);
        ErrorMs.ShouldBe(Hour);
        _time.IsContradicted.ShouldBeTrue();
        _host.AheadMs = Hour;
        Later();
        ErrorMs.ShouldBe(Hour);
        _time.IsContradicted.ShouldBeFalse();
    }

    [Test]
    public void A_clock_that_differs_within_the_limit_shows_as_skew_and_changes_nothing([Values(9_000, -9_000, 20)] long ahead)
    {
        PeersReport(0, 0);
        _host.AheadMs = ahead;
        Later();
        ErrorMs.ShouldBe(0);
        _time.SkewMs.ShouldBe(ahead);
        _time.IsContradicted.ShouldBeFalse();
    }

    [Test]
    public void Of_three_different_clocks_the_median_counts()
    {
        _host.AheadMs = 5_000;
        PeersReport(-3_000, 700);
        ErrorMs.ShouldBe(700);
    }

    [Test]
    public void The_delay_of_a_reading_is_no_skew([Values(0, 350, 700)] long delayMs)
    {
        foreach (var peer in (ushort[])[2, 3]) _time.Observe(new NodeId(peer), _host.RightMs - delayMs, false, maxDelayMs: 700);
        ErrorMs.ShouldBe(0);
        _time.SkewMs.ShouldBe(0);
    }

    [Test]
    public void A_reading_of_unknown_age_confirms_no_clock()
    {
        _host.AheadMs = 9_000;
        foreach (var peer in (ushort[])[2, 3]) _time.Observe(new NodeId(peer), _host.RightMs, false, maxDelayMs: null);
        _time.IsKnown.ShouldBeFalse();
        PeersReport(0, 0);
        _time.IsKnown.ShouldBeTrue();
        ErrorMs.ShouldBe(0);
    }

    [Test]
    public void Of_two_clocks_that_differ_neither_moves_the_other_once_they_have_agreed([Values(Hour, -Hour)] long jump)
    {
        _time.Observe(new NodeId(2), _host.RightMs, false);
        _host.AheadMs = jump;
        Later();
        ErrorMs.ShouldBe(0);
        _host.AheadMs = 0;
        _time.Observe(new NodeId(2), _host.RightMs + jump, false);
        ErrorMs.ShouldBe(0);
    }

    [Test]
    public void A_node_that_starts_with_a_wrong_clock_takes_the_time_of_the_others([Values(Hour, -Hour)] long ahead)
    {
        _host.AheadMs = ahead;
        _time.IsAgreed.ShouldBeFalse();
        PeersReport(0, 0);
        _time.IsAgreed.ShouldBeTrue();
        ErrorMs.ShouldBe(0);
        _time.IsContradicted.ShouldBeTrue();
    }

    [Test]
    public void A_node_that_starts_does_not_know_the_time_before_its_peers_had_time_to_report()
    {
        _time.IsKnown.ShouldBeFalse();
        _host.BootTimeNs += 60_000_000_000;
        _time.Recompute();
        _time.IsKnown.ShouldBeFalse("the log was replayed until now");
        _host.BootTimeNs += 3_000_000_000;
        _time.IsKnown.ShouldBeTrue("after a forced recovery, it may lead alone");
    }

    /// <summary>With the other node's vote, it can lead before it has received that node's clock.</summary>
    [Test]
    public void A_node_that_was_alone_waits_for_the_clock_of_the_first_other_one()
    {
        _time = new ClusterTime(_host, members: 5, maxSkewMs: 10_000);
        _host.AheadMs = Hour;
        _time.Recompute();
        _host.BootTimeNs += 60_000_000_000;
        _time.IsKnown.ShouldBeTrue();
        _time.OnPeerConnected();
        _time.IsKnown.ShouldBeFalse();
        _time.Observe(new NodeId(2), _host.RightMs, false);
        _host.BootTimeNs += 3_000_000_000;
        _time.OnPeerConnected();
        _time.IsKnown.ShouldBeTrue("two nodes can lead partitions that have no replica on the other three");
        ErrorMs.ShouldBe(0);
    }

    /// <summary>Otherwise it would lead, because it is healthy, and accept no writes until the third node is back.</summary>
    [Test]
    public void A_node_that_sees_only_a_wrong_clock_uses_its_own()
    {
        _time.OnPeerConnected();
        _time.Recompute();
        _time.Observe(new NodeId(2), _host.RightMs + Hour, true);
        _time.IsKnown.ShouldBeFalse();
        _host.BootTimeNs += 3_000_000_000;
        _time.IsKnown.ShouldBeTrue();
        ErrorMs.ShouldBe(0);
    }

    /// <summary>Otherwise this node and its peers would ignore each other's clocks.</summary>
    [Test]
    public void One_early_clock_contradicts_no_other()
    {
        _time = new ClusterTime(_host, members: 5, maxSkewMs: 10_000);
        _time.Observe(new NodeId(2), _host.RightMs - Hour, false);
        _time.IsContradicted.ShouldBeFalse();
        _time.Observe(new NodeId(3), _host.RightMs, false);
        ErrorMs.ShouldBe(0);
    }

    /// <summary>A record that expires too late is a nuisance, one that expires too early is gone.</summary>
    [Test]
    public void Of_the_first_two_clocks_the_earlier_one_counts()
    {
        _host.AheadMs = Hour;
        _time.Observe(new NodeId(2), _host.RightMs, false);
        ErrorMs.ShouldBe(0);
    }

    /// <summary>A peer that calls its own clock wrong may have compared it only with this node's.</summary>
    [Test]
    public void A_time_to_live_counts_from_the_later_of_two_clocks_until_a_third_decides(
        [Values(Hour, -Hour, 9_000, -9_000)] long ahead, [Values] bool isContradicted)
    {
        _host.AheadMs = ahead;
        _time.Observe(new NodeId(2), _host.RightMs, isContradicted);
        Later();
        (_time.TtlBeginsMs(0) - _host.RightMs).ShouldBe(Math.Max(0, ahead));
        PeersReport(0, 0);
        _time.TtlBeginsMs(0).ShouldBe(_host.RightMs);
    }

    [Test]
    public void A_node_that_starts_does_not_begin_with_a_clock_that_others_know_to_be_wrong()
    {
        _time.Observe(new NodeId(2), _host.RightMs - Hour, isContradicted: true);
        _time.IsAgreed.ShouldBeFalse();
        ErrorMs.ShouldBe(0);
    }

    [Test]
    public void A_node_without_peers_goes_by_its_own_clock()
    {
        _host.AheadMs = -Hour;
        Later();
        ErrorMs.ShouldBe(-Hour);
        _host.AheadMs = 0;
        Later();
        ErrorMs.ShouldBe(0);
    }

    /// <summary>A paused virtual machine's monotonic clock is paused too, and its wall clock is set when it resumes.</summary>
    [Test]
    public void After_the_whole_host_was_paused_the_time_is_right_as_soon_as_the_peers_report()
    {
        PeersReport(0, 0);
        _host.StoodStillMs = _host.AheadMs = Hour;
        PeersReport(0, 0);
        ErrorMs.ShouldBe(0);
        _time.IsContradicted.ShouldBeFalse();
    }

    [TestCase(long.MinValue)]
    [TestCase(long.MaxValue)]
    public void No_reading_of_a_peer_does_harm(long wallMs)
    {
        PeersReport(0, 0);
        _time.Observe(new NodeId(3), wallMs, false);
        ErrorMs.ShouldBe(0);
    }

    private long ErrorMs => _time.WallMs - _host.RightMs;

    /// <summary>Both peers say the time, each with its own error.</summary>
    private void PeersReport(long secondAheadMs, long thirdAheadMs)
    {
        _time.Observe(new NodeId(2), _host.RightMs + secondAheadMs, false);
        _time.Observe(new NodeId(3), _host.RightMs + thirdAheadMs, false);
    }

    private void Later()
    {
        _host.BootTimeNs += 100_000_000;
        _time.Recompute();
    }

    private sealed class HandClock : IClock
    {
        public long BootTimeNs { get; set; }

        public long AheadMs { get; set; }

        public long StoodStillMs { get; set; }

        public long RightMs => Epoch + (BootTimeNs / 1_000_000) + StoodStillMs;

        public long WallMs => Epoch + (BootTimeNs / 1_000_000) + AheadMs;
    }
}
