using KvStore.Core.Node.StateMachine;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Core.Storage;
using KvStore.Core.Storage.Wal;

namespace KvStore.Core.Node.Replicas.Log;

/// <summary>
/// Recovers one partition's log from the WAL. Only the storage engine's manifest says what is applied. Older entries are kept by address, for
/// followers. If a log does not have the applied entry, it is dropped.
/// </summary>
/// <param name="applied">The applied state according to the manifest.</param>
internal sealed class ReplicaRecovery(AppliedState applied)
{
    /// <summary>There may be many millions of entries. They take no more memory here than in a running node.</summary>
    private readonly RaftLog _entries = new();
    private HardStateRecord _hardState;

    public PayloadLog Log { get; } = new();

    /// <summary>The greatest timestamp of all kept entries.</summary>
    public ulong LastTicks { get; private set; } = applied.LogTime;

    /// <summary>
    /// The WAL has entries that do not belong to this partition's log any more, but the WAL does not say so. Before new entries follow, it must
    /// record that the log starts again after the applied entry. Otherwise the next recovery would take old and new entries for one log, and drop
    /// both.
    /// </summary>
    public bool MustRestartLog { get; private set; }

    /// <summary>
    /// Whether entries are missing from both the store and the log. The WAL drops only flushed entries, so the store must be older than the WAL.
    /// </summary>
    public bool IsStoreOlder => HasGap && !IsOfAnotherLog;

    /// <summary>Entries after the applied one are missing, so none of the others can be applied.</summary>
    private bool HasGap => _entries.SnapshotIndex > applied.Index;

    /// <summary>
    /// The terms of a log never fall. So entries with an earlier term than the applied one belong to an older log, which a snapshot has replaced.
    /// </summary>
    private bool IsOfAnotherLog =>
        applied.Index <= _entries.SnapshotIndex && _entries.FirstIndex <= _entries.LastIndex && _entries.TermAt(_entries.FirstIndex) < applied.Term;

    /// <summary>Whether the entry before the first one was in a recycled segment, so that its term is unknown.</summary>
    private bool IsStartUnknown => _entries.SnapshotIndex > LogIndex.Zero && _entries.SnapshotTerm == Term.Zero;

    public void OnRecycled(LogIndex through) => Restart(through.Next);

    public void OnHardState(in HardStateRecord state) => _hardState = state;

    /// <summary>The WAL is about to drop the entries up to <paramref name="through"/> that are applied.</summary>
    public void OnSurplus(LogIndex through) => Forget(LogIndex.Min(through, LogIndex.Min(applied.Index, _entries.LastIndex)));

    public void OnEntry(Term term, LogIndex index, WalAddress address, ReadOnlySpan<byte> payload)
    {
        if (index > _entries.LastIndex.Next) Restart(index);
        else OnTruncate(index);
        _entries.Append(term, payload.Length, ConfigurationEntry.Is(payload));
        if (index <= applied.Index || HasGap)
        {
            Log.AppendAddress(index, address);
            return;
        }

        Log.Append(index, payload);
        Log.SetAddress(index, address);
        if (payload.Length >= EntryHeader.Size) LastTicks = Math.Max(LastTicks, EntryHeader.Read(payload).Ticks);
    }

    public void OnTruncate(LogIndex from)
    {
        if (from > _entries.LastIndex) return;
        if (from <= _entries.SnapshotIndex)
        {
            Restart(from);
            return;
        }

        _entries.TruncateFrom(from);
        Log.TruncateFrom(from);
    }

    /// <summary>The log continues after a snapshot.</summary>
    public void OnAppliedSnapshot(LogIndex index, Term term)
    {
        _entries.Reset(index, term);
        Log.Reset(index.Next);
    }

    /// <summary>Earlier records belong to a former replica of the partition on this node.</summary>
    public void OnDropped()
    {
        Restart(new LogIndex(1));
        _hardState = default;
        LastTicks = applied.LogTime;
    }

    /// <summary>The Raft node, in the state of its last durable record.</summary>
    /// <param name="configuration">The configuration as of the applied entry.</param>
    public RaftNode Finish(RaftOptions options, ReplicaId self, RaftConfiguration configuration, Prng random)
    {
        var log = Entries();
        var commit = LogIndex.Min(LogIndex.Max(_hardState.Commit, applied.Index), log.LastIndex);
        var hardState = new HardState(_hardState.Term, new ReplicaId(_hardState.Vote), commit);
        return new RaftNode(options, self, configuration, hardState, log, applied.Index, log.LastIndex, random);
    }

    /// <summary>Returns the recovered log, which begins at or before the applied entry. Called once.</summary>
    public RaftLog Entries()
    {
        if (IsStartUnknown && _entries.SnapshotIndex == applied.Index && !IsOfAnotherLog) _entries.SnapshotTerm = applied.Term;
        MustRestartLog = !_entries.Holds(applied.Index, applied.Term);
        if (MustRestartLog)
        {
            _entries.Reset(applied.Index, applied.Term);
            Log.Reset(applied.Index.Next);
        }
        else if (IsStartUnknown) Forget(_entries.FirstIndex); // The log can start after this entry, because its term is known.
        return _entries;
    }

    /// <summary>Extends a running replica's log backwards, if this one has the entry before its first.</summary>
    public void PrependTo(RaftLog entries, PayloadLog payloads)
    {
        if (IsStartUnknown && _entries.FirstIndex <= _entries.LastIndex) Forget(_entries.FirstIndex);
        if (!_entries.Holds(entries.SnapshotIndex, entries.SnapshotTerm)) return;
        entries.Prepend(_entries);
        payloads.Prepend(Log);
    }

    /// <summary>
    /// This node's own fast writes may have been acknowledged. So local reads show them again, and they are at risk until they are committed.
    /// </summary>
    public void RestoreFastWrites(Replica replica)
    {
        var (log, context) = (replica.Raft.Log, replica.Context);
        for (var index = applied.Index.Next; index <= log.LastIndex; index = index.Next)
        {
            if (!Log.TryGet(index, out var payload)) continue;
            if (!WriteEntry.IsFast(payload, out var header) || header.Origin != context.Self) continue;
            WriteEntry.ShowInOverlay(replica.Store, log.TermAt(index), index, payload);
            if (index > replica.Raft.Commit) replica.Writes.AddAtRisk(index, payload.Length, context.NowNs);
        }
    }

    private void Forget(LogIndex through)
    {
        _entries.CompactThrough(through);
        Log.CompactThrough(through);
    }

    private void Restart(LogIndex first)
    {
        _entries.Reset(first.Previous, Term.Zero);
        Log.Reset(first);
    }
}
