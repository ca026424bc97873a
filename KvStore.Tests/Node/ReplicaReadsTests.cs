using System.Diagnostics;
using KvStore.Core.Node.Replicas.Reads;
using KvStore.Core.Node.Replicas.Writes;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Protocol.Messages;
using NUnit.Framework;
using Shouldly;
using Version = KvStore.Core.Primitives.Version;

namespace KvStore.Tests.Node;

/// <summary>Reads that wait at a leader for an entry which it does not have yet.</summary>
[NonParallelizable]
internal sealed class ReplicaReadsTests
{
    private readonly RaftReady _ready = new();
    private readonly List<(ulong Entry, BarrierVerdict Verdict)> _ended = [];

    [SetUp]
    public void Forget() => _ended.Clear();

    [Test]
    public void Each_read_ends_with_its_entry_or_at_its_deadline()
    {
        var raft = Leader();
        var reads = new ReplicaReads(default, raft, new ReplicaWrites(context: null!), new ReadLease());
        var last = raft.Applied.Value;
        foreach (var (entry, deadlineNs) in (ReadOnlySpan<(ulong, long)>)[(last + 3, 30), (last + 1, 30), (last + 9, 30), (last + 2, 10), (last, 30)])
            Add(reads, entry, deadlineNs);
        _ended.ShouldBe([(last, BarrierVerdict.Ready)]);
        reads.Expire(10);
        Propose(raft, 3);
        reads.OnApplied();
        _ended[1..].ShouldBe([(last + 2, BarrierVerdict.Expired), (last + 1, BarrierVerdict.Ready), (last + 3, BarrierVerdict.Ready)]);
        reads.IsEmpty.ShouldBeFalse();
        reads.OnLost();
        _ended[^1].ShouldBe((last + 9, BarrierVerdict.NotPrimary));
        reads.IsEmpty.ShouldBeTrue();
    }

    /// <summary>An earlier leader acknowledged the write alone. Its index will be another write's, and may not be reached for hours.</summary>
    [Test]
    public void No_read_waits_for_an_entry_of_an_earlier_term_that_is_not_in_the_log()
    {
        var earlier = new Term(3);
        var log = new RaftLog();
        for (var i = 0; i < 5; i++) log.Append(earlier, 100, isConfiguration: false);
        var raft = Leader(log, earlier, applies: false);
        var reads = new ReplicaReads(default, raft, new ReplicaWrites(context: null!), new ReadLease());
        foreach (var entry in (ReadOnlySpan<ulong>)[3_300, 4]) Add(reads, entry, 30, earlier);
        raft.OnApplied(new LogIndex(5));
        reads.OnApplied();
        _ended.ShouldBe([(4, BarrierVerdict.Ready)], "others of that term may follow until this primary has applied an entry of its own");
        raft.OnApplied(new LogIndex(6));
        reads.OnApplied();
        _ended[1..].ShouldBe([(3_300, BarrierVerdict.Ready)]);
        Add(reads, 3_301, 30, earlier);
        Add(reads, 3_302, 30, raft.Term);
        _ended[2..].ShouldBe([(3_301, BarrierVerdict.Ready)]);
    }

    /// <summary>A client can name any revision, and ask a hundred thousand times.</summary>
    [Test]
    public void Reads_that_wait_for_later_entries_do_not_delay_an_earlier_one()
    {
        var raft = Leader();
        var reads = new ReplicaReads(default, raft, new ReplicaWrites(context: null!), new ReadLease());
        for (var i = 0UL; i < 100_000; i++) Add(reads, 1_000_000 + i, long.MaxValue);
        var watch = Stopwatch.StartNew();
        for (var i = 0; i < 20_000; i++) reads.OnApplied();
        watch.Elapsed.ShouldBeLessThan(TimeSpan.FromSeconds(1));
        _ended.ShouldBeEmpty();
    }

