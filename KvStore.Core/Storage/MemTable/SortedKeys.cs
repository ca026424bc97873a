using System.Buffers.Binary;
using System.Runtime.InteropServices;

namespace KvStore.Core.Storage.MemTable;

/// <summary>Keys in order, in blocks. The blocks are immutable: when keys are added, the blocks where they belong are copied.</summary>
/// <remarks>The 8 bytes that it takes for each key are not counted. The key itself takes at least eight times as much in the arena, where it is.</remarks>
internal sealed unsafe class SortedKeys
{
    public static readonly SortedKeys None = new(0, [[]]);

    private const int MaxInBlock = 128;
    private const int DigitBytes = 7;

    private readonly int _count;
    private readonly List<nint[]> _blocks;

    private SortedKeys(int count, List<nint[]> blocks)
    {
        _count = count;
        _blocks = blocks;
    }

    /// <summary>The work of <see cref="Through"/>, as the bytes that could be copied in that time.</summary>
    public long CostThrough(MemKey* last) =>
        last == null || last->Number <= _count ? 0 : (512L * (last->Number - _count)) + (_blocks.Count * sizeof(nint));

    /// <summary>The same with all keys through one that came later, or is null.</summary>
    public SortedKeys Through(MemKey* last)
    {
        var added = last == null ? 0 : last->Number - _count;
        if (added == 0) return this;
        var keys = new nint[added];
        for (var key = last; added > 0; key = key->Before) keys[--added] = (nint)key;
        Sort(keys, new ulong[keys.Length], 0);
        return new SortedKeys(last->Number, With(keys));
    }

    /// <summary>The place of the first key at or after <paramref name="key"/>.</summary>
    public (int Block, int Offset) Find(ReadOnlySpan<byte> key)
    {
        var block = BlockOf(key);
        return (block, Find(_blocks[block], key));
    }

    /// <summary>The key at a place, or null if there are no more. Behind the last key of a block, the place moves to the next block.</summary>
    public MemKey* At(ref (int Block, int Offset) place)
    {
        if (place.Offset == _blocks[place.Block].Length)
        {
            if (place.Block == _blocks.Count - 1) return null;
            place = (place.Block + 1, 0);
        }

        var block = _blocks[place.Block];
        if (place.Offset + MemKey.Ahead < block.Length) MemKey.Prefetch((void*)block[place.Offset + MemKey.Ahead]);
        return (MemKey*)block[place.Offset];
    }

    private List<nint[]> With(ReadOnlySpan<nint> keys)
    {
        var known = CollectionsMarshal.AsSpan(_blocks);
        var blocks = new List<nint[]>(known.Length + 1);
        var done = 0;
        while (keys.Length > 0)
        {
            var block = BlockOf(BytesOf(keys[0]));
            blocks.AddRange(known[done..block]);
            done = block + 1;
            var count = done == known.Length ? keys.Length : Find(keys, BytesOf(known[done][0]));
            var merged = Merge(known[block], keys[..count]);
            var rest = merged.AsSpan();
            for (; rest.Length > MaxInBlock; rest = rest[(MaxInBlock / 2)..]) blocks.Add(rest[..(MaxInBlock / 2)].ToArray());
            blocks.Add(rest.Length == merged.Length ? merged : rest.ToArray());
            keys = keys[count..];
        }

        blocks.AddRange(known[done..]);
        return blocks;
    }

    /// <summary>The last block that begins at or before a key; the first one if there is none.</summary>
    private int BlockOf(ReadOnlySpan<byte> key)
    {
        var (low, high) = (1, _blocks.Count);
        while (low < high)
        {
            var middle = (low + high) / 2;
            if (BytesOf(_blocks[middle][0]).SequenceCompareTo(key) <= 0) low = middle + 1;
            else high = middle;
        }

        return low - 1;
    }

    private static int Find(ReadOnlySpan<nint> keys, ReadOnlySpan<byte> key)
    {
        var (low, high) = (0, keys.Length);
        while (low < high)
        {
            var middle = (low + high) / 2;
            if (BytesOf(keys[middle]).SequenceCompareTo(key) < 0) low = middle + 1;
            else high = middle;
        }

        return low;
    }

    private static nint[] Merge(ReadOnlySpan<nint> block, ReadOnlySpan<nint> keys)
    {
        var merged = new nint[block.Length + keys.Length];
        var rest = merged.AsSpan();
        foreach (var key in keys)
        {
            var before = Find(block, BytesOf(key));
            block[..before].CopyTo(rest);
            rest[before] = key;
            block = block[before..];
            rest = rest[(before + 1)..];
        }

        block.CopyTo(rest);
        return merged;
    }

    /// <summary>
    /// Sorts keys that are alike up to a byte. It compares numbers made of the next seven bytes in which they differ: to compare the keys themselves would mean
    /// to wait for memory each time.
    /// </summary>
    private static void Sort(Span<nint> keys, Span<ulong> digits, int from)
    {
        var alike = BytesOf(keys[0])[from..];
        foreach (var key in keys) alike = alike[..alike.CommonPrefixLength(BytesOf(key)[from..])];
        from += alike.Length;
        for (var i = 0; i < keys.Length; i++) digits[i] = DigitOf(BytesOf(keys[i])[from..]);
        digits.Sort(keys);
        for (int start = 0, end; start < keys.Length; start = end)
        {
            for (end = start + 1; end < keys.Length && digits[end] == digits[start];) end++;
            if (end > start + 1) Sort(keys[start..end], digits[start..end], from + DigitBytes);
        }
    }

    /// <summary>The first seven bytes, and behind them how many there are, because a key comes before those that it begins.</summary>
    private static ulong DigitOf(ReadOnlySpan<byte> bytes)
    {
        if (bytes.Length > DigitBytes) return BinaryPrimitives.ReadUInt64BigEndian(bytes) | byte.MaxValue;
        var digit = (ulong)bytes.Length;
        for (var i = 0; i < bytes.Length; i++) digit |= (ulong)bytes[i] << (56 - (8 * i));
        return digit;
    }

    private static ReadOnlySpan<byte> BytesOf(nint key) => MemKey.Bytes((MemKey*)key);
}
