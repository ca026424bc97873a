using KvStore.Core.Storage;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.KeyHistories.StateMachine;

/// <summary>Goes through the heads of a partition in the order of their system keys. It may block on the disk.</summary>
internal static class HeadScan
{
    /// <summary>A step ends after so many records, also if they are all tombstones.</summary>
    private const int MaxRecords = 100_000;

    /// <summary>Visits the heads of the keys with a prefix, and returns the cursor of the next step. It is empty at the end.</summary>
    /// <param name="visit">Returns false to end the step after this head.</param>
    public static byte[] Step(in ReadView system, ReadOnlySpan<byte> prefix, ReadOnlySpan<byte> cursor, Func<KeyHistoryHead, bool> visit)
    {
        var range = KeyRange.OfPrefix(KeyHistoryHead.StartOf(prefix));
        var start = cursor.SequenceCompareTo(range.Start.Span) > 0 ? cursor : range.Start.Span;
        var left = MaxRecords;
        for (var records = system.Scan(start, range.End.Span, includeOverlay: false); records.MoveNext();)
        {
            if (left-- == 0) return records.Key.ToArray();
            if (records.Info.IsTombstone) continue;
            var head = KeyHistoryHead.Decode(records.Key, records.Value);
            if (head.Key.AsSpan().StartsWith(prefix) && !visit(head)) left = 0;
        }

        return [];
    }
}
