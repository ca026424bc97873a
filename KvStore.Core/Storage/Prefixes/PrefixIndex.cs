using System.Collections.Concurrent;
using KvStore.Core.Io;
using KvStore.Core.Primitives;

namespace KvStore.Core.Storage.Prefixes;

/// <summary>
/// Says with one probe which partitions of a node may have keys with a prefix. It is a bit-sliced Bloom filter: each partition has a
/// <see cref="PrefixColumn"/>, and a prefix chooses the same two words for all of them (docs/decisions/041-prefix-index.md).
/// </summary>
/// <remarks>
/// The index is only in memory, and excludes nothing of a partition until a build has read its keys. So a start, a move, a Raft
/// snapshot and a full column all lead to "maybe". A build begins when scans have spent as much time on the partition's own filters as
/// the build takes. Until then, the index needs no memory, and puts do not maintain it.
/// </remarks>
/// <param name="bytes">Its size.</param>
/// <param name="wake">Makes a background thread call <see cref="Step"/>.</param>
internal sealed class PrefixIndex(long bytes, Action wake) : IDisposable
{
    /// <summary>A build reads so much in the time that a scan needs to ask the filters of one partition.</summary>
    private const int BytesPerMiss = 2048;

    private const int Columns = 64;

    private readonly Lock _building = new();
    private readonly ConcurrentQueue<PartitionStore> _wanted = new();

    /// <summary>Partitions whose ids are equal modulo 64 share a column.</summary>
    private readonly PrefixColumn?[] _columns = new PrefixColumn?[Columns];
    private ulong[]? _words;
    private Build? _build;

    private sealed record Build(PartitionStore Store, PrefixColumn Column, PinnedRecords Records);

    /// <summary>Simulations check each exclusion. They get the state that was asked, and the prefix's hash.</summary>
    public Action<PartitionId, View, LogIndex, ulong>? OnExclusion { get; set; }

    /// <summary>Asks for a build of a partition, if it is worthwhile. Any thread.</summary>
    public void Consider(PartitionStore store)
    {
        if (store.Prefixes.Misses * BytesPerMiss < store.EstimateBytes()) return;
        _wanted.Enqueue(store);
        wake();
    }

    /// <summary>Reads about so many bytes of the next partition. False if there is nothing to do, or if another thread is at it.</summary>
    public bool Step(long stepBytes)
    {
        if (!_building.TryEnter()) return false;
        try
        {
            _build ??= Begin();
            if (_build is null) return false;
            if (!Advance(_build, stepBytes)) EndBuild();
        }
        catch (Exception e) when (e is CorruptionException or DiskException)
        {
            // The partition does without the index. Reads and scrubs report corruption.
            EndBuild();
        }
        finally
        {
            _building.Exit();
        }

        return true;
    }

    /// <summary>No step may run any more.</summary>
    public void Dispose() => EndBuild();

    /// <summary>False at the end.</summary>
    private static bool Advance(Build build, long stepBytes)
    {
        var (store, column, records) = build;
        for (long read = 0; !records.IsAtEnd; records.Next())
        {
            if (read >= stepBytes) return !column.IsFull;
            read += records.Key.Length + records.ValueBytes + RecordHeader.MaxBytes;
            if (!records.Info.IsTombstone) column.Add(records.Key);
        }

        if (!column.IsFull) store.Prefixes.EndBuild(records.Generation, records.State.Index);
        return false;
    }

    private Build? Begin()
    {
        while (_wanted.TryDequeue(out var store))
        {
            if (store.Prefixes.Covers(store.Generation)) continue;
            _words ??= new ulong[Math.Clamp(bytes / sizeof(ulong), 1 << 10, 1 << 24)];
            var number = store.Id.Value % Columns;
            if (_columns[number] is not { IsFull: false } column) _columns[number] = column = new PrefixColumn(_words, number);
            store.Prefixes.BeginBuild(column);
            return new Build(store, column, store.PinRecords());
        }

        return null;
    }

    private void EndBuild()
    {
        _build?.Records.Dispose();
        _build = null;
    }
}
