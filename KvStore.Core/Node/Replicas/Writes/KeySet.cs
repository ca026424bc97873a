using KvStore.Core.Primitives;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Replicas.Writes;

/// <summary>The keys and ranges that a <see cref="Latch"/> reads, or those that it writes.</summary>
/// <remarks>Single keys are compared by their hashes. A collision only makes a write wait for another.</remarks>
internal sealed class KeySet
{
    /// <summary>Sorted and disjoint.</summary>
    private readonly KeyRange[] _all;

    /// <summary>Those that are more than a single key.</summary>
    private readonly KeyRange[] _ranges;

    private readonly ulong[] _hashes;

    /// <param name="ranges">In any order. They may be empty, and may overlap.</param>
    public KeySet(IEnumerable<KeyRange> ranges)
    {
        _all = Joined([.. ranges]);
        _ranges = Array.FindAll(_all, static range => !range.IsKey);
        _hashes = new ulong[_all.Length - _ranges.Length];
        var count = 0;
        foreach (var range in _all)
            if (range.IsKey) _hashes[count++] = HashOf(range.Start.Span);
        Array.Sort(_hashes);
    }

    public static KeySet Empty { get; } = new([]);

    /// <summary>Those of its single keys, sorted.</summary>
    public ReadOnlySpan<ulong> Hashes => _hashes;

    public bool HasRanges => _ranges.Length > 0;

    public static ulong HashOf(ReadOnlySpan<byte> key) => StableHash.Of(key);

    /// <summary>Returns the smallest range that contains all of these.</summary>
    public static KeyRange Around(IReadOnlyList<KeyRange> ranges) => new(
        ranges.Select(range => range.Start).Min(KeyComparer.Instance),
        ranges.Select(range => range.End).Max(KeyComparer.Instance));

    /// <param name="mayShareKey">False if the key is known to be none of its single keys.</param>
    public bool Contains(ReadOnlySpan<byte> key, bool mayShareKey)
    {
        var ranges = mayShareKey ? _all : _ranges;
        var at = FirstEndingAfter(ranges, key);
        return at < ranges.Length && ranges[at].Start.Span.SequenceCompareTo(key) <= 0;
    }

    /// <param name="mayShareKey">False if the single keys of both are known to differ.</param>
    public bool Overlaps(KeySet other, bool mayShareKey) =>
        (mayShareKey && SharesKey(other)) || HasRangeOver(other) || other.HasRangeOver(this);

    private static KeyRange[] Joined(KeyRange[] ranges)
    {
        Array.Sort(ranges, static (a, b) => KeyComparer.Instance.Compare(a.Start, b.Start));
        var count = 0;
        foreach (var range in ranges)
        {
            if (range.IsEmpty) continue;
            if (count == 0 || !ranges[count - 1].Overlaps(range)) ranges[count++] = range;
            else if (KeyComparer.Instance.Compare(ranges[count - 1].End, range.End) < 0)
                ranges[count - 1] = ranges[count - 1] with { End = range.End };
        }

        Array.Resize(ref ranges, count);
        return ranges;
    }

    private static int FirstEndingAfter(KeyRange[] ranges, ReadOnlySpan<byte> key)
    {
        var (low, high) = (0, ranges.Length);
        while (low < high)
        {
            var middle = (low + high) / 2;
            if (ranges[middle].End.Span.SequenceCompareTo(key) > 0) high = middle;
            else low = middle + 1;
        }

        return low;
    }

    private bool SharesKey(KeySet other)
    {
        for (var (i, j) = (0, 0); i < _hashes.Length && j < other._hashes.Length;)
        {
            if (_hashes[i] == other._hashes[j]) return true;
            if (_hashes[i] < other._hashes[j]) i++;
            else j++;
        }

        return false;
    }

    private bool HasRangeOver(KeySet other)
    {
        if (!HasRanges) return false;
        var all = other._all;
        for (var (i, j) = (0, FirstEndingAfter(all, _ranges[0].Start.Span)); i < _ranges.Length && j < all.Length;)
        {
            if (KeyComparer.Instance.Compare(_ranges[i].End, all[j].Start) <= 0) i++;
            else if (KeyComparer.Instance.Compare(all[j].End, _ranges[i].Start) <= 0) j++;
            else return true;
        }

        return false;
    }
}
