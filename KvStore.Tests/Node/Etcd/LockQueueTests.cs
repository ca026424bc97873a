using KvStore.Core.Node.Watches.Replicas;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Node.Etcd;

/// <summary>Which of the waiters for a lock a feed wakes, and when.</summary>
internal sealed class LockQueueTests
{
    private const ulong WaiterHost = 7;

    private static readonly byte[] s_key = "lock"u8.ToArray();

    private FeedTable _table = null!;
    private Feed _feed = null!;
    private FeedLog _log = null!;
    private long _nowNs;

    [SetUp]
    public void OpenFeed()
    {
        _table = new FeedTable(BareNode.With(), secret: 1);
        _feed = new Feed(_table, s_key, isKey: true, host: 0);
        _log = _feed.Attach(null!, new PartitionId(0), default)!;
    }

    [Test]
    public void Each_deletion_wakes_the_oldest_waiter_and_the_others_sleep_while_the_lock_changes_hands()
    {
        foreach (var watcher in (ulong[])[3, 1, 2]) TryHold(watcher).ShouldBeTrue();
        foreach (var next in (ulong[])[3, 1, 2])
        {
            Change(ChangeKind.Put).ShouldBeEmpty();
            Change(ChangeKind.LeaseEnded).ShouldBe([next]);
            Heartbeat().ShouldBeEmpty();
        }
    }

    [Test]
    public void A_position_cannot_be_moved_back_before_its_listing()
    {
        for (var i = 0; i < 3; i++) Change(ChangeKind.Put);
        var listed = _log.PositionAt(2);
        ulong[] indexes = [0, 1, 2, 3];
        indexes.Where(index => _feed.LogAfter(listed with { Index = index }) is not null).ShouldBe([2UL, 3]);
        indexes.ShouldAllBe(back => _feed.LogAfter(new FeedPosition(0, listed.Feed - back - 1, 1, null)) == null);
    }

    [Test]
    public void The_others_are_woken_if_the_first_does_not_take_the_lock()
    {
        foreach (var watcher in (ulong[])[1, 2, 3]) TryHold(watcher).ShouldBeTrue();
        Change(ChangeKind.Delete).ShouldBe([1UL]);
        Heartbeat().ShouldBeEmpty();
        Heartbeat().ShouldBe([2UL, 3UL], ignoreOrder: true);
    }

    [Test]
    public void A_waiter_that_is_behind_gets_its_news_at_once_only_if_no_other_waits()
    {
        Change(ChangeKind.Delete).ShouldBeEmpty();
        TryHold(1).ShouldBeFalse();
        TryHold(1, _log.Published).ShouldBeTrue();
        Heartbeat().ShouldBeEmpty();

        TryHold(2).ShouldBeTrue();
        Heartbeat().ShouldBeEmpty();
        Heartbeat().ShouldContain(2UL);
    }

    [Test]
    public void A_new_waiter_lists_the_key_after_the_attempt_of_the_woken_one()
    {
        TryHold(1, new FeedPosition(0)).ShouldBeFalse();
        TryHold(1).ShouldBeTrue();
        Change(ChangeKind.Delete).ShouldBe([1UL]);
        TryHold(2, new FeedPosition(0)).ShouldBeTrue();
        Change(ChangeKind.Put).ShouldBe([2UL]);
        TryHold(3, new FeedPosition(0)).ShouldBeFalse();
    }

    [Test]
    public void A_waiter_keeps_its_place_between_polls()
    {
        Hold(1, 2, 3);
        Pass(seconds: 9);
        EndPolls();
        Pass(seconds: 3);
        Hold(4, 3, 2, 1);
        foreach (var next in (ulong[])[1, 2, 3, 4]) Release().ShouldBe([next]);
    }

    [Test]
    public void Two_watches_of_a_waiter_share_its_place_and_do_not_replace_each_other()
    {
        const ulong again = 1 | (1UL << 48);
        Hold(1, 2, again);
        Release().Concat(Release()).ShouldBe([1UL, again], ignoreOrder: true);
    }

