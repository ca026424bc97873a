using KvStore.Core.Primitives;

namespace KvStore.Core.Raft;

/// <summary>The log of this replica, and how much of it is committed, applied, durable, and checked against the leader of the term.</summary>
internal sealed class ReplicaLog
{
    private Term _cutIn;
    private LogIndex _cutFrom = new(ulong.MaxValue);

    public ReplicaLog(RaftLog entries, LogIndex commit, LogIndex applied, LogIndex durable)
    {
        Invariant.Check(applied >= entries.SnapshotIndex && applied <= durable && durable <= entries.LastIndex);
        Entries = entries;
        Applied = applied;
        Durable = durable;
        Commit = LogIndex.Max(applied, LogIndex.Min(commit, entries.LastIndex));
        RaiseCommitByConfigurations();
    }

    public RaftLog Entries { get; }

    public LogIndex Commit { get; private set; }

    public LogIndex Applied { get; private set; }

    public LogIndex Durable { get; private set; }

    /// <summary>The log is equal to that of the current leader up to this index, as far as the leader has shown.</summary>
    public LogIndex Matched { get; private set; }

    /// <summary>The last entry that is committed, and durable on this replica.</summary>
    public LogIndex DurableCommit => LogIndex.Min(Commit, Durable);

    /// <summary>The last committed entry before the first configuration that is not durable here.</summary>
    public LogIndex CommitBeforeUnsyncedConfiguration
    {
        get
        {
            var last = Commit;
            while (Entries.ConfigurationBefore(last.Next) is var found && found > Durable) last = found.Previous;
            return last;
        }
    }

    /// <summary>A configuration is committed, but not applied here yet.</summary>
    public bool HasUnappliedConfiguration => Entries.ConfigurationBefore(Commit.Next) > Applied;

    /// <summary>Whether a candidate's log is at least as new as this one (Raft paper, 5.4.1).</summary>
    public bool IsCoveredBy(LogIndex lastIndex, Term lastTerm) =>
        lastTerm > Entries.LastTerm || (lastTerm == Entries.LastTerm && lastIndex >= Entries.LastIndex);

    public void ForgetMatch() => Matched = LogIndex.Zero;

    public void RaiseCommit(LogIndex index)
    {
        Invariant.Check(index <= Entries.LastIndex);
        Commit = LogIndex.Max(Commit, index);
    }

    /// <summary>
    /// Another replica knows that this entry is committed. If it is here too, so is everything before it. A candidate learns so that its group has
    /// left a joint configuration. The replica that refused it may be one that cannot win itself, because it does not vote any more.
    /// </summary>
    public void LearnCommit(LogIndex index, Term term)
    {
        if (index > Commit && Entries.Holds(index, term)) Commit = index;
    }

    public void RaiseApplied(LogIndex index) => Applied = LogIndex.Max(Applied, index);

    public void CompactThrough(LogIndex index)
    {
        Invariant.Check(index <= Applied);
        Entries.CompactThrough(index);
    }

    /// <summary>Whether this log has the message's previous entry. Committed entries need no check, because every leader has them.</summary>
    public bool HasPrevious(in RaftMessage append) =>
        append.Index <= Commit || Entries.Holds(append.Index, append.LogTerm);

    /// <summary>Whether the sender of an append has another entry than one that is committed here.</summary>
    public bool IsContradictedBy(in RaftMessage append, ReadOnlySpan<EntryMeta> entries)
    {
        for (var offset = 0; offset <= entries.Length && append.Index + (ulong)offset <= Commit; offset++)
        {
            var index = append.Index + (ulong)offset;
            if (index >= Entries.SnapshotIndex && Entries.TermAt(index) != (offset == 0 ? append.LogTerm : entries[offset - 1].Term)) return true;
        }

        return false;
    }

