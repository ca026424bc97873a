using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.StateMachine;
using KvStore.Core.Primitives;
using KvStore.Core.Storage;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Node.Replicas.Writes;

/// <summary>
/// The writes of one partition whose callers wait, and the fast ones that were acknowledged but are not committed. All have an index.
/// </summary>
/// <remarks>
/// Once a write is in the log, the loss of leadership never means "not applied", because the next leader may still commit the write. The wait ends
/// when its index is committed, with this entry (success) or with another one (the write never has an effect), or at its deadline (unknown).
/// </remarks>
internal sealed class ReplicaWrites(NodeContext context)
{
    private readonly List<Pending> _strong = [];
    private readonly List<Pending> _fast = [];
    private readonly Queue<Acknowledged> _atRisk = new();

    private readonly record struct Pending(LogIndex Index, Term Term, ulong Ticks, PendingWrite Operation);

    private readonly record struct Acknowledged(LogIndex Index, int Bytes, long AtNs);

    /// <summary>The index of the newest acknowledged fast write. Quorum reads wait until it is applied.</summary>
    public LogIndex NewestAcknowledged { get; private set; }

    /// <summary>When the oldest uncommitted fast write was acknowledged, or 0 if there is none.</summary>
    public long OldestAtRiskNs => _atRisk.TryPeek(out var oldest) ? oldest.AtNs : 0;

    public bool IsEmpty => _strong.Count + _fast.Count + _atRisk.Count == 0;

    public void Add(LogIndex index, Term term, ulong ticks, PendingWrite operation)
    {
        var pending = new Pending(index, term, ticks, operation);
        if (operation.Fast)
        {
            _fast.Add(pending);
            return;
        }

        // The list is in the order of indexes. Writes from an earlier leadership, whose entries were truncated, may still wait for higher ones.
        var at = _strong.Count;
        while (at > 0 && _strong[at - 1].Index > index) at--;
        _strong.Insert(at, pending);
    }

    /// <summary>
    /// The node's own WAL has everything up to <paramref name="through"/>. Fast writes become visible to local reads, and are then acknowledged.
    /// </summary>
    public void OnDurable(LogIndex through, PartitionStore store, NodeId self, long nowNs)
    {
        var done = 0;
        for (; done < _fast.Count && _fast[done].Index <= through; done++)
        {
            var write = _fast[done];
            if (write.Index > store.Applied.Index)
            {
                WriteEntry.ShowInOverlay(store, write.Term, write.Index, write.Operation.Payload);
                AddAtRisk(write.Index, write.Operation.EntryLength, nowNs);
            }

            NewestAcknowledged = write.Index;
            var revision = new Revision(new Primitives.Version(write.Term, write.Index), new HybridTimestamp(write.Ticks, self));
            Finish(write, new WriteEnd(WriteVerdict.Applied, revision, write.Operation.Existed, default(NodeList).With(self.Value), default));
        }

        _fast.RemoveRange(0, done);
    }

    /// <summary>A fast write was acknowledged, or may have been before a restart, and is not known to be committed.</summary>
    public void AddAtRisk(LogIndex index, int bytes, long nowNs)
    {
        _atRisk.Enqueue(new Acknowledged(index, bytes, nowNs));
        context.Counters.AddAtRisk(1, bytes);
    }

    /// <summary>Whether a client waits for the result of exactly this entry.</summary>
    public bool IsAwaited(LogIndex index, Term term)
    {
        for (var i = 0; i < _strong.Count && _strong[i].Index <= index; i++)
            if (_strong[i].Index == index && _strong[i].Term == term) return true;
        return false;
    }

