using KvStore.Core.Primitives;
using KvStore.Core.Storage.Table;

namespace KvStore.Core.Storage.Prefixes;

/// <summary>
/// A Bloom filter of <see cref="KeyPrefixes"/> that consists of one bit in each word of the <see cref="PrefixIndex"/>. Any thread.
/// </summary>
internal sealed class PrefixColumn
{
    private readonly ulong[] _words;
    private readonly ulong _bit;

    /// <summary>How many more bits may be set. With a quarter of them, one probe in sixteen is a false positive.</summary>
    private int _room;

    /// <summary>Clears the bits. The column that had them before must be full, so that no reader trusts it.</summary>
    public PrefixColumn(ulong[] words, int number)
    {
        (_words, _bit, _room) = (words, 1UL << number, words.Length / 4);
        foreach (ref var word in words.AsSpan())
            if ((word & _bit) != 0) Interlocked.And(ref word, ~_bit);
    }

    /// <summary>A full column takes no more keys, and excludes nothing. It stays full.</summary>
    public bool IsFull => Volatile.Read(ref _room) <= 0;

    public void Add(ReadOnlySpan<byte> key)
    {
        if (IsFull) return;
        for (var (depth, length) = (0, 0); depth < KeyPrefixes.MaxDepth && KeyPrefixes.TryExtend(key, ref length); depth++)
        {
            var hash = StableHash.Of(key[..length]);
            Set(ref WordOf((uint)hash));
            Set(ref WordOf((uint)(hash >> 32)));
        }
    }

    /// <summary>Whether no key with a prefix was added. The bits are read first, because those of a full column may be cleared.</summary>
    public bool Excludes(ulong prefixHash) =>
        (Volatile.Read(ref WordOf((uint)prefixHash)) & Volatile.Read(ref WordOf((uint)(prefixHash >> 32))) & _bit) == 0 && !IsFull;

    private ref ulong WordOf(uint hash) => ref _words[(int)(((ulong)hash * (uint)_words.Length) >> 32)];

    private void Set(ref ulong word)
    {
        if ((Volatile.Read(ref word) & _bit) != 0) return;
        Interlocked.Or(ref word, _bit);
        Interlocked.Decrement(ref _room);
    }
}
