using KvStore.Core.Node.Backup.Replicas;
using KvStore.Core.Node.Replicas.Log;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.StateMachine;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Replicas.Writes;

/// <summary>
/// Isolates the computed writes of one leader. Such a write reads the applied state, perhaps on another thread, and then enters the log as a plain batch.
/// Only the shard uses this.
/// </summary>
/// <remarks>
/// <para>
/// A latch is granted when every entry in the log that writes a key that it reads is applied. Until its own entry is in the log, no other write to
/// these keys enters: they wait here, in the order of their arrival. So what it has read is still true at its index. That holds without a condition in the
/// entry, because an entry is only ever committed behind the entries that its leader had before it. Writes to other keys pass, so computed writes on
/// different keys share their syncs.
/// </para>
/// <para>
/// The end of a lease, the deletion of a range and a raise of the revision count as writes to all etcd keys.
/// A merge does too, but it does not wait: it voids the granted latches, whose requests begin again.
/// A latch also waits for each system write in the log, because every call may read the revision of the last compaction. Otherwise a compaction at 2 would
/// follow one at 4 that is not applied yet, and undo it.
/// </para>
/// <para>
/// Hash tables have the single keys of the queue and of the log. So a call that shares no key costs a few look-ups for
/// each of its keys. Only ranges are compared with each latch and each entry.
/// </para>
/// </remarks>
/// <param name="propose">Continues with a plain write that has waited.</param>
internal sealed class Latches(Shard shard, RaftNode raft, PayloadLog log, Action<PendingWrite> propose)
{
    private const int MaxWaiting = 4096;

    /// <summary>A shorter queue may wait for one slow call, and empties soon after it.</summary>
    private const int FewWaiting = 256;

    /// <summary>Waiting plain writes copy so many keys. A further batch claims one range around its keys.</summary>
    private const int MaxCopiedKeys = 8_192;

    private readonly List<Latch> _queue = [];
    private readonly KeyCounts _read = new();
    private readonly KeyCounts _written = new();
    private int _copiedKeys;
    private StandingQueue _standing;

    /// <summary>It is valid for one term, because another leader may replace the entries.</summary>
    private (UnappliedKeys? Keys, Term Term) _unapplied;

    public PauseBudget Pauses { get; } = new();

    public bool IsEmpty => _queue.Count == 0;

    public bool IsFull => _queue.Count >= MaxWaiting;

    /// <summary>Queues a latch. <see cref="Advance"/> decides about it.</summary>
    public void Acquire(Latch latch)
    {
        (latch.Term, latch.QueuedNs) = (raft.Term, shard.NowNs);
        if (latch.IsCut) Pauses.Begin(latch, shard.NowNs);
        latch.SharesKey = _written.HasAny(latch.Reads) || _read.HasAny(latch.Writes);
        if (IsFull || TryShed(latch))
        {
            Refuse(latch, WriteVerdict.Overloaded);
            LeaveWindow(latch);
            return;
        }

        _queue.Add(latch);
        Count(latch, 1);
    }

    /// <summary>Returns true if the write may be proposed now. Otherwise it waits here, or has been refused.</summary>
    public bool Pass(PendingWrite write)
    {
        if (write.Latch is { } own)
        {
            var isHeld = !own.IsReleased && own.Term == raft.Term;
            own.IsReleased = true;
            if (!isHeld) write.Completion.Complete(write, WriteEnd.Refused(WriteVerdict.NotPrimary));
            return isHeld;
        }

        if (IsEmpty || write.IsSystem || write.IsDetached || !MustWait(write.Payload)) return true;
        Acquire(new Latch(KeysOf(write), write.DeadlineNs) { Waiting = write });
        return false;
    }

    /// <summary>A merge has entered the log.</summary>
    public void OnMerge()
    {
        foreach (var latch in _queue) (latch.IsReleased, latch.LastConflict) = (latch.IsReleased || latch.IsGranted, null);
    }