    [Test]
    public void A_holder_that_keeps_its_id_goes_to_the_back()
    {
        Hold(1, 2);
        Release().ShouldBe([1UL]);
        TryHold(1, new FeedPosition(0)).ShouldBeFalse();
        Hold(1);
        Release().ShouldBe([2UL]);
    }

    [Test]
    public void A_woken_waiter_that_loses_a_race_stays_first()
    {
        Hold(1, 2);
        Release().ShouldBe([1UL]);
        Hold(1);
        EndPolls();
        TryHold(1, new FeedPosition(0)).ShouldBeFalse();
        Hold(2, 1);
        Release().ShouldBe([1UL]);
    }

    [Test]
    public void An_absent_waiter_delays_no_other_and_is_first_when_it_returns()
    {
        Hold(1, 2, 3);
        EndPolls();
        Hold(2, 3);
        Release().ShouldBe([2UL]);
        Hold(1);
        Release().ShouldBe([1UL]);
    }

    [Test]
    public void A_place_takes_memory_of_its_host_until_the_waiter_or_the_primary_has_left()
    {
        Hold(1, 2);
        var both = _table.Memory.TakenBy(WaiterHost);
        both.ShouldBePositive();
        EndPolls();
        Hold(2);
        Pass(seconds: 6);
        _table.Memory.TakenBy(WaiterHost).ShouldBe(both / 2);
        Woken(woken => _feed.Detach(_log, woken)).ShouldBe([2UL]);
        TryHold(2).ShouldBeFalse();
        _table.Memory.Taken.ShouldBe(0);
    }

    [Test]
    public void A_waiter_without_memory_for_a_place_is_still_woken()
    {
        _table.Memory.TryTake(WaiterHost, _table.Memory.CapacityOf(WaiterHost)).ShouldBeTrue();
        Hold(1, 2);
        EndPolls();
        Hold(2, 1);
        Release().ShouldBe([2UL]);
    }

    private void Hold(params ulong[] watchers)
    {
        foreach (var watcher in watchers) TryHold(watcher, _log.Published).ShouldBeTrue();
    }

    private void EndPolls() => _feed.TakeAll([]);

    /// <summary>Returns whom a release wakes. Then the lock is taken again.</summary>
    private ulong[] Release() => [.. Change(ChangeKind.LeaseEnded), .. Change(ChangeKind.Put)];

    private void Pass(int seconds)
    {
        for (var i = 0; i < seconds; i++) _feed.Check(_nowNs += 1_000_000_000, []);
    }

    private bool TryHold(ulong watcher, ulong index = 0) => TryHold(watcher, _log.PositionAt(index));

    private bool TryHold(ulong watcher, FeedPosition position) => _feed.TryHold(
        new HeldPoll(new ChangesRequest { Prefix = s_key, IsQueued = true, PartitionCount = 16, Watcher = watcher, Positions = [position] }, ++_nowNs));

    private ulong[] Change(ChangeKind kind)
    {
        _feed.Add(_log, new KeyChange(kind, new ScanRecord(s_key, default, new WireRevision(1, _log.Published + 1, 1, 1), null)));
        return Woken(woken => _feed.Publish(_log, woken));
    }

    /// <summary>As the table does, it checks the feed only if that is due.</summary>
    private ulong[] Heartbeat() => _feed.NextCheckNs > 0 ? [] : Woken(woken => _feed.Check(nowNs: 0, woken));

    private static ulong[] Woken(Action<List<IHeldPoll>> wake)
    {
        var woken = new List<IHeldPoll>();
        wake(woken);
        return [.. woken.Select(poll => poll.Request.Watcher)];
    }

    private sealed record HeldPoll(ChangesRequest Request, long StartedNs) : IHeldPoll
    {
        public long StartedNs { get; set; } = StartedNs;

        public ulong Host => WaiterHost;

        public long DueNs => long.MaxValue;

        public bool IsOpen => true;

        public void Answer() => Assert.Fail("no poll of these tests is replaced");
    }
}
