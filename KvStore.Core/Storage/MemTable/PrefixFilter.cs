using KvStore.Core.Primitives;
using KvStore.Core.Storage.Table;

namespace KvStore.Core.Storage.MemTable;

/// <summary>
/// A Bloom filter of the <see cref="KeyPrefixes"/> in a memtable, with all bits of a prefix in one word. A listing skips
/// the memtables that lack its prefix, and need not sort them. Readers extend it, so writes pay nothing. Any thread.
/// </summary>
/// <remarks>It takes at most 8 bytes for each prefix, which are not counted, like those of <see cref="SortedKeys"/>.</remarks>
internal sealed unsafe class PrefixFilter
{
    private const int MaxPrefixesPerWord = 4;

    private readonly Lock _extending = new();
    private ulong[] _words = new ulong[16];
    private int _prefixes;

    /// <summary>The number of the last key that the words cover. It is written after them.</summary>
    private int _covered;

    /// <summary>Returns false only if no key up to <paramref name="last"/> is in a range, whose end is exclusive.</summary>
    public bool MayHaveKeyIn(MemKey* last, ReadOnlySpan<byte> start, ReadOnlySpan<byte> end)
    {
        if (KeyPrefixes.DeepestOf(start, end) is not { } hash) return true;
        if (last != null && Volatile.Read(ref _covered) < last->Number) Extend(last);
        return (~WordOf(Volatile.Read(ref _words), hash) & BitsOf(hash)) == 0;
    }

    private static ref ulong WordOf(ulong[] words, ulong hash) => ref words[(int)(hash >> 32) & (words.Length - 1)];

    /// <summary>A shift takes only the lowest six bits of its count.</summary>
    private static ulong BitsOf(ulong hash) =>
        (1UL << (int)hash) | (1UL << (int)(hash >> 6)) | (1UL << (int)(hash >> 12)) | (1UL << (int)(hash >> 18));

    private void Extend(MemKey* last)
    {
        CachedAttempt.Spend(64L * Math.Max(0, last->Number - _covered));
        lock (_extending)
        {
            if (_covered >= last->Number) return;
            var words = _words;
            for (var after = _covered; !TryAdd(words, last, after); after = 0)
                (words, _prefixes) = (new ulong[4 * words.Length], 0);
            Volatile.Write(ref _words, words);
            Volatile.Write(ref _covered, last->Number);
        }
    }

    /// <summary>Adds the keys with a number above <paramref name="after"/>. Returns false if the words become too full.</summary>
    private bool TryAdd(ulong[] words, MemKey* last, int after)
    {
        for (var key = last; key != null && key->Number > after; key = key->Before)
        {
            var bytes = MemKey.Bytes(key);
            for (var (depth, length) = (0, 0); depth < KeyPrefixes.MaxDepth && KeyPrefixes.TryExtend(bytes, ref length); depth++)
            {
                var hash = StableHash.Of(bytes[..length]);
                ref var word = ref WordOf(words, hash);
                if ((~word & BitsOf(hash)) == 0) continue;
                word |= BitsOf(hash);
                if (++_prefixes > MaxPrefixesPerWord * words.Length) return false;
            }
        }

        return true;
    }
}
