using KvStore.Core.Primitives;
using KvStore.Core.Storage.MemTable;

namespace KvStore.Core.Storage.Iteration;

/// <summary>
/// A cache of the key ranges of one partition that hold no live record. Tombstones must stay until the GC horizon has passed them, which takes minutes, or days
/// while a node is away. Without this cache, each scan of a queue would read all of them again.
/// </summary>
/// <remarks>
/// Scans add ranges (<see cref="SkippingCursor"/>). A put invalidates the range that its key is in, before the entry is published. So a scan that has pinned
/// the entry sees the range as invalid. Scans find short ranges, so that one put costs the next scan little. Neighbours are
/// joined later, so that millions of tombstones take no more memory than a few. A put splits such a long range.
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

    /// <summary>What splits may still add. It changes under the writer's lock.</summary>
    private long _roomBytes;

    /// <summary>The range that contains a user key, valid or not. Any thread.</summary>
    public DeadRange? Find(ReadOnlySpan<byte> key)
    {
        var ranges = _ranges;
        return PlaceOf(ranges, key) is >= 0 and var at ? ranges[at] : null;
    }

    /// <summary>Whether one range proves that a scan finds no live record. An empty end means none. Any thread.</summary>
    public bool Cover(ReadOnlySpan<byte> start, ReadOnlySpan<byte> end, LogIndex index, long nowMs) =>
        !end.IsEmpty && Find(start) is { } range && range.End.AsSpan().SequenceCompareTo(end) >= 0 && range.HoldsAt(index, nowMs);

    /// <summary>A key gets a live record. Under the writer's lock.</summary>
    public void OnPut(ReadOnlySpan<byte> key)
    {
        var ranges = _ranges;
        if (PlaceOf(ranges, key) is not (>= 0 and var at)) return;
        var range = ranges[at];
        if (range is { IsLong: true, IsValid: true } && _roomBytes > 0)
        {
            DeadRange[] halves = [range with { End = key.ToArray() }, range with { Start = [.. key, 0] }];
            halves = Array.FindAll(halves, half => half.Start.AsSpan().SequenceCompareTo(half.End) < 0);
            _roomBytes -= halves.Sum(half => half.Bytes) - range.Bytes;
            _ranges = [.. ranges.AsSpan(0, at), .. halves, .. ranges.AsSpan(at + 1)];
        }

        range.Invalidate();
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
        var joined = new List<DeadRange>();
        var limit = maxBytes();
        var after = Fit(Join(Merge(before, found), joined), limit);
        var room = limit - after.Sum(range => range.Bytes);
        bool hasNewEntries;
        lock (writer)
        {
            if (_ranges != before || activeMemTable() != pinned || joined.Exists(part => part.IsInvalidated)) return;
            (_ranges, _roomBytes) = (after, room);
            hasNewEntries = pinned.Published.Index > found[0].Since;
        }

        foreach (var range in found)
        {
            if (hasNewEntries && pinned.HasWriteAfter(range.Since, range.Start, range.End)) range.Invalidate();
            else range.Confirm();
        }
    }

    private static int PlaceOf(DeadRange[] ranges, ReadOnlySpan<byte> key)
    {
        var (low, high) = (0, ranges.Length);
        while (low < high)
        {
            var middle = (low + high) / 2;
            if (ranges[middle].End.AsSpan().SequenceCompareTo(key) <= 0) low = middle + 1;
            else high = middle;
        }

        return low < ranges.Length && ranges[low].Start.AsSpan().SequenceCompareTo(key) <= 0 ? low : -1;
    }

    /// <summary>
    /// Joins the ranges of earlier scans. The newest must wait for the next scan: the result holds only from the later index on,
    /// and scans that run now could not use it.
    /// </summary>
    /// <param name="parts">Receives the ranges that were joined. A put may still invalidate them.</param>
    private static DeadRange[] Join(List<DeadRange> known, List<DeadRange> parts)
    {
        var ranges = new List<DeadRange>(known.Count);
        foreach (var range in known)
        {
            if (ranges is [.., { IsValid: true } last] && range.IsValid && last.Records + range.Records > DeadRange.ShortRecords
                && last.End.AsSpan().SequenceEqual(range.Start))
            {
                parts.AddRange(last, range);
                ranges[^1] = last.JoinedWith(range);
            }
            else ranges.Add(range);
        }

        return [.. ranges];
    }

    /// <summary>Beyond the limit, it keeps the longest ranges, and leaves room for splits and for the next scans.</summary>
    private static DeadRange[] Fit(DeadRange[] ranges, long limit)
    {
        if (ranges.Sum(range => range.Bytes) <= limit * 3 / 4) return ranges;
        var left = limit / 2;
        return [.. ranges.Index().OrderByDescending(range => range.Item.Records).TakeWhile(range => (left -= range.Item.Bytes) >= 0)
            .OrderBy(range => range.Index).Select(range => range.Item)];
    }

    /// <summary>A long range stays. A scan finds parts of one only if its state is too old to use it.</summary>
    private static List<DeadRange> Merge(DeadRange[] known, List<DeadRange> found)
    {
        var merged = new List<DeadRange>(known.Length + found.Count);
        var next = 0;
        foreach (var range in known)
        {
            while (next < found.Count && IsBefore(found[next], range)) merged.Add(found[next++]);
            while (range is { IsLong: true, IsValid: true } && next < found.Count && !IsBefore(range, found[next])) next++;
            if (!range.IsInvalidated && (next == found.Count || IsBefore(range, found[next]))) merged.Add(range);
        }

        return [.. merged, .. found[next..]];
    }

    private static bool IsBefore(DeadRange first, DeadRange second) => first.End.AsSpan().SequenceCompareTo(second.Start) <= 0;
}
