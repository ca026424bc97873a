using KvStore.Core.Node.FastWrites.Replicas;
using KvStore.Core.Primitives;
using KvStore.Core.Storage.Wal;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Node.FastWrites;

/// <summary>The writes that a node keeps until they are merged.</summary>
internal sealed class DetachedListTests
{
    private DetachedList _list = null!;
    private ulong _lsn;

    [SetUp]
    public void Begin() => (_list, _lsn) = (new DetachedList(), 0);

    [Test]
    public void A_message_is_the_front_in_the_order_of_times()
    {
        foreach (var time in (ulong[])[5, 3, 9]) Add(time, bytes: 400);
        Times(_list.Front(1_000)).ShouldBe([3, 5]);
        Times(_list.Front(10)).ShouldBe([3], "one goes however large it is");
    }

    [Test]
    public void No_write_overtakes_one_that_is_not_submitted_to_the_WAL_yet()
    {
        _list.Add(new DetachedWrite(2, default, 1));
        Add(3);
        _list.Front(1_000).ShouldBeEmpty();
    }

    [Test]
    public void Records_are_released_up_to_the_oldest_that_is_needed()
    {
        foreach (var time in (ulong[])[7, 3, 5]) Add(time);
        _list.RemoveThrough(5);
        _list.TakeRelease().ShouldBe(Lsn.Zero, "the first record is the latest write");
        _list.RemoveThrough(7);
        _list.TakeRelease().ShouldBe(new Lsn(3));
        _list.TakeRelease().ShouldBe(Lsn.Zero);
        (_list.Count, _list.Bytes, _list.LastTime).ShouldBe((0, 0, 7UL));
    }

    [Test]
    public void Released_records_are_gone_after_a_restart()
    {
        foreach (var time in (ulong[])[3, 5, 7]) Add(time);
        _list.Release(new Lsn(2));
        Times(_list.Front(1_000)).ShouldBe([7]);
    }

    [Test]
    public void The_least_seen_index_holds_until_the_list_is_empty()
    {
        _list.LeastSeen.ShouldBe(new LogIndex(ulong.MaxValue));
        Add(3, seen: 10);
        Add(5, seen: 12);
        _list.LeastSeen.ShouldBe(new LogIndex(10));
        _list.LowerSeen(new LogIndex(8));
        _list.LeastSeen.ShouldBe(new LogIndex(8));
        _list.RemoveThrough(5);
        _list.LeastSeen.ShouldBe(new LogIndex(ulong.MaxValue));
    }

    [Test]
    public void A_write_has_not_seen_entries_that_were_truncated()
    {
        Add(3, seen: 10);
        Add(5, seen: 6);
        _list.LowerSeen(new LogIndex(8));
        _list.LeastSeen.ShouldBe(new LogIndex(6));
        _list.Front(1_000).Select(write => write.Seen.Value).ShouldBe([8UL, 6UL]);
    }

    private void Add(ulong time, int bytes = 10, ulong seen = 0)
    {
        var write = new DetachedWrite(time, new LogIndex(seen), bytes);
        write.PlaceAt(new WalAddress(1, 100), new Lsn(++_lsn));
        _list.Add(write);
    }

    private static IEnumerable<ulong> Times(IEnumerable<DetachedWrite> writes) => writes.Select(write => write.Time);
}
