using KvStore.Core.Primitives;

namespace KvStore.Core.Storage.Table;

/// <summary>
/// Collects the prefixes of a table's user keys that end with a separator, for its filter. A listing then skips the tables
/// that have none of its keys. The depth of a prefix is the number of its separators.
/// </summary>
internal sealed class KeyPrefixes
{
    public const int MaxDepth = 6;

    /// <summary>Filters share the block cache. So beyond this many prefixes for each key, a table leaves out the deepest ones.</summary>
    private const int MaxPerKey = 2;

    /// <summary>The first keys of a table bring all their directories along.</summary>
    private const int Allowance = 1024;

    /// <summary>The hashes of each depth, from 1.</summary>
    private readonly List<List<ulong>> _hashes = [.. Enumerable.Range(0, MaxDepth).Select(_ => new List<ulong>())];
    private byte[] _previous = new byte[64];
    private int _previousLength;
    private long _room = Allowance;

    /// <summary>The filter has every prefix up to this depth.</summary>
    public int Depth => _hashes.Count;

    public IEnumerable<ulong> Hashes => _hashes.SelectMany(hashes => hashes);

    /// <summary>Hashes the prefixes that all keys of a range share, and returns their number.</summary>
    /// <param name="first">A storage key, inclusive.</param>
    /// <param name="end">A storage key, exclusive.</param>
    /// <param name="hashes">Has room for <see cref="MaxDepth"/>.</param>
    public static int SharedBy(ReadOnlySpan<byte> first, ReadOnlySpan<byte> end, Span<ulong> hashes)
    {
        var shared = SharedBytes(first, end);
        var depth = 0;
        if (shared <= StorageKey.PrefixBytes || first[StorageKey.PrefixBytes - 1] != StorageKey.UserSpace) return 0;
        for (var length = StorageKey.PrefixBytes; depth < MaxDepth && TryExtend(first[..shared], ref length);)
            hashes[depth++] = StableHash.Of(first[..length]);
        return depth;
    }

    /// <summary>Hashes the deepest prefix that all user keys from <paramref name="start"/> to before <paramref name="end"/> share, if any.</summary>
    public static ulong? DeepestOf(ReadOnlySpan<byte> start, ReadOnlySpan<byte> end)
    {
        var shared = start[..SharedBytes(start, end)];
        var length = 0;
        for (var depth = 0; depth < MaxDepth && TryExtend(shared, ref length);) depth++;
        return length == 0 ? null : StableHash.Of(shared[..length]);
    }

    /// <summary>Returns how many bytes all keys from <paramref name="first"/> to before <paramref name="end"/> share.</summary>
    private static int SharedBytes(ReadOnlySpan<byte> first, ReadOnlySpan<byte> end)
    {
        var shared = first.CommonPrefixLength(end);
        var endsWithNextByte = shared == end.Length - 1 && shared < first.Length && first[shared] + 1 == end[shared];
        return endsWithNextByte ? shared + 1 : shared;
    }

    /// <summary>Adds a storage key. Keys ascend, so a prefix is new unless the previous key has it.</summary>
    public void Add(ReadOnlySpan<byte> key)
    {
        if (key[StorageKey.PrefixBytes - 1] != StorageKey.UserSpace) return;
        var known = key.CommonPrefixLength(_previous.AsSpan(0, _previousLength));
        var length = StorageKey.PrefixBytes;
        _room += MaxPerKey;
        for (var depth = 0; depth < Depth && TryExtend(key, ref length); depth++)
        {
            if (length <= known) continue;
            _hashes[depth].Add(StableHash.Of(key[..length]));
            _room--;
        }

        for (; _room < 0; _hashes.RemoveAt(Depth - 1)) _room += _hashes[^1].Count;
        if (length <= known) return;
        if (_previous.Length < length) _previous = new byte[2 * length];
        key[..length].CopyTo(_previous);
        _previousLength = length;
    }

    /// <summary>Extends a prefix of a key through the next separator, if there is one.</summary>
    public static bool TryExtend(ReadOnlySpan<byte> key, ref int length)
    {
        var at = key[length..].IndexOfAny((byte)'/', (byte)':');
        length += at + 1;
        return at >= 0;
    }
}
