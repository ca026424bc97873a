using KvStore.Core.Io;
using KvStore.Core.Primitives;
using KvStore.Core.Storage.Iteration;
using KvStore.Core.Storage.Table;

namespace KvStore.Core.Storage;

/// <summary>
/// The tables of the tree at one moment: immutable, with counted references. Level 0 has the flushed tables, newest first, and their key ranges
/// overlap. In each deeper level the ranges ascend and do not overlap. A deeper level never has newer records of a key than the levels above.
/// </summary>
internal sealed class TableVersion
{
    /// <summary>
    /// More levels than the data of any disk needs, because corrupt tables are moved down into levels that would otherwise be empty.
    /// </summary>
    public const int LevelCount = 12;

    private readonly TableFile[][] _levels;
    private int _references = 1;
    private volatile PartitionTotals? _totals;

    /// <param name="levels">Sorted as described.</param>
    public TableVersion(TableFile[][] levels)
    {
        Invariant.Check(levels.Length == LevelCount);
        _levels = levels;
        foreach (var level in levels)
            foreach (var table in level) table.AddReference();
    }

    public static TableVersion Empty => new([.. Enumerable.Repeat<TableFile[]>([], LevelCount)]);

    public IEnumerable<TableFile> Tables => _levels.SelectMany(level => level);

    public TableFile[] Level(int level) => _levels[level];

    public long LevelBytes(int level) => _levels[level].Sum(table => table.Info.Bytes);

    /// <summary>The tables are added up only when one has changed. Any thread.</summary>
    public PartitionTotals Totals(StorageEngine engine) =>
        _totals is { IsOutdated: false } known ? known : _totals = new PartitionTotals(Tables, engine.CountBetween);

    /// <summary>The same without the tables that hold nothing of one generation between two keys (both inclusive). While the caller owns a reference.</summary>
    public TableVersion Within(byte[] smallest, byte[] largest) => new([.. Enumerable.Range(0, LevelCount).Select(level => Holding(level, smallest, largest))]);

    /// <summary>The same with only some tables. While the caller owns a reference.</summary>
    public TableVersion Where(Predicate<TableFile> isKept) => new([.. _levels.Select(level => Array.FindAll(level, isKept))]);

    /// <summary>Only while the caller owns a reference or holds the engine's lock.</summary>
    public void AddReference() => Interlocked.Increment(ref _references);

    public void Release()
    {
        var left = Interlocked.Decrement(ref _references);
        Invariant.Check(left >= 0);
        if (left > 0) return;
        foreach (var table in Tables) table.Release();
    }

    /// <summary>Finds the newest record of a key. Its value is in <paramref name="held"/>, which the caller releases.</summary>
    /// <param name="access">Through the cache, or from it alone.</param>
    /// <param name="maxValueBytes">A larger value is not read.</param>
    /// <param name="valueBytes">The size of the value, also of one that is not read.</param>
    /// <exception cref="CorruptionException">A table that might hold the key is corrupt. The key never counts as absent because of that.</exception>
    public Lookup Find(
        ReadOnlySpan<byte> storageKey, BlockAccess access, int maxValueBytes, out LogIndex index, out RecordInfo info, out ReadOnlySpan<byte> value,
        out int valueBytes, out BlockRef held)
    {
        var hash = StableHash.Of(storageKey);
        Lookup lookup;
        foreach (var table in _levels[0])
        {
            if (!table.Covers(storageKey)) continue;
            lookup = FindIn(table, storageKey, hash, access, maxValueBytes, out index, out info, out value, out valueBytes, out held);
            if (lookup != Lookup.Absent) return lookup;
        }

        for (var level = 1; level < LevelCount; level++)
        {
            var tables = _levels[level];
            if (tables.Length == 0) continue;
            var at = LevelCursor.FirstEndingAtOrAfter(tables, storageKey);
            if (at >= tables.Length || !tables[at].Covers(storageKey)) continue;
            lookup = FindIn(tables[at], storageKey, hash, access, maxValueBytes, out index, out info, out value, out valueBytes, out held);
            if (lookup != Lookup.Absent) return lookup;
        }

        index = default;
        info = default;
        value = default;
        valueBytes = 0;
        held = default;
        return Lookup.Absent;
    }

    /// <summary>Adds cursors over all tables that may hold keys of one generation between the two (both inclusive), newest first.</summary>
    /// <param name="prefixes">The <see cref="KeyPrefixes"/> that all those keys have.</param>
    /// <exception cref="CorruptionException">A table or its filter is corrupt. Only with prefixes.</exception>
    public void AddCursors(
        List<RecordCursor> cursors, ReadOnlySpan<byte> smallest, ReadOnlySpan<byte> largest, BlockAccess access, ReadOnlySpan<ulong> prefixes = default)
    {
        var generation = StorageKey.GenerationOf(smallest);
        for (var level = 0; level < LevelCount; level++)
        {
            var tables = _levels[level];
            List<TableFile>? found = null;
            for (var at = level == 0 ? 0 : LevelCursor.FirstEndingAtOrAfter(tables, smallest); at < tables.Length; at++)
            {
                var table = tables[at];
                var overlaps = table.Info.Overlaps(smallest, largest);
                if (!overlaps && level > 0) break;

                // A scan may end before it gets to the later tables of a level, so these are not opened.
                if (!overlaps || !table.MayHold(generation) || (found is null && !prefixes.IsEmpty && !table.Reader.MayHave(prefixes))) continue;
                if (level == 0) cursors.Add(new LevelCursor([table], access));
                else (found ??= []).Add(table);
            }

            if (found is not null) cursors.Add(new LevelCursor(found, access));
        }
    }

    /// <summary>The tables of a level that overlap a range, both ends inclusive, in the level's order.</summary>
    public TableFile[] Overlapping(int level, ReadOnlySpan<byte> smallest, ReadOnlySpan<byte> largest)
    {
        var found = new List<TableFile>();
        foreach (var table in _levels[level])
            if (table.Info.Overlaps(smallest, largest)) found.Add(table);
        return [.. found];
    }

    private TableFile[] Holding(int level, byte[] smallest, byte[] largest)
    {
        var generation = StorageKey.GenerationOf(smallest);
        return Array.FindAll(_levels[level], table => table.MayHold(generation) && table.Info.Overlaps(smallest, largest));
    }

    /// <summary>Opening a table reads the disk.</summary>
    private static Lookup FindIn(
        TableFile table, ReadOnlySpan<byte> storageKey, ulong hash, BlockAccess access, int maxValueBytes, out LogIndex index, out RecordInfo info,
        out ReadOnlySpan<byte> value, out int valueBytes, out BlockRef held)
    {
        var reader = access == BlockAccess.InMemory ? table.ReaderIfOpen : table.Reader;
        if (reader is not null) return reader.Find(storageKey, hash, access, maxValueBytes, out index, out info, out value, out valueBytes, out held);
        index = default;
        info = default;
        value = default;
        valueBytes = 0;
        held = default;
        return Lookup.NeedsDisk;
    }
}