    [Test]
    public void A_barrier_without_a_confirmation_waits_for_all_that_is_committed()
    {
        var raft = Leader();
        var reads = new ReplicaReads(default, raft, new ReplicaWrites(context: null!), new ReadLease());
        raft.Propose(100, out var index).ShouldBe(ProposeResult.Accepted);
        Settle(raft, applies: false);
        reads.Add(Barrier(skipsConfirmation: true));
        _ended.ShouldBeEmpty();
        raft.OnApplied(index);
        reads.OnApplied();
        _ended.ShouldBe([(0, BarrierVerdict.Ready)]);
    }

    [Test]
    public void A_barrier_without_a_confirmation_waits_while_a_new_leader_does_not_know_what_is_committed()
    {
        var raft = Leader(syncs: false);
        raft.Commit.ShouldBe(raft.Applied);
        var reads = new ReplicaReads(default, raft, new ReplicaWrites(context: null!), new ReadLease());
        reads.Add(Barrier(skipsConfirmation: true));
        _ended.ShouldBeEmpty();
    }

    [Test]
    public void A_confirmation_counts_only_in_the_term_of_the_read()
    {
        var earlier = new Term(3);
        var raft = Leader(before: earlier);
        var reads = new ReplicaReads(default, raft, new ReplicaWrites(context: null!), new ReadLease());
        reads.Add(Barrier(confirms: earlier));
        reads.Add(Barrier(confirms: raft.Term));
        reads.OnConfirmed(1);
        reads.OnApplied();
        _ended.ShouldBe([(0, BarrierVerdict.NotPrimary), (0, BarrierVerdict.Ready)]);
    }

    private ReadBarrier Barrier(bool skipsConfirmation = false, Term? confirms = null) => new()
    {
        Partition = default,
        DeadlineNs = long.MaxValue,
        Completion = new Caller(verdict => _ended.Add((0, verdict))),
        SkipsConfirmation = skipsConfirmation,
        ConfirmsTerm = confirms,
    };

    private void Add(ReplicaReads reads, ulong entry, long deadlineNs, Term? term = null) => reads.Add(new ReadBarrier
    {
        Partition = default,
        DeadlineNs = deadlineNs,
        Completion = new Caller(verdict => _ended.Add((entry, verdict))),
        Consistency = ReadConsistency.Nearest,
        AtLeast = new Version(term ?? new Term(1), new LogIndex(entry)),
    });

    /// <summary>Creates the leader of a group that has one replica.</summary>
    private RaftNode Leader(RaftLog? log = null, Term before = default, bool applies = true, bool syncs = true)
    {
        var group = RaftConfiguration.Of([new Member(new NodeId(1), 1, new ReplicaId(1))]);
        var raft = new RaftNode(
            new RaftOptions(), new ReplicaId(1), group, new HardState(before, default, default), log ?? new RaftLog(), default,
            log?.LastIndex ?? default, new Prng(1));
        raft.Campaign(0);
        Settle(raft, applies, syncs);
        raft.Role.ShouldBe(RaftRole.Leader);
        return raft;
    }

    private void Propose(RaftNode raft, int entries)
    {
        for (var i = 0; i < entries; i++) raft.Propose(100, out _).ShouldBe(ProposeResult.Accepted);
        Settle(raft);
    }

    private void Settle(RaftNode raft, bool applies = true, bool syncs = true)
    {
        while (raft.HasReady)
        {
            raft.TakeReady(_ready, 0);
            if (_ready.MustPersistHardState) raft.OnHardStateDurable(raft.Term);
            if (syncs) raft.OnDurable(raft.Term, raft.Log.LastIndex);
            if (applies) raft.OnApplied(_ready.CommitThrough);
        }
    }

    private sealed class Caller(Action<BarrierVerdict> end) : IBarrierCompletion
    {
        public void OnBarrier(PartitionId partition, BarrierVerdict verdict, NodeId leader) => end(verdict);
    }
}