    /// <summary>
    /// Accepts the entries of an append whose previous entry is here. False, and no change, if the message contradicts what is committed, or what the
    /// leader of this term showed before. No correct leader sends that.
    /// </summary>
    public bool TryAccept(in RaftMessage append, ReadOnlySpan<EntryMeta> entries, Term term, out AppendDecision decision)
    {
        decision = default;
        var offset = 0;
        LogIndex? cut = null;
        for (; offset < entries.Length; offset++)
        {
            var index = append.Index + (ulong)offset + 1;
            if (index <= Entries.SnapshotIndex) continue;
            if (index > Entries.LastIndex) break;
            if (Entries.TermAt(index) == entries[offset].Term) continue;
            if (index <= Commit || index <= Matched) return false;
            cut = index;
            break;
        }

        var before = cut is { } first ? Entries.TermAt(first.Previous) : Entries.LastTerm;
        if (offset < entries.Length && entries[offset].Term < before) return false;
        if (cut is { } from) Cut(from, term);
        foreach (ref readonly var entry in entries[offset..]) Entries.Append(entry.Term, entry.Size, entry.IsConfiguration);
        var last = append.Index + (ulong)entries.Length;
        Matched = LogIndex.Max(LogIndex.Max(Matched, last), Commit);
        RaiseCommit(LogIndex.Min(append.Commit, Matched));
        RaiseCommitByConfigurations();
        decision = new AppendDecision(true, cut, offset, entries.Length - offset);
        return true;
    }

    /// <summary>
    /// The disk holds the log through <paramref name="index"/> as it was under <paramref name="term"/>. A later cut may have replaced
    /// some of that, even by entries that look the same:
    /// 1. term 1: entry 5 arrives, its write starts. 2. term 2: another entry 5 replaces it, its write queues. 3. term 3: the first
    /// entry 5 comes back, its write queues. 4. The notice of write 1 arrives and names an entry 5 of term 1, as the log has now; but the
    /// disk goes on to hold that of term 2. Acknowledged now, it would be lost in a crash after write 2.
    /// So a notice from before the last cut counts only below the lowest cut. Within its own term a notice is always good: entries
    /// accepted from a term's leader are not cut in that term. What was written with or after the cut is reported under its term or a later one.
    /// </summary>
    public bool RaiseDurable(Term term, LogIndex index)
    {
        if (term < _cutIn) index = LogIndex.Min(index, _cutFrom.Previous);
        index = LogIndex.Min(index, Entries.LastIndex);
        if (index <= Durable) return false;
        Durable = index;
        return true;
    }

    /// <summary>
    /// The state is now that of <paramref name="index"/>. If the log has exactly this entry, the log after it is kept, because it may hold entries
    /// that this replica acknowledged. Otherwise the log is emptied. True if it was kept.
    /// </summary>
    public bool InstallSnapshot(LogIndex index, Term snapshotTerm, Term term)
    {
        Invariant.Check(index >= Applied);
        var kept = Entries.Holds(index, snapshotTerm);

        // A snapshot that reaches as far holds everything that is committed here. Another entry in its place means that the logs differ.
        Invariant.Check(kept || index > Commit);
        if (kept)
        {
            Entries.CompactThrough(index);
        }
        else
        {
            Cut(index.Next, term);
            Entries.Reset(index, snapshotTerm);
            Durable = index;
        }

        Durable = LogIndex.Max(Durable, index);
        Commit = LogIndex.Max(Commit, index);
        Matched = LogIndex.Max(Matched, index);
        Applied = index;
        return kept;
    }

    private void Cut(LogIndex from, Term term)
    {
        Entries.TruncateFrom(LogIndex.Max(from, Entries.FirstIndex));
        Durable = LogIndex.Min(Durable, from.Previous);
        _cutIn = term;
        _cutFrom = LogIndex.Min(_cutFrom, from);
    }

    // A leader proposes a configuration only after it has applied the one before (RaftNode.ProposeConfiguration). So a second one in the log proves
    // that the first is committed. After a restart with an old commit index, a replica might otherwise campaign with a configuration that is two
    // steps old. Its majorities need not meet the current ones.
    private void RaiseCommitByConfigurations() => RaiseCommit(Entries.ConfigurationBefore(Entries.LastConfiguration));
}
