using KvStore.Core.Node.Etcd;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Tests.Simulation.Etcd;

/// <summary>
/// Each page has exactly the changes of the final history from its request to its end. A watcher asks where its last page has ended, so it misses and repeats
/// nothing, and all watchers see the same.
/// </summary>
/// <param name="isShort">Whether rows leave by age, too.</param>
internal sealed class HistoryPageCheck(ObservedEtcdCalls history, SerialOrder order, bool isShort)
{
    public string? Problem(SeenPage page)
    {
        var (request, reply) = (page.Request, page.Reply);
        if (reply.Current > order.Last) return $"the history ends at {order.Last}, before {page}";
        var isCurrent = !page.MayBeUnconfirmed && !request.IsFromFollower;
        if (isCurrent && reply.Compacted < page.Before.Compacted) return $"the compaction has gone back in {page}";
        if (reply.Compacted > page.Before.Compacted && reply.Compacted > history.MostCompactedBy(page.CompletedNs)) return $"no call has compacted {page}";
        var from = !request.IsLogIndex ? request.Revision
            : Math.Min(reply.Current, order.RevisionAfter((ulong)request.Revision - (request.IsAt ? 0UL : 1))) + (request.IsAt ? 0 : 1);
        if (IsCompacted(request, reply, from)) return null;
        if (reply.Oldest != (request.IsAt && from < reply.Compacted ? reply.Compacted : 0)) return $"the oldest revision is wrong in {page}";
        var isEndRight = request.IsAt ? reply.Next == from + 1
            : from > reply.Current ? reply.Next == from : reply.Next > from && reply.Next <= reply.Current + 1;
        if (!isEndRight) return $"the next revision is wrong in {page}";
        var due = reply.Oldest != 0 ? [] : request.IsAt ? RecordAt(request.Keys, Math.Min(from, reply.Current)) : Changes(request.Keys, from, reply.Next);
        var shown = reply.Changes.Select(RowChange.Of).ToList();
        if (isShort && shown is [{ Previous: null } first, ..] && first.Record.ModRevision == from && !shown.SequenceEqual(due) && reply.Next > from)
            due = [.. Rebuilt(due.TakeWhile(change => change.Record.ModRevision == from)), .. due.SkipWhile(change => change.Record.ModRevision == from)];
        var same = shown.Zip(due).TakeWhile(pair => pair.First == pair.Second).Count();
        return same == Math.Max(shown.Count, due.Count) ? null
            : $"{page} has {RowChange.Show(shown.Skip(same).Take(1))} where the history has {RowChange.Show(due.Skip(same).Take(1))}";
    }

    /// <summary>The changes of a dropped row, as the records give them: the last one of each key, without its previous record.</summary>
    private static IEnumerable<RowChange> Rebuilt(IEnumerable<RowChange> row) => row
        .GroupBy(change => change.Record.Key.ToStringUtf8()).OrderBy(key => key.Key, StringComparer.Ordinal).Select(key => key.Last() with { Previous = null });

    /// <summary>Only compacted rows may be gone. A log index between two rows needs the earlier one, too.</summary>
    private bool IsCompacted(HistoryRequest request, HistoryReply reply, long from)
    {
        var needed = request.IsLogIndex ? order.RevisionAfter((ulong)request.Revision) : from;
        return needed < reply.Oldest && reply.Oldest <= (isShort ? reply.Current : reply.Compacted) && reply.Changes.Count == 0
            && (request.IsLogIndex || (!request.IsAt && reply.Next == from));
    }

    private List<RowChange> RecordAt(KeyRange key, long revision) =>
        order.StateAt(revision).TryGetValue(KeyValues.KeyOf(key.Start.Span).ToStringUtf8(), out var record) ? [new RowChange(record, null, false)] : [];

    private List<RowChange> Changes(KeyRange keys, long from, long next) =>
    [
        .. Enumerable.Range((int)from, (int)(next - from)).SelectMany(revision => order.RowAt(revision).Changes)
            .Where(change => keys.Contains([.. EtcdKeys.Prefix, .. change.Record.Key.Span])),
    ];
}
