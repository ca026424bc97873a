using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Etcd;

/// <summary>
/// Remembers how many keys recent large ranges had. Each page of a listing must report the number of all remaining keys, and
/// to scan them again would make a listing quadratic. Any thread.
/// </summary>
internal sealed class RangeCounts
{
    private const int MaxEntries = 64;

    /// <summary>A smaller range is counted as fast as it is looked up.</summary>
    private const int MinCount = 256;

    private readonly List<Entry> _entries = [];

    /// <summary>Derives a count from an earlier range with the same end, which it replaces. Returns null if there is none.</summary>
    public long? Take(Keyspace keyspace, KeyRange keys, long revision)
    {
        Entry? known;
        lock (_entries)
        {
            known = _entries.Where(entry => entry.Helps(keys, revision)).MaxBy(entry => entry.Keys.Start, KeyComparer.Instance);
        }

        if (known is null) return null;
        var (count, sign) = (known.Count, Math.Sign(revision - known.Revision));
        var isKept = keyspace.TryVisitChanges(known.Keys, Math.Min(revision, known.Revision), Math.Max(revision, known.Revision), change =>
        {
            count += sign * ((change.Record.IsDeletion ? 0 : 1) - (change.Previous is null ? 0 : 1));
            return true;
        });
        if (!isKept) return null;
        keyspace.Visit(known.Keys with { End = keys.Start }, revision, () => false, (in _) => count-- >= 0);
        lock (_entries) _entries.Remove(known);

        // The call may begin again on another thread, and must then find the count.
        Add(keys, revision, count);
        return count;
    }

    public void Add(KeyRange keys, long revision, long count)
    {
        if (count < MinCount) return;
        lock (_entries)
        {
            if (_entries.Count == MaxEntries) _entries.RemoveAt(0);
            _entries.Add(new Entry(keys, revision, count));
        }
    }

    private sealed record Entry(KeyRange Keys, long Revision, long Count)
    {
        public bool Helps(KeyRange keys, long revision) =>
            Keys.End.Span.SequenceEqual(keys.End.Span) && Keys.Contains(keys.Start.Span) && Math.Abs(revision - Revision) < Count;
    }
}