    /// <summary>Grants latches and proposes writes as far as possible, and ends those that have expired or lost their leader.</summary>
    public void Advance()
    {
        if (_unapplied.Term != raft.Term) _unapplied = (null, raft.Term);
        _unapplied.Keys?.Forget(raft.Applied);
        if (IsEmpty) return;
        for (var at = 0; at < _queue.Count; at++)
        {
            var latch = _queue[at];
            if (raft.Role != RaftRole.Leader || latch.Term != raft.Term) Refuse(latch, WriteVerdict.NotPrimary);
            else if (shard.NowNs >= latch.DeadlineNs) Refuse(latch, WriteVerdict.Expired);
            else if (!latch.IsReleased && !latch.IsGranted && !IsBlocked(at)) Continue(latch);
            else if (IsLate(latch)) Shed(latch);
            if (!latch.IsGranted) LeaveWindow(latch);

            // A call that waits for another often fails its comparison, and then needs a confirmed leader.
            if (latch is { Round: 0, IsGranted: false, IsReleased: false, IsCut: false, Waiting: null })
                latch.Round = raft.RequestRead() ?? 0;
        }

        Pauses.Settle(shard.NowNs);
        RemoveReleased();
    }

    public void OnStopped()
    {
        foreach (var latch in _queue) Refuse(latch, WriteVerdict.NotPrimary);
        RemoveReleased();
    }

    private void RemoveReleased()
    {
        foreach (var latch in _queue)
        {
            if (!latch.IsReleased) continue;
            Count(latch, -1);
            LeaveWindow(latch);
        }

        _queue.RemoveAll(static latch => latch.IsReleased);
        if (_queue.Count < FewWaiting) _standing.OnDrained();
    }

    private void LeaveWindow(Latch latch)
    {
        shard.Admission.Window.Remove(latch.WindowCost);
        latch.WindowCost = 0;
    }

    private void Count(Latch latch, int times)
    {
        _read.Add(latch.Reads, times);
        _written.Add(latch.Writes, times);
        if (latch is { Waiting: not null, Writes: { } keys }) _copiedKeys += times * keys.Hashes.Length;
    }

    /// <summary>The transactions of one key commit one by one. Cuts and revocations name no keys, and always queue.</summary>
    private bool TryShed(Latch latch)
    {
        if (_queue.Count < FewWaiting || latch.Writes is null) return false;
        var targetNs = shard.Admission.TargetNs();
        foreach (var earlier in _queue)
        {
            var waitNs = shard.NowNs - earlier.QueuedNs;
            if (waitNs <= targetNs) break;
            if (earlier is { IsGranted: false, IsReleased: false, Writes: not null } && latch.WaitsFor(earlier))
                return _standing.TryShed(waitNs, targetNs, shard.NowNs);
        }

        return false;
    }

    /// <summary>Under overload, a call that would only time out is refused, so that its client knows the outcome.</summary>
    private bool IsLate(Latch latch) => latch is { IsGranted: false, IsReleased: false, Writes: not null }
        && _standing.IsOverloaded(shard.NowNs)
        && shard.NowNs - latch.QueuedNs > StandingQueue.MaxWaitNs(latch.DeadlineNs - latch.QueuedNs);

    private void Shed(Latch latch)
    {
        _standing.OnExcess(shard.NowNs);
        Refuse(latch, WriteVerdict.Overloaded);
    }

    private static void Refuse(Latch latch, WriteVerdict verdict)
    {
        var waits = !latch.IsReleased && !latch.IsGranted;
        latch.IsReleased = true;
        if (!waits) return;
        var isExcess = verdict == WriteVerdict.Overloaded;
        var end = isExcess ? WriteEnd.Overloaded(OverloadCause.KeyContention) : WriteEnd.Refused(verdict);
        if (latch.Waiting is { } write) write.Completion.Complete(write, end);
        else latch.Refused!(end);
    }

    private bool MustWait(ReadOnlySpan<byte> write)
    {
        var sharesKey = false;
        foreach (var operation in EntryOperations.Of(write))
        {
            if (ChangesAllKeys(operation)) return _queue.Exists(static latch => !latch.IsReleased);
            sharesKey = sharesKey || (ChangesKey(operation) && _read.Has(operation.Key));
        }

        foreach (var latch in _queue)
            if (!latch.IsReleased && (sharesKey || latch.ReadsRanges) && Conflicts(write, latch, sharesKey))
                return true;
        return false;
    }

