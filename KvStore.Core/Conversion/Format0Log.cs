using KvStore.Core.Primitives;
using KvStore.Core.Storage;
using KvStore.Core.Storage.Wal;
using Version = KvStore.Core.Primitives.Version;

namespace KvStore.Core.Conversion;

/// <summary>Where an entry is in the write-ahead log.</summary>
/// <param name="IsOwnFastWrite">This node proposed it as a fast write, and may have acknowledged it alone.</param>
internal readonly record struct Format0LogEntry(Term Term, WalAddress Address, int PayloadBytes, bool IsOwnFastWrite);

/// <summary>The Raft log of one replica, read from the write-ahead log by the rules of that release's recovery.</summary>
/// <param name="appliedEverywhere">All replicas have the entries up to this one in their tables. Only the last of these is kept.</param>
internal sealed class Format0Log(LogIndex appliedEverywhere)
{
    private readonly List<Format0LogEntry> _entries = [];
    private ulong _first = 1;
    private Term? _termBeforeFirst = Term.Zero;

    /// <summary>Term and index of the last entry. Of two logs, the one with the greater value is more up to date (Raft, section 5.4.1).</summary>
    public Version Last => new(_entries.Count > 0 ? _entries[^1].Term : _termBeforeFirst ?? Term.Zero, new LogIndex(Next - 1));

    private ulong Next => _first + (ulong)_entries.Count;

    public void Append(LogIndex index, in Format0LogEntry entry)
    {
        if (index.Value < _first || index.Value > Next || index <= appliedEverywhere) Restart(index.Value);
        else Truncate(index);
        _entries.Add(entry);
    }

    public void Truncate(LogIndex from)
    {
        if (_entries.Count == 0 || from.Value >= Next) return;
        if (from.Value < _first) Restart(from.Value);
        else _entries.RemoveRange((int)(from.Value - _first), (int)(Next - from.Value));
    }

    /// <summary>Restarts the log after a snapshot.</summary>
    public void RestartAfter(LogIndex index, Term term)
    {
        Restart(index.Value + 1);
        _termBeforeFirst = term;
    }

    /// <summary>Ends the replay. The manifest alone says what the replica has applied, so a log that does not continue that state is dropped.</summary>
    public void Finish(in AppliedState applied)
    {
        if (_entries.Count == 0 || !Continues(applied)) RestartAfter(applied.Index, applied.Term);
    }

    /// <summary>Whether this log has all entries that follow the state.</summary>
    public bool Continues(in AppliedState applied)
    {
        if (applied.Index.Value + 1 != _first) return TermAt(applied.Index.Value) == applied.Term;

        // The entry before the first may have been in a recycled segment. Entries of an earlier term belong to a log that a snapshot has replaced.
        return (_termBeforeFirst ?? applied.Term) == applied.Term && (_entries.Count == 0 || _entries[0].Term >= applied.Term);
    }

    /// <summary>The entries that follow a state which this log <see cref="Continues"/>.</summary>
    public IEnumerable<(LogIndex Index, Format0LogEntry Entry)> After(LogIndex applied)
    {
        for (var index = applied.Value + 1; index < Next; index++) yield return (new LogIndex(index), _entries[(int)(index - _first)]);
    }

    /// <summary>Counts the node's own fast writes after <paramref name="applied"/> that the other log is known not to have.</summary>
    public int FastWritesMissingFrom(Format0Log other, LogIndex applied) => After(applied).Count(own => own.Entry.IsOwnFastWrite
        && (own.Index.Value >= other.Next || (other.TermAt(own.Index.Value) is { } term && term != own.Entry.Term)));

    private Term? TermAt(ulong index) => index >= _first && index < Next ? _entries[(int)(index - _first)].Term : null;

    private void Restart(ulong first)
    {
        _entries.Clear();
        _first = first;
        _termBeforeFirst = first == 1 ? Term.Zero : null;
    }
}
