using KvStore.Core.Primitives;

namespace KvStore.Core.Raft;

/// <summary>Answers the leader of the term.</summary>
internal sealed class FollowerRole(RaftState state, ReplicaLog log, Outbox outbox)
{
    /// <summary>From here on, a sync costs more than the two messages that <see cref="ConfirmPrevious"/> causes.</summary>
    private const int SlowSyncMs = 50;

    /// <summary>
    /// Accepts as many entries of an append as the driver can take, or refuses it. Returns false, and sends no answer, if no correct leader sends this message.
    /// </summary>
    public bool TryAppend(in RaftMessage append, ReadOnlySpan<EntryMeta> entries, int capacity, out AppendDecision decision)
    {
        decision = default;
        if (!log.HasPrevious(append))
        {
            Refuse(append);
            return true;
        }

        var taken = entries[..Math.Min(capacity, entries.Length)];
        var isFirstMatch = log.Matched == LogIndex.Zero;
        if (!log.TryAccept(append, taken, state.Term, out decision)) return false;
        if (isFirstMatch && state.SyncDelayMs >= SlowSyncMs && taken.Length == entries.Length) ConfirmPrevious(append);
        if (taken.Length < entries.Length) ReportBusy(append, taken.Length);
        if (taken.Length > 0 || entries.IsEmpty) ConfirmMatch(append.From);
        return true;
    }

    /// <summary>Acknowledges everything that matches the leader's log. The message leaves when all of that is durable.</summary>
    public void ConfirmMatch(ReplicaId leader)
    {
        var reply = new RaftMessage { Type = RaftMessageType.AppendReply, Term = state.Term, Index = log.Matched, Commit = log.Commit };
        outbox.Send(leader, reply, state.AfterTermDurable || log.Matched > log.Durable);
    }

    // A new leader sends nothing more until its probe is answered. An answer that does not wait for the disk lets the first writes of the term
    // share a sync with the probe's entries.
    private void ConfirmPrevious(in RaftMessage append)
    {
        if (state.AfterTermDurable || append.Index > log.Durable || log.Matched <= log.Durable) return;
        outbox.Send(append.From, new RaftMessage { Type = RaftMessageType.AppendReply, Term = state.Term, Index = append.Index, Commit = log.Commit });
    }

    private void ReportBusy(in RaftMessage append, int taken)
    {
        var reply = new RaftMessage
        {
            Type = RaftMessageType.AppendReply,
            Term = state.Term,
            Index = append.Index + (ulong)taken,
            Commit = log.Commit,
            Reject = RejectReason.Busy,
        };
        outbox.Send(append.From, reply, state.AfterTermDurable);
    }

    /// <summary>Confirms that this replica follows the asking leader now.</summary>
    public void ConfirmRead(in RaftMessage question)
    {
        log.RaiseCommit(LogIndex.Min(question.Commit, log.Matched));
        var reply = new RaftMessage
        {
            Type = RaftMessageType.ReadConfirmReply,
            Term = state.Term,
            Commit = log.Commit,
            Context = question.Context,
        };
        outbox.Send(question.From, reply, state.AfterTermDurable);
    }

    /// <summary>
    /// Refuses an append, or tells the sender about a newer term. The hint is the last entry that may agree. It is below the refused entry, its term
    /// is not later, and it is not below the commit index, where all logs agree (Raft paper, 5.3, end).
    /// </summary>
    public void Refuse(in RaftMessage append)
    {
        var below = append.Index == LogIndex.Zero ? append.Index : append.Index.Previous;
        var hint = LogIndex.Max(log.Entries.LastAtOrBelow(below, append.LogTerm), log.Commit);
        var reply = new RaftMessage
        {
            Type = RaftMessageType.AppendReply,
            Term = state.Term,
            Index = append.Index,
            Commit = log.Commit,
            Reject = RejectReason.LogMismatch,
            Hint = hint,
            LogTerm = log.Entries.TermAt(hint),
        };
        outbox.Send(append.From, reply, state.AfterTermDurable);
    }
}
