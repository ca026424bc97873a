using KvStore.Core.Node.Replicas.Log;
using KvStore.Core.Node.StateMachine;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Core.Storage;
using KvStore.Core.Storage.Wal;
using KvStore.Tests.Storage;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Node;

/// <summary>A restart keeps every entry of a partition's log that this replica may have acknowledged.</summary>
[NonParallelizable]
internal sealed class ReplicaRecoveryTests
{
    private static readonly ReplicaId Self = new(1);

    private SimEngine _sim = null!;
    private PartitionStore _store = null!;

    [SetUp]
    public void Open()
    {
        _sim = new SimEngine(1);
        var configuration = RaftConfiguration.Of(
            new Member(new NodeId(1), 1, Self), new Member(new NodeId(2), 2, new ReplicaId(2)), new Member(new NodeId(3), 3, new ReplicaId(3))).Encode();
        _store = _sim.Engine.CreatePartition(new PartitionId(3), configuration);
        for (var i = 1UL; i <= 5; i++) _store.Put(i, $"k{i}", "v");
        _sim.Engine.FlushAll();
        _store.Durable.Index.ShouldBe(new LogIndex(5));
    }

    [TearDown]
    public void Close() => _sim.Dispose();

    [Test]
    public void Entries_right_after_the_applied_one_are_kept_when_all_before_were_recycled()
    {
        var recovery = new ReplicaRecovery(_store.Durable);
        recovery.OnHardState(new HardStateRecord(new Term(2), 0, new LogIndex(5)));
        Replay(recovery, 6, 8, 2);
        var raft = Finish(recovery);
        raft.Log.LastIndex.ShouldBe(new LogIndex(8));
        raft.Log.LastTerm.ShouldBe(new Term(2));
        raft.Log.TermAt(new LogIndex(5)).ShouldBe(new Term(1));
        recovery.Log.TryGet(new LogIndex(6), out _).ShouldBeTrue();
        recovery.MustRestartLog.ShouldBeFalse();
    }

    [Test]
    public void Entries_right_after_an_installed_snapshot_are_kept()
    {
        var recovery = new ReplicaRecovery(_store.Durable);
        Replay(recovery, 1, 2, 1);
        recovery.OnAppliedSnapshot(new LogIndex(5), new Term(1));
        Replay(recovery, 6, 8, 2);
        Finish(recovery).Log.LastIndex.ShouldBe(new LogIndex(8));
    }

    [Test]
    public void Entries_after_a_snapshot_are_kept_after_all_were_truncated_and_replaced()
    {
        var recovery = new ReplicaRecovery(_store.Durable);
        recovery.OnAppliedSnapshot(new LogIndex(5), new Term(1));
        Replay(recovery, 6, 8, 2);
        recovery.OnTruncate(new LogIndex(6));
        Replay(recovery, 6, 7, 3);
        var log = Finish(recovery).Log;
        log.LastIndex.ShouldBe(new LogIndex(7));
        log.LastTerm.ShouldBe(new Term(3));
    }

    /// <summary>A snapshot replaced the log, and the power failed before the WAL recorded that. The log's first entries were recycled by then.</summary>
    [Test]
    public void Entries_of_an_earlier_term_right_after_the_applied_one_are_of_another_log()
    {
        var recovery = new ReplicaRecovery(_store.Durable);
        Replay(recovery, 6, 8, 0);
        Finish(recovery).Log.LastIndex.ShouldBe(new LogIndex(5));
        recovery.MustRestartLog.ShouldBeTrue();
    }

    [Test]
    public void A_log_that_does_not_hold_the_applied_entry_is_dropped_durably()
    {
        // The snapshot's manifest edit was synced, but the crash came before the WAL recorded it.
        var recovery = new ReplicaRecovery(_store.Durable);
        Replay(recovery, 1, 4, 1);
        Replay(recovery, 5, 9, 7);
        Finish(recovery).Log.LastIndex.ShouldBe(new LogIndex(5));
        recovery.MustRestartLog.ShouldBeTrue();

        // The WAL records the restart of the log before new entries, so the next start keeps what was acknowledged since.
        recovery = new ReplicaRecovery(_store.Durable);
        Replay(recovery, 1, 4, 1);
        Replay(recovery, 5, 9, 7);
        recovery.OnAppliedSnapshot(new LogIndex(5), new Term(1));
        Replay(recovery, 6, 7, 8);
        Finish(recovery).Log.LastIndex.ShouldBe(new LogIndex(7));
        recovery.MustRestartLog.ShouldBeFalse();
    }

