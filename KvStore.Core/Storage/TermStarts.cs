using KvStore.Core.Primitives;

namespace KvStore.Core.Storage;

/// <summary>The first entries of the last terms that a replica has applied since it was opened.</summary>
/// <remarks>
/// If all nodes start on old copies, the log continues in a new term, and uses indexes again. It may use terms again, too.
/// But its entries are later than all those that were lost, and along one log, index and time rise together.
/// </remarks>
internal sealed class TermStarts
{
    private const int MaxEntries = 32;

    private readonly Queue<AppliedState> _entries = new();
    private AppliedState _last;
    private bool _awaitsClock;

    /// <summary>A leader that does not know the time yet counts on from the old one. So the next time is kept, too.</summary>
    public void OnApplied(in AppliedState entry)
    {
        if (entry.Term == _last.Term && !(_awaitsClock && entry.TimeMs != _last.TimeMs)) return;
        (_awaitsClock, _last) = (entry.Term != _last.Term, entry);
        _entries.Enqueue(entry);
        if (_entries.Count > MaxEntries) _entries.Dequeue();
    }

    /// <summary>Whether this log certainly has no entry with this index and time.</summary>
    public bool Contradict(LogIndex index, ulong logTime) =>
        _entries.Any(entry => entry.Index == index ? entry.LogTime != logTime : entry.Index < index && entry.LogTime > logTime);
}
