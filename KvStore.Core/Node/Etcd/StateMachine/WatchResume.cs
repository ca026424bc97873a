using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Etcd.StateMachine;

/// <summary>Proves that a watch has missed nothing, although the rows from its start on are gone.</summary>
/// <remarks>
/// A put in the dropped rows would show in the keys as they were before the oldest row, unless a deletion followed it. A deletion
/// would show in the <see cref="DeletedRanges"/>, and for a single key also in its create revision. Clients resume at a revision
/// that may have written their keys, so the puts of the start revision are derived from the records.
/// </remarks>
internal static class WatchResume
{
    /// <summary>Returns the page from the start up to the watch's first change in the kept rows. Null if there is no proof.</summary>
    /// <param name="oldest">The first row behind the gap.</param>
    public static HistoryReply? Try(EtcdHistoryView history, KeyRange keys, long start, long oldest, HistoryReply reply)
    {
        var isNeverDeleted = history.Deleted?.Excludes(keys, start, oldest) == true;
        if (!isNeverDeleted && !keys.IsKey) return null;

        var (puts, bytes, next) = (new List<HistoryChange>(), 0L, history.Revision + 1);
        for (var stored = history.ForLongWork()!.Scan(keys.Start.Span, keys.End.Span); stored.MoveNext();)
        {
            var (info, mod) = (stored.Info, EtcdHistoryRow.RevisionsOf(stored.Info.Revisions).Mod);
            if (info.IsPerishable || mod >= oldest || (mod < start && isNeverDeleted)) continue;
            if (!Take(stored.Key.ToArray(), EtcdHistoryRow.RecordOf(info.Revision, 0, info.Revisions, info.Lease, stored.Value.ToArray())!)) return null;
            if (keys.IsKey) return isNeverDeleted ? reply with { Changes = puts } : null;
        }

        var rows = new RowCursor(history, oldest);
        while (!(keys.IsKey && next <= history.Revision) && rows.MoveNext())
        {
            foreach (var change in rows.ChangesIn(keys))
            {
                next = Math.Min(next, rows.Revision);
                if (change.Previous?.ModRevision < oldest && !Take(change.Key, change.Previous)) return null;
            }
        }

        if (!isNeverDeleted || (rows.IsAtGap && !(keys.IsKey && next <= history.Revision))) return null;
        puts.Sort((one, other) => KeyComparer.Instance.Compare(one.Key, other.Key));
        return reply with { Next = next, Changes = puts };

        // Takes a record as it was before the oldest row, and returns whether the proof can still succeed.
        bool Take(byte[] key, HistoryRecord record)
        {
            isNeverDeleted |= record.CreateRevision <= start;
            if (record.ModRevision < start || record.ModRevision == EtcdHistoryRow.FirstRevision) return true;
            puts.Add(new HistoryChange(key, record, Previous: null));
            bytes += puts[^1].Size;
            return record.ModRevision == start && record.Value is not null && bytes <= EtcdHistoryRow.MaxPartBytes;
        }
    }
}
