using System.Numerics;
using KvStore.Core.Primitives;

namespace KvStore.Core.Storage.Prefixes;

/// <summary>What the <see cref="PrefixIndex"/> knows of one partition. Any thread.</summary>
internal sealed class IndexedPrefixes(PrefixIndex index, PartitionStore store)
{
    private const int FewestMisses = 16;

    private volatile PrefixColumn? _column;
    private volatile Coverage? _coverage;
    private long _misses;

    /// <summary>
    /// The column has the keys of all states of a generation from an entry on. A scan that has pinned an earlier state may still
    /// see a key that the build found deleted.
    /// </summary>
    private sealed record Coverage(PrefixColumn Column, Generation Generation, LogIndex Since);

    /// <summary>How many scans have found nothing without the index's help, since the last complete build.</summary>
    public long Misses => Volatile.Read(ref _misses);

    /// <summary>A key gets a live record. Call this under the partition's gate, before the entry is published.</summary>
    public void OnPut(ReadOnlySpan<byte> key) => _column?.Add(key);

    /// <summary>From now on, puts go to a column. The build pins its state afterwards, so each key is added by a put or by the build.</summary>
    public void BeginBuild(PrefixColumn column) => _column = column;

    public void EndBuild(Generation generation, LogIndex since)
    {
        _coverage = new Coverage(_column!, generation, since);
        Volatile.Write(ref _misses, 0);
    }

    /// <summary>Whether the index has the keys of a generation.</summary>
    public bool Covers(Generation generation) => _coverage is { Column.IsFull: false } known && known.Generation == generation;

    /// <summary>Whether an applied state has no live key with a prefix. The caller must have read that state before.</summary>
    public bool Excludes(ulong prefixHash, View view, LogIndex applied)
    {
        if (_coverage is not { } known || known.Generation != view.Generation || applied < known.Since) return false;
        if (!known.Column.Excludes(prefixHash)) return false;
        index.OnExclusion?.Invoke(store.Id, view, applied, prefixHash);
        return true;
    }

    /// <summary>A scan has found nothing, and the index did not know that.</summary>
    public void OnMiss(Generation generation)
    {
        if (!Covers(generation) && Interlocked.Increment(ref _misses) is >= FewestMisses and var misses && BitOperations.IsPow2(misses))
            index.Consider(store);
    }
}
