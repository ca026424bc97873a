using KvStore.Core.Storage.Compaction;

namespace KvStore.Core.Storage;

/// <summary>Statistics of the engine, for metrics. Totals count since the engine was opened.</summary>
/// <param name="MemTableBytes">Memory of memtables, active and frozen.</param>
/// <param name="ArenaBytes">Memory of all arenas: memtables, overlays, and what readers still pin.</param>
/// <param name="FreeArenaBytes">Memory kept for the next arenas.</param>
/// <param name="CacheBytes">Memory of cached blocks.</param>
/// <param name="Levels">Tables and bytes of each level, from 0.</param>
/// <param name="FlushedBytes">Written to level 0.</param>
/// <param name="CompactedBytes">Written by compactions.</param>
/// <param name="CorruptTables">The tables with corruption that were not rewritten yet.</param>
/// <param name="FreeSpaceBytes">The free disk space at the last check.</param>
internal sealed record StorageStatistics(
    long MemTableBytes, long ArenaBytes, long FreeArenaBytes, long CacheBytes, long CacheHits, long CacheMisses,
    IReadOnlyList<LevelStatistics> Levels, long Flushes, long FlushedBytes, long Compactions, long CompactedBytes, long Corruptions, int CorruptTables,
    long FreeSpaceBytes, WritePressure Pressure)
{
    /// <summary>Tables and memtables. The log is counted apart.</summary>
    public long DataBytes => MemTableBytes + Levels.Sum(level => level.Bytes);

    /// <summary>Bytes written to tables for each flushed byte. 0 before the first flush. The log does not count.</summary>
    public double WriteAmplification => FlushedBytes == 0 ? 0 : (double)(FlushedBytes + CompactedBytes) / FlushedBytes;

    /// <summary>How many sorted runs a read may have to search: the tables of level 0, and the levels that are not empty.</summary>
    public int ReadAmplification => Levels[0].Tables + Levels.Skip(1).Count(level => level.Tables > 0);

    /// <summary>The bytes of all tables, divided by an estimate of the live ones. 1 if there is no data.</summary>
    public double SpaceAmplification => Space is null ? LevelRatio : 1 / Math.Max(1 - Space.DeadShare, 1.0 / SpaceSampler.Samples);

    internal SpaceEstimate? Space { get; init; }

    /// <summary>Until the tables have been sampled, the deepest level with data counts as live.</summary>
    private double LevelRatio =>
        Levels.LastOrDefault(level => level.Tables > 0) is { Bytes: > 0 } deepest ? (double)Levels.Sum(level => level.Bytes) / deepest.Bytes : 1;
}

/// <summary>One level of the tree.</summary>
internal readonly record struct LevelStatistics(int Tables, long Bytes);
