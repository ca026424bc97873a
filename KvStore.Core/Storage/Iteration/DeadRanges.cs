using KvStore.Core.Storage.MemTable;

namespace KvStore.Core.Storage.Iteration;

/// <summary>
/// A cache of the key ranges of one partition that hold no live record. Tombstones must stay until the GC horizon has passed them, which takes minutes, or days
/// while a node is away. Without this cache, each scan of a queue would read all of them again.
/// </summary>
/// <remarks>
/// Scans add ranges (<see cref="SkippingCursor"/>). A put invalidates the range that its key is in, before the entry is published. So a scan that has pinned
/// the entry sees the range as invalid. Ranges are short, so that one put costs the next scan little.
/// <para>
/// A put may also come after a scan has pinned its state, and before the scan adds the range. So a range is added under the writer's lock, and is not used
/// yet. Later puts see it. Earlier ones are in the memtable, which is then searched. Only a range without such a put is confirmed.
/// </para>
/// </remarks>
/// <param name="writer">The lock that is held while an entry is applied.</param>
/// <param name="activeMemTable">The memtable that entries go to. Called under that lock.</param>
/// <param name="maxBytes">The memory that the ranges may take.</param>
internal sealed class DeadRanges(Lock writer, Func<PartitionMemTable> activeMemTable, Func<long> maxBytes)
{
    /// <summary>Sorted and disjoint. The array is never changed, only replaced.</summary>
    private volatile DeadRange[] _ranges = [];

    /// <summary>The range that contains a user key, valid or not. Any thread.</summary>
    public DeadRange? Find(ReadOnlySpan<byte> key)
    {
        var ranges = _ranges;
        var (low, high) = (0, ranges.Length);
        while (low < high)
        {
            var middle = (low + high) / 2;
            if (ranges[middle].End.AsSpan().SequenceCompareTo(key) <= 0) low = middle + 1;
            else high = middle;
        }

        return low < ranges.Length && ranges[low].Start.AsSpan().SequenceCompareTo(key) <= 0 ? ranges[low] : null;
    }

    /// <summary>A snapshot has replaced the records. Under the writer's lock.</summary>
    public void Clear() => _ranges = [];

    /// <summary>
    /// Adds what one scan has found, in place of the ranges that it overlaps. After a lost race it adds nothing, and the next scan tries again.
    /// </summary>
    /// <param name="found">Sorted and disjoint.</param>
    /// <param name="pinned">The active memtable of the scan's view. The caller still holds it.</param>
    public void Add(List<DeadRange> found, PartitionMemTable pinned)
    {
        var before = _ranges;
        var after = Merge(before, found);
        var limit = maxBytes();

        // Ranges stay when compaction drops their records. Starting over removes these, too.
        if (after.Sum(range => range.Bytes) > limit) after = [.. found];
        if (after.Sum(range => range.Bytes) > limit) return;
        bool hasNewEntries;
        lock (writer)
        {
            if (_ranges != before || activeMemTable() != pinned) return;
            _ranges = after;
            hasNewEntries = pinned.Published.Index > found[0].Since;
        }

        foreach (var range in found)
        {
            if (hasNewEntries && pinned.HasWriteAfter(range.Since, range.Start, range.End)) range.Invalidate();
            else range.Confirm();
        }
    }

    private static DeadRange[] Merge(DeadRange[] known, List<DeadRange> found)
    {
        var merged = new List<DeadRange>(known.Length + found.Count);
        var next = 0;
        foreach (var range in known)
        {
            while (next < found.Count && IsBefore(found[next], range)) merged.Add(found[next++]);
            if (!range.IsInvalidated && (next == found.Count || IsBefore(range, found[next]))) merged.Add(range);
        }

        return [.. merged, .. found[next..]];
    }

    private static bool IsBefore(DeadRange first, DeadRange second) => first.End.AsSpan().SequenceCompareTo(second.Start) <= 0;
}
