namespace KvStore.Core.Storage.Table;

/// <summary>
/// The key range of each partition and space in a table. Two tables whose ranges overlap may still share no key, and
/// their runs can prove that. Only tables that were written since the start have them.
/// </summary>
internal sealed class KeyRuns
{
    /// <summary>Bounds are cut to this length. That keeps their order, and can only make runs meet.</summary>
    private const int MaxBoundBytes = 96;

    private readonly List<(byte[] First, byte[] Last)> _runs = [];
    private readonly HashSet<int> _spaces = [];
    private readonly byte[] _last = new byte[MaxBoundBytes];
    private int _lastBytes;
    private byte[]? _first;

    /// <summary>Adds a storage key. Keys ascend.</summary>
    public void Add(ReadOnlySpan<byte> key)
    {
        key = key[..Math.Min(key.Length, MaxBoundBytes)];
        if (_first is null || !key.StartsWith(_first.AsSpan(0, StorageKey.PrefixBytes)))
        {
            Complete();
            _first = key.ToArray();
            _spaces.Add(SpaceOf(key));
        }

        key.CopyTo(_last);
        _lastBytes = key.Length;
    }

    /// <summary>Whether the table has any record in the partition and the space of a storage key.</summary>
    public bool HasSpaceOf(ReadOnlySpan<byte> key) => _spaces.Contains(SpaceOf(key));

    /// <summary>Ends the last run.</summary>
    public void Complete()
    {
        if (_first is not null) _runs.Add((_first, _last[.._lastBytes]));
        _first = null;
    }

    /// <summary>Returns false only if the two tables share no key.</summary>
    public static bool MayShareKeys(TableInfo one, TableInfo other)
    {
        if (!one.Overlaps(other.Smallest, other.Largest)) return false;
        if (one.Runs?._runs is not { } left || other.Runs?._runs is not { } right) return true;
        for (var (i, k) = (0, 0); i < left.Count && k < right.Count;)
        {
            if (left[i].Last.AsSpan().SequenceCompareTo(right[k].First) < 0) i++;
            else if (right[k].Last.AsSpan().SequenceCompareTo(left[i].First) < 0) k++;
            else return true;
        }

        return false;
    }

    private static int SpaceOf(ReadOnlySpan<byte> key) => (StorageKey.PartitionOf(key).Value << 8) | key[StorageKey.PrefixBytes - 1];
}
