using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Node.StateMachine.History;

/// <summary>Answers a <see cref="HistoryRequest"/> from a pinned state.</summary>
internal static class HistoryPage
{
    /// <summary>A page ends after it has this size.</summary>
    private const int PageBytes = 1 << 20;

    /// <summary>A page also ends after so many bytes were read, whether they were wanted or not.</summary>
    private const int MaxReadBytes = 4 << 20;

    public static HistoryReply Read(HistoryView history, HistoryRequest request, Term term)
    {
        var reply = new HistoryReply(history.Revision, history.Compacted, term.Value) { Next = history.Revision + 1 };
        if (request.Revision == 0) return reply;
        var revision = request.Revision;
        if (request.IsLogIndex)
        {
            // If the row before is gone, the index may lie before that one, too.
            var index = (ulong)revision;
            var later = history.FirstRow(row => row.Index.Value >= index);
            var isExact = later <= history.Revision && history.RowOf(later)!.Index.Value == index;
            if (!isExact && history.RowOf(later - 1) is null) return reply with { Oldest = later };
            revision = request.IsAt && !isExact ? later - 1 : later;
        }

        return request.IsAt ? RecordAt(history, request.Keys.Start.ToArray(), revision, reply) : ChangesFrom(history, request, revision, reply);
    }

    private static HistoryReply ChangesFrom(HistoryView history, HistoryRequest request, long next, HistoryReply reply)
    {
        var changes = new List<HistoryChange>();
        for (var (kept, read) = (0, 0); next <= history.Revision && kept < PageBytes && read < MaxReadBytes; next++)
        {
            if (history.RowOf(next)?.Changes is not { } row)
                return read > 0 ? reply with { Next = next, Changes = changes } : reply with { Next = next, Oldest = OldestAfter(history, next) };
            read++;
            foreach (var change in row)
            {
                read += change.Size;
                if (!request.Keys.Contains(change.Key)) continue;
                changes.Add(change);
                kept += change.Size;
            }
        }

        return reply with { Next = next, Changes = changes };
    }

    private static HistoryReply RecordAt(HistoryView history, byte[] key, long revision, HistoryReply reply)
    {
        reply = reply with { Next = Math.Min(revision, long.MaxValue - 1) + 1 };
        if (revision < reply.Compacted) return reply with { Oldest = reply.Compacted };
        var record = history.Find(key, withValue: true);
        for (var later = reply.Next; later <= history.Revision && !(record?.ModRevision <= revision); later++)
        {
            if (history.RowOf(later)?.Changes is not { } row) return reply with { Oldest = OldestAfter(history, later) - 1 };
            if (row.Find(change => change.Key.AsSpan().SequenceEqual(key)) is not { } first) continue;
            if (first.Previous is { Value: null }) return reply with { Oldest = later };
            record = first.Previous;
            break;
        }

        return record is null ? reply : reply with { Changes = [new HistoryChange(key, record, Previous: null)] };
    }

    private static long OldestAfter(HistoryView history, long missing) => Math.Max(missing + 1, history.OldestRow());
}
