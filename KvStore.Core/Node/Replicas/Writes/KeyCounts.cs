using System.Runtime.InteropServices;

namespace KvStore.Core.Node.Replicas.Writes;

/// <summary>Counts in how many <see cref="KeySet"/>s each single key is. A null set has no single keys.</summary>
internal sealed class KeyCounts
{
    /// <summary>A larger table is freed when it becomes empty.</summary>
    public const int KeptCapacity = 2_048;

    private readonly Dictionary<ulong, int> _counts = [];

    public bool Has(ReadOnlySpan<byte> key) => _counts.ContainsKey(KeySet.HashOf(key));

    public bool HasAny(KeySet? keys)
    {
        foreach (var hash in (keys ?? KeySet.Empty).Hashes)
            if (_counts.ContainsKey(hash)) return true;
        return false;
    }

    /// <param name="times">1 adds the set, and -1 removes it.</param>
    public void Add(KeySet? keys, int times)
    {
        foreach (var hash in (keys ?? KeySet.Empty).Hashes)
        {
            ref var count = ref CollectionsMarshal.GetValueRefOrAddDefault(_counts, hash, out _);
            count += times;
            if (count == 0) _counts.Remove(hash);
        }

        if (_counts is { Count: 0, Capacity: > KeptCapacity }) _counts.TrimExcess();
    }
}