    /// <summary>The entry at <paramref name="index"/> was applied, so it is committed. This ends all writes that wait for this index.</summary>
    /// <param name="confirmedNs">The time from which the entry could have been applied.</param>
    public void OnApplied(LogIndex index, Term term, in PartitionStateMachine.Outcome outcome, NodeList holders, long confirmedNs)
    {
        var done = 0;
        for (; done < _strong.Count && _strong[done].Index <= index; done++)
        {
            var write = _strong[done];
            if (write.Index != index) Finish(write, WriteEnd.Refused(WriteVerdict.Unknown));
            else if (write.Term != term) Finish(write, WriteEnd.Refused(WriteVerdict.Superseded));
            else
            {
                write.Operation.ConfirmedNs = confirmedNs;
                Finish(write, new WriteEnd(VerdictOf(outcome), outcome.Current, outcome.Existed, holders, default, outcome.FailedAt)
                {
                    Failure = outcome.Failure,
                    Results = outcome.Results,
                    EtcdRevision = outcome.EtcdRevision,
                });
            }
        }

        if (done > 0) _strong.RemoveRange(0, done);
        ForgetAtRisk(index);
    }

    /// <summary>
    /// The log was truncated. Fast writes without an acknowledgement end with an unknown outcome. Strong ones wait until their index is committed.
    /// </summary>
    public void OnTruncated(LogIndex from)
    {
        for (var i = _fast.Count - 1; i >= 0 && _fast[i].Index >= from; i--)
        {
            Finish(_fast[i], WriteEnd.Refused(WriteVerdict.Unknown));
            _fast.RemoveAt(i);
        }

        if (NewestAcknowledged >= from) NewestAcknowledged = from.Previous;
        var keep = _atRisk.Count;
        for (var i = 0; i < keep; i++)
        {
            var write = _atRisk.Dequeue();
            if (write.Index < from) _atRisk.Enqueue(write);
            else context.Counters.AddAtRisk(-1, -write.Bytes);
        }
    }

    /// <summary>Ends all strong writes with an unknown outcome, because this replica applies nothing more.</summary>
    public void OnHalted()
    {
        foreach (var write in _strong) Finish(write, WriteEnd.Refused(WriteVerdict.Unknown));
        _strong.Clear();
    }

    /// <summary>A snapshot has replaced the state. What happened to the entries up to it is not known here.</summary>
    public void OnSnapshot(LogIndex index)
    {
        OnHalted();
        OnTruncated(new LogIndex(1));
        NewestAcknowledged = index;
    }

    /// <summary>Ends all waiting writes, and removes the replica's fast writes from the at-risk counters.</summary>
    public void OnStopped()
    {
        Expire(long.MaxValue);
        ForgetAtRisk(new LogIndex(ulong.MaxValue));
    }

    public void Expire(long nowNs) => End(WriteVerdict.Unknown, nowNs);

    /// <summary>Ends all waiting writes before their deadlines, because another node has led for a while, and none of its commits has arrived here.</summary>
    public void OnTakenOver() => End(WriteVerdict.TakenOver, long.MaxValue);

    private void End(WriteVerdict verdict, long deadlineNs)
    {
        End(_strong, verdict, deadlineNs);
        End(_fast, verdict, deadlineNs);
    }

    private static void End(List<Pending> writes, WriteVerdict verdict, long deadlineNs)
    {
        for (var i = writes.Count - 1; i >= 0; i--)
        {
            if (writes[i].Operation.DeadlineNs > deadlineNs) continue;
            Finish(writes[i], WriteEnd.Refused(verdict));
            writes.RemoveAt(i);
        }
    }

    private void ForgetAtRisk(LogIndex through)
    {
        while (_atRisk.TryPeek(out var oldest) && oldest.Index <= through)
        {
            _atRisk.Dequeue();
            context.Counters.AddAtRisk(-1, -oldest.Bytes);
        }
    }

    private static WriteVerdict VerdictOf(in PartitionStateMachine.Outcome outcome) => outcome.Refusal switch
    {
        IdRefusal.Expired => WriteVerdict.IdExpired,
        IdRefusal.Reused => WriteVerdict.IdReused,
        IdRefusal.Cancelled => WriteVerdict.IdCancelled,
        IdRefusal.TooLate => WriteVerdict.IdTooLate,
        _ => outcome.Applied ? WriteVerdict.Applied : WriteVerdict.ConditionFailed,
    };

    private static void Finish(in Pending write, in WriteEnd result) => write.Operation.Completion.Complete(write.Operation, result);
}
