using KvStore.Core.Node.Replicas.Writes;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Node.Replicas.Reads;

/// <summary>The reads that wait at one replica, until it is confirmed as leader, or until an entry is applied.</summary>
/// <remarks>
/// When a read arrives, it notes the index that it must see. Then it needs a confirmation of leadership that began after that, in a term in which the
/// leader has committed an entry (Ongaro's thesis, section 6.4). One round of confirmations serves every read that waited when it began.
/// </remarks>
internal sealed class ReplicaReads(PartitionId id, RaftNode raft, ReplicaWrites writes, ReadLease lease)
{
    private readonly Queue<ReadBarrier> _beforeRound = new();
    private readonly Queue<ReadBarrier> _inRound = new();
    private readonly Queue<ReadBarrier> _confirmed = new();

    /// <summary>Reads that only wait until an entry is applied, in the order of the entries.</summary>
    private readonly PriorityQueue<ReadBarrier, LogIndex> _unapplied = new();

    private ulong _confirmedRound;

    public bool IsEmpty => _beforeRound.Count + _inRound.Count + _confirmed.Count + _unapplied.Count == 0;

    /// <summary>Called whenever Raft may have changed, and before its messages leave.</summary>
    public void TrackLease() => lease.Track(raft.Term, raft.KeepsLeading ? raft.Configuration : null);

    /// <param name="nowNs">The time of the slice (ns since boot).</param>
    public void Add(ReadBarrier read, long nowNs = 0)
    {
        // A confirmation in a later term proves nothing: another leader may have come between.
        var isOtherTerm = read.ConfirmsTerm is { } term && term != raft.Term;
        if (isOtherTerm || (raft.Role != RaftRole.Leader && !read.AllowsFollower))
        {
            End(read, BarrierVerdict.NotPrimary);
            return;
        }

        if (read.IsCommitted) raft.LearnCommit(read.AtLeast.Index, read.AtLeast.Term);
        if (read.Consistency == ReadConsistency.Nearest || (read.Consistency == ReadConsistency.Local && HoldsAllAcknowledged))
        {
            EndWhenShown(read);
            return;
        }

        if (read.SkipsConfirmation && HoldsAllAcknowledged)
        {
            // A follower may have shown these entries already.
            EndWhenApplied(read, raft.Commit);
            return;
        }

        if (read is { ConfirmsTerm: not null, Round: > 0 })
        {
            if (read.Round <= _confirmedRound) End(read, BarrierVerdict.Ready);
            else _inRound.Enqueue(read);
            return;
        }

        // A default read finds the uncommitted fast writes in the overlay.
        var fastWrites = read.Consistency == ReadConsistency.Default ? default : writes.NewestAcknowledged;
        read.Required = LogIndex.Max(raft.Commit, fastWrites);
        read.AskedNs = nowNs;
        _beforeRound.Enqueue(read);
        StartRounds();
    }

    /// <summary>
    /// Joins the next confirmation round with every read that has none yet. This fails until the leader has committed an entry in its term.
    /// </summary>
    public void StartRounds()
    {
        while (_beforeRound.TryPeek(out var read) && raft.RequestRead() is { } round)
        {
            _beforeRound.Dequeue();

            // When the read arrived, a new leader did not know yet what is committed. It knows when it has committed an entry of its own term.
            read.Required = LogIndex.Max(read.Required, raft.Commit);
            read.Round = round;
            _inRound.Enqueue(read);
        }
    }

    /// <summary>All rounds up to this one are confirmed.</summary>
    public void OnConfirmed(ulong round)
    {
        _confirmedRound = round;
        while (_inRound.TryPeek(out var read) && read.Round <= round)
        {
            lease.Confirm(read.AskedNs);
            _confirmed.Enqueue(_inRound.Dequeue());
        }
    }

    /// <summary>Answers reads that are confirmed, and whose index is applied.</summary>
    public void OnApplied()
    {
        while (_confirmed.TryPeek(out var read) && raft.Applied >= read.Required) EndWhenShown(_confirmed.Dequeue());
        while (_unapplied.TryPeek(out var read, out var entry) && raft.Applied >= entry) End(_unapplied.Dequeue(), BarrierVerdict.Ready);
    }

