using System.Buffers;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Requests.Data;

/// <summary>The records of a page. Shares and pages have the same encoding, so a merge copies bytes.</summary>
/// <param name="Bytes">The size of their keys and values.</param>
/// <param name="Cursor">Empty if the scan has ended.</param>
internal readonly record struct MergedRecords(int Count, long Bytes, ReadOnlyMemory<byte> Cursor)
{
    public static Comparer<ReadOnlyMemory<byte>> KeyOrder { get; } =
        Comparer<ReadOnlyMemory<byte>>.Create((a, b) => a.Span.SequenceCompareTo(b.Span));

    /// <summary>Writes the records. It applies the scan's filter, because some nodes may not know listings.</summary>
    /// <param name="end">Where a share was cut short. Nothing is known beyond it, so the page ends there.</param>
    public static MergedRecords Write(
        IBufferWriter<byte> page, ScanRequest scan, IEnumerable<EncodedShare> shares, ReadOnlyMemory<byte>? end)
    {
        var heads = new PriorityQueue<EncodedShare, ReadOnlyMemory<byte>>(
            shares.Where(share => !share.IsAtEnd).Select(share => (share, share.Key)), KeyOrder);
        var (filter, count, bytes) = (scan.Listing is { ListsAll: false } ? scan.Listing : null, 0, 0L);
        var writer = new WireWriter(page);
        var common = ReadOnlySpan<byte>.Empty;

        // The record at which a share has stopped may not have been read, so the cursor prefers one that was.
        ReadOnlySpan<byte> lastSeen = end.GetValueOrDefault().Span, lastListed = default;
        var isFull = false;
        while (heads.TryPeek(out var share, out var head) && (end is not { } cut || KeyOrder.Compare(head, cut) <= 0))
        {
            var (valueBytes, record) = (share.ValueBytes, share.Take());
            if (share.IsAtEnd) heads.Dequeue();
            else heads.DequeueEnqueue(share, share.Key);
            var key = lastSeen = head.Span;
            if (filter is not null)
            {
                if ((!common.IsEmpty && key.StartsWith(common)) || !filter.Admits(key, scan.Prefix.Length)) continue;
                common = filter.CommonPrefixOf(key, scan.Prefix.Length);
            }

            var size = key.Length + (common.IsEmpty ? valueBytes : 0);
            isFull = count > 0 && (count >= scan.LimitRecords || bytes + size > scan.LimitBytes);
            if (isFull) break;
            if (common.IsEmpty) writer.Bytes(record.Span);
            else AppendWithoutValue(ref writer, ScanReply.RecordIn(record[sizeof(uint)..]));
            lastListed = key;
            (count, bytes) = (count + 1, bytes + size);
        }

        writer.Complete();
        var cursor = isFull || end is not null ? ScanCursor.After(scan, isFull ? lastListed : lastSeen) : null;
        return new MergedRecords(count, bytes, cursor);
    }

    private static void AppendWithoutValue(ref WireWriter writer, in ScanRecord record) =>
        ScanReply.AppendRecord(ref writer, record.Key.Span, default, record.Revision, record.ExpiresAtMs, record.Lease);
}