    [Test]
    public void Entries_that_the_WAL_is_about_to_drop_are_forgotten_if_they_are_applied()
    {
        var recovery = new ReplicaRecovery(_store.Durable);
        Replay(recovery, 1, 7, 1);
        recovery.OnSurplus(new LogIndex(7));
        Replay(recovery, 8, 9, 1);
        var raft = Finish(recovery);
        (raft.Log.FirstIndex, raft.Log.LastIndex).ShouldBe((new LogIndex(6), new LogIndex(9)));
        for (var i = 6UL; i <= 9; i++) recovery.Log.TryGet(new LogIndex(i), out _).ShouldBeTrue();
        recovery.MustRestartLog.ShouldBeFalse();
    }

    /// <summary>Of the entry at the index of the applied one, the term is left.</summary>
    [Test]
    public void Another_log_is_recognised_although_its_entries_were_forgotten()
    {
        var recovery = new ReplicaRecovery(_store.Durable);
        Replay(recovery, 1, 5, 7);
        recovery.OnSurplus(new LogIndex(5));
        Finish(recovery).Log.LastTerm.ShouldBe(new Term(1));
        recovery.MustRestartLog.ShouldBeTrue();
    }

    /// <summary>A partition came back to its node. The WAL still has many entries of the previous replica, and records its drop only later.</summary>
    [Test]
    public void Entries_after_a_gap_take_no_memory()
    {
        var recovery = new ReplicaRecovery(_store.Durable);
        Replay(recovery, 100, 200, 2);
        recovery.Log.MemoryBytes.ShouldBe(0);
        recovery.OnDropped();
        Finish(recovery).Log.LastIndex.ShouldBe(new LogIndex(5));
    }

    /// <summary>A gigabyte of WAL can have ten million entries.</summary>
    [Test]
    public void An_applied_entry_takes_as_much_memory_as_while_the_node_runs()
    {
        const ulong entries = 100_000;
        var recovery = new ReplicaRecovery(new AppliedState(new LogIndex(entries), new Term(1), 0));
        var before = GC.GetAllocatedBytesForCurrentThread();
        Replay(recovery, 1, entries, 1);
        recovery.Entries().LastIndex.ShouldBe(new LogIndex(entries));
        ((GC.GetAllocatedBytesForCurrentThread() - before) / (double)entries).ShouldBeLessThan(14);
    }

    /// <summary>The store may be on a separate disk, and be restored without the WAL.</summary>
    [Test]
    public void A_store_that_lacks_entries_which_the_WAL_has_dropped_is_stale([Values] bool hasNewer)
    {
        var recovery = new ReplicaRecovery(_store.Durable);
        recovery.OnRecycled(new LogIndex(6));
        if (hasNewer) Replay(recovery, 7, 8, 2);
        recovery.IsStoreOlder.ShouldBeTrue();

        // Uncommitted entries were replaced.
        recovery.OnTruncate(new LogIndex(6));
        recovery.IsStoreOlder.ShouldBeFalse();
        recovery.OnAppliedSnapshot(new LogIndex(9), new Term(2));
        recovery.IsStoreOlder.ShouldBeTrue();
    }

    private static void Replay(ReplicaRecovery recovery, ulong from, ulong through, ulong term)
    {
        Span<byte> payload = stackalloc byte[EntryHeader.Size];
        for (var i = from; i <= through; i++)
        {
            new EntryHeader(EntryKind.NoOp, false, new NodeId(1), i).Write(payload);
            recovery.OnEntry(new Term(term), new LogIndex(i), default, payload);
        }
    }

    private static RaftNode Finish(ReplicaRecovery recovery) => recovery.Finish(new RaftOptions(), Self, RaftConfiguration.Empty, new Prng(1));
}