    /// <summary>Ends all waiting reads, because leadership is lost or the node stops. The coordinator retries them elsewhere.</summary>
    public void OnLost()
    {
        foreach (var queue in (ReadOnlySpan<Queue<ReadBarrier>>)[_beforeRound, _inRound, _confirmed])
        {
            while (queue.TryDequeue(out var read)) End(read, BarrierVerdict.NotPrimary);
        }

        while (_unapplied.TryDequeue(out var read, out _)) End(read, BarrierVerdict.NotPrimary);
    }

    public void Expire(long nowNs)
    {
        foreach (var queue in (ReadOnlySpan<Queue<ReadBarrier>>)[_beforeRound, _inRound, _confirmed])
        {
            for (var left = queue.Count; left > 0; left--)
            {
                var read = queue.Dequeue();
                if (IsOver(read, nowNs)) End(read, BarrierVerdict.Expired);
                else queue.Enqueue(read);
            }
        }

        if (!_unapplied.UnorderedItems.Any(waiting => IsOver(waiting.Element, nowNs))) return;
        var parts = _unapplied.UnorderedItems.ToLookup(waiting => IsOver(waiting.Element, nowNs));
        _unapplied.Clear();
        _unapplied.EnqueueRange(parts[false]);
        foreach (var (read, _) in parts[true]) End(read, BarrierVerdict.Expired);
    }

    private static bool IsOver(ReadBarrier read, long nowNs) => read.DeadlineNs <= nowNs || read.Completion.IsPointless;

    private void EndWhenShown(ReadBarrier read) => EndWhenApplied(read, RequiredToShow(read.AtLeast));

    private void EndWhenApplied(ReadBarrier read, LogIndex required)
    {
        if (raft.Applied >= required) End(read, BarrierVerdict.Ready);
        else _unapplied.Enqueue(read, required);
    }

    /// <summary>See <see cref="ReplicaState.HoldsAllAcknowledged"/>.</summary>
    private bool HoldsAllAcknowledged => HasAppliedInTerm && raft.TransferTarget.IsNone;

    /// <summary>Whether this leader has applied an entry of its term: then it has applied all entries of earlier terms that will ever be in the log.</summary>
    private bool HasAppliedInTerm => raft.Role == RaftRole.Leader && raft.Log.TermAt(raft.Applied) == raft.Term;

    /// <summary>The index of the first entry of this term, also if that is still to come. Only known until the entry is applied.</summary>
    private LogIndex FirstOfTerm => raft.Log.LastAtOrBelow(raft.Log.LastIndex, new Term(raft.Term.Value - 1)).Next;

    /// <summary>
    /// The index that must be applied before a read that is not a quorum read sees every write up to an entry that a client can know of.
    /// </summary>
    /// <remarks>
    /// Of an earlier term, only what precedes this term's first entry is in the log. A deposed leader that does not know it still acknowledges fast writes,
    /// but their indexes say nothing about the entries here. In this term, the overlay has the acknowledged fast writes. It has no strong ones, and a
    /// follower may have shown those as soon as they were committed.
    /// </remarks>
    private LogIndex RequiredToShow(in Primitives.Version entry)
    {
        if (raft.Applied >= entry.Index) return entry.Index;
        if (entry.Term < raft.Term) return HasAppliedInTerm ? raft.Applied : LogIndex.Min(entry.Index, FirstOfTerm);
        var isInOverlay = HoldsAllAcknowledged && entry.Term == raft.Term && writes.NewestAcknowledged >= entry.Index;
        return isInOverlay ? LogIndex.Min(entry.Index, raft.Commit) : entry.Index;
    }

    private void End(ReadBarrier read, BarrierVerdict verdict) =>
        read.Completion.OnBarrier(id, verdict, raft.Configuration.Find(raft.Leader)?.Node ?? default);
}
