using KvStore.Core.Node.Etcd.Messages;
using KvStore.Core.Node.Etcd.StateMachine;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Etcd;

/// <summary>The keys as one call sees them: a pinned state with the call's own writes on top, or that state with later revisions undone.</summary>
/// <param name="check">
/// Gets the number of records that were read so far, and throws to end the call. A call may name thousands of ranges, and
/// each may hold millions of keys.
/// </param>
internal sealed class Keyspace(EtcdHistoryView history, Action<long> check)
{
    /// <summary>A response must fit into a frame.</summary>
    public const int MaxResponseBytes = 15 << 20;

    /// <summary>The memory for the records that a read at a past revision restores.</summary>
    private const int MaxUndoneBytes = 64 << 20;

    private const int StepsPerCheck = 256;

    /// <summary>Null stands for a deletion.</summary>
    private readonly SortedList<ReadOnlyMemory<byte>, HistoryRecord?> _written = new(KeyComparer.Instance);

    /// <summary>The call has deleted the stored records of these ranges.</summary>
    private readonly List<KeyRange> _deleted = [];
    private long _steps;

    /// <summary>Takes a record, and returns whether the next one is wanted.</summary>
    public delegate bool Visitor(in RecordView record);

    public EtcdHistoryView History => history;

    public bool HasWrites => _written.Count + _deleted.Count > 0;

    /// <param name="record">Null deletes the key.</param>
    public void Write(ReadOnlyMemory<byte> key, HistoryRecord? record) => _written[key] = record;

    /// <summary>Deletes a range in which the call has put no key so far.</summary>
    public void Delete(KeyRange keys) => _deleted.Add(keys);

    public HistoryRecord? Find(ReadOnlyMemory<byte> key, bool withValue) =>
        _written.TryGetValue(key, out var own) ? own : IsDeleted(key.Span) ? null : history.Find(key.Span, withValue);

    /// <summary>Visits the records of a range in the order of their keys.</summary>
    /// <param name="revision">0 for the current state.</param>
    /// <param name="wantsValue">Asked before each record.</param>
    /// <exception cref="EtcdException">The history does not reach back to the revision, or the call is late.</exception>
    public void Visit(KeyRange keys, long revision, Func<bool> wantsValue, Visitor visit)
    {
        if (keys.IsEmpty) return;
        if (keys.IsKey && revision <= 0)
        {
            if (Find(keys.Start, wantsValue()) is { } record) visit(new RecordView(keys.Start.Span, record));
            return;
        }

        if (history.ForLongWork() is not { } view) return;
        using var above = (revision <= 0 ? _written.Where(own => keys.Contains(own.Key.Span)) : Undo(keys, revision)).GetEnumerator();
        var stored = view.Scan(keys.Start.Span, keys.End.Span);
        for (var (hasStored, hasAbove) = (stored.MoveNext(), above.MoveNext()); hasStored || hasAbove;)
        {
            Step();
            var order = !hasAbove ? 1 : !hasStored ? -1 : above.Current.Key.Span.SequenceCompareTo(stored.Key);
            if (order <= 0)
            {
                if (above.Current.Value is { } own && !visit(new RecordView(above.Current.Key.Span, own))) return;
                hasAbove = above.MoveNext();
            }
            else if (stored.Info is { IsPerishable: false } info && (revision > 0 || !IsDeleted(stored.Key)))
            {
                var value = wantsValue() ? stored.Value : default;
                if (!visit(new RecordView(stored.Key, EtcdHistoryRow.RevisionsOf(info.Revisions), info.Lease, value, stored.ValueBytes))) return;
            }

            if (order >= 0) hasStored = stored.MoveNext();
        }
    }

    /// <summary>Visits the changes of a range behind one revision, up to another. Returns false if the history does not reach back so far.</summary>
    /// <param name="visit">Returns whether the next change is wanted.</param>
    public bool TryVisitChanges(KeyRange keys, long after, long through, Func<HistoryChange, bool> visit)
    {
        var rows = new RowCursor(history, after + 1);
        while (after < through && rows.MoveNext() && rows.Revision <= through)
        {
            Step();
            foreach (var change in rows.ChangesIn(keys))
                if (!visit(change)) return true;
        }

        return rows.Revision > through;
    }

    /// <exception cref="EtcdException">The revision cannot be read.</exception>
    public void Require(RangeRequest range)
    {
        if (range.Revision > history.Revision) throw EtcdException.FutureRevision;
        if (range.Revision > 0 && range.Revision < history.Compacted) throw EtcdException.Compacted;
    }

    /// <summary>Returns what the keys that have changed since a revision were at that revision.</summary>
    private SortedDictionary<ReadOnlyMemory<byte>, HistoryRecord?> Undo(KeyRange keys, long revision)
    {
        var undone = new SortedDictionary<ReadOnlyMemory<byte>, HistoryRecord?>(KeyComparer.Instance);
        if (keys.IsKey && history.Find(keys.Start.Span, withValue: false)?.ModRevision <= revision) return undone;
        var bytes = 0L;
        var isKept = TryVisitChanges(keys, revision, history.Revision, change =>
        {
            if (undone.TryAdd(change.Key, change.Previous)) bytes += change.Size - (change.Record.Value?.Length ?? 0);
            if (undone[change.Key] is { Value: null } || bytes > MaxUndoneBytes) throw EtcdException.Compacted;
            return !keys.IsKey;
        });
        return isKept ? undone : throw EtcdException.Compacted;
    }

    private bool IsDeleted(ReadOnlySpan<byte> key)
    {
        foreach (var keys in _deleted)
            if (keys.Contains(key)) return true;
        return false;
    }

    private void Step()
    {
        if (++_steps % StepsPerCheck == 0) check(_steps);
    }
}