    private static bool Conflicts(ReadOnlySpan<byte> write, Latch latch, bool mayShareKey)
    {
        foreach (var operation in EntryOperations.Of(write))
            if (ChangesKey(operation) && latch.DependsOn(operation.Key, mayShareKey)) return true;
        return false;
    }

    private static bool ChangesAllKeys(in WriteOperationView operation) =>
        operation.Kind is WriteKind.Revoke or WriteOperationView.DeleteRange
        || operation.Kind is EtcdImportOperations.Raise;

    private static bool ChangesKey(in WriteOperationView operation) => operation.Kind != WriteKind.Check && !operation.IsOnLease;

    private KeySet? KeysOf(PendingWrite write)
    {
        var ranges = new List<KeyRange>();
        foreach (var operation in EntryOperations.Of(write.Payload))
        {
            if (operation.Kind is WriteKind.Revoke or EtcdImportOperations.Raise) return null;
            if (ChangesKey(operation)) ranges.Add(KeyRange.OfKey(operation.Key));
        }

        var isTooLarge = ranges.Count > 1 && _copiedKeys + ranges.Count > MaxCopiedKeys;
        return new KeySet(isTooLarge ? [KeySet.Around(ranges)] : ranges);
    }

    /// <summary>The search goes backwards and is remembered, so many writes that wait for one key cost one comparison each.</summary>
    private bool IsBlocked(int at)
    {
        var latch = _queue[at];
        if (latch.LastConflict is not null) return false;
        if (latch.Blocker is { IsReleased: false }) return true;
        latch.Blocker = null;
        while (latch.Blocker is null && --at >= 0)
            if (!_queue[at].IsReleased && latch.WaitsFor(_queue[at])) latch.Blocker = _queue[at];
        return latch.Blocker is not null;
    }

    private void Continue(Latch latch)
    {
        if (latch.Waiting is { } write)
        {
            latch.IsReleased = true;
            propose(write);
        }
        else if (raft.Applied >= (latch.LastConflict ??= LastConflictOf(latch)))
        {
            latch.IsGranted = true;
            latch.Granted!(latch);
        }
        else
        {
            // The entry may be a fast write, which would hold up the queue for a whole replication interval.
            raft.SendDeferred();
        }
    }

    private LogIndex LastConflictOf(Latch latch)
    {
        var last = IndexNewEntries().LastWriteOf(latch.Reads ?? KeySet.Empty);
        if (!latch.ReadsRanges) return last;
        for (var index = raft.Log.LastIndex; index > last && index > raft.Applied; index = index.Previous)
        {
            var payload = PayloadOf(index);
            if (EntryHeader.Read(payload).Kind == EntryKind.Write && Conflicts(payload, latch, mayShareKey: false))
                return index;
        }

        return last;
    }

    private UnappliedKeys IndexNewEntries()
    {
        var keys = _unapplied.Keys ??= new UnappliedKeys();
        keys.Forget(raft.Applied);
        while (keys.Through < raft.Log.LastIndex)
        {
            var index = keys.Through = keys.Through.Next;
            var payload = PayloadOf(index);
            var header = EntryHeader.Read(payload);
            if (header.Kind == EntryKind.Merge) keys.AddAll(index);
            if (header.Kind != EntryKind.Write) continue;
            if (header.IsSystem) keys.AddAll(index);
            foreach (var operation in EntryOperations.Of(payload))
            {
                if (ChangesAllKeys(operation)) keys.AddAll(index);
                else if (ChangesKey(operation) && EtcdKeys.Contains(operation.Key)) keys.Add(index, operation.Key);
            }
        }

        return keys;
    }

    private ReadOnlySpan<byte> PayloadOf(LogIndex index)
    {
        Invariant.Check(log.TryGet(index, out var payload)); // An entry stays in memory until it is applied.
        return payload;
    }
}
