using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Etcd.StateMachine;

/// <summary>Answers a <see cref="HistoryRequest"/> from a pinned state.</summary>
internal static class EtcdHistoryPage
{
    /// <summary>A page ends after it has this size.</summary>
    private const int PageBytes = 1 << 20;

    /// <summary>A page also ends after so many bytes were read, whether they were wanted or not.</summary>
    private const int MaxReadBytes = 4 << 20;

    public static HistoryReply Read(EtcdHistoryView history, HistoryRequest request, Term term)
    {
        var reply = new HistoryReply(history.Revision, history.Compacted, term.Value) { Next = history.Revision + 1 };
        if (request.Revision == 0) return reply;
        var revision = request.Revision;
        if (request.IsLogIndex)
        {
            // If the row before is gone, the index may lie before that one, too.
            var index = (ulong)revision;
            var later = history.FirstRowFrom(index);
            var isExact = later <= history.Revision && history.IndexOf(later) == index;
            if (!isExact && history.IndexOf(later - 1) is null) return reply with { Oldest = later };
            revision = request.IsAt && !isExact ? later - 1 : later;
        }

        return request.IsAt ? RecordAt(history, request.Keys.Start.ToArray(), revision, reply) : ChangesFrom(history, request, revision, reply);
    }

    private static HistoryReply ChangesFrom(EtcdHistoryView history, HistoryRequest request, long next, HistoryReply reply)
    {
        var skipped = history.SkippedFrom(next);
        if (next > skipped?.After) return reply with { Next = skipped.Value.Through + 1 };
        if (next == history.Floor) next++;
        var mayResume = next >= reply.Compacted && next <= history.Revision && request.Part is (null or 0);
        if (mayResume && request.Keys.IsKey && history.Find(request.Keys.Start.Span, withValue: false)?.ModRevision < next) return reply;

        var changes = new List<HistoryChange>();
        var source = (skipped is { } ahead ? history.RowsBefore(ahead) : null) ?? history;
        var rows = new RowCursor(source, next, request.Part ?? 0);
        for (var (kept, read) = (0, 0); rows.MoveNext();)
        {
            if (rows.Part == 0 && read > 0 && (rows.Parts > 1 || kept >= PageBytes || read >= MaxReadBytes))
                return reply with { Next = rows.Revision, Changes = changes };
            read += rows.Bytes;
            foreach (var change in rows.ChangesIn(request.Keys))
            {
                changes.Add(change);
                kept += change.Size;
            }

            if (rows.Parts == 1) continue;
            var isLast = rows.Part == rows.Parts - 1;
            if (request.Part is null && kept > EtcdHistoryRow.MaxPartBytes) return reply with { Next = next, Oldest = next + 1 };
            if (isLast || request.Part is not null) return reply with { Next = isLast ? next + 1 : next, Changes = changes };
        }

        if (!rows.IsAtGap || rows.Revision > next) return reply with { Next = rows.Revision, Changes = changes };
        var oldest = OldestAfter(history, next);
        return (mayResume ? WatchResume.Try(history, request.Keys, next, oldest, reply) : null) ?? reply with { Next = next, Oldest = oldest };
    }

    private static HistoryReply RecordAt(EtcdHistoryView history, byte[] key, long revision, HistoryReply reply)
    {
        reply = reply with { Next = Math.Min(revision, long.MaxValue - 1) + 1 };
        if (revision < reply.Compacted) return reply with { Oldest = reply.Compacted };
        var record = history.Find(key, withValue: true);
        if (!(record?.ModRevision <= revision))
        {
            var (keys, first) = (KeyRange.OfKey(key), (HistoryChange?)null);
            var rows = new RowCursor(history, reply.Next);
            while (first is null && rows.MoveNext()) first = rows.ChangesIn(keys).FirstOrDefault();
            if (first is null && rows.IsAtGap) return reply with { Oldest = OldestAfter(history, rows.Revision) - 1 };
            if (first?.Previous is { Value: null }) return reply with { Oldest = rows.Revision };
            if (first is not null) record = first.Previous;
        }

        return record is null ? reply : reply with { Changes = [new HistoryChange(key, record, Previous: null)] };
    }

    private static long OldestAfter(EtcdHistoryView history, long missing) => Math.Max(missing + 1, history.OldestRow());
}
