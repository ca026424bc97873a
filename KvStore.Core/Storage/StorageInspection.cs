using KvStore.Core.Io;
using KvStore.Core.Primitives;
using KvStore.Core.Storage.Manifest;
using KvStore.Core.Storage.Table;

namespace KvStore.Core.Storage;

/// <summary>Examines a storage directory that no engine has open. Changes nothing.</summary>
internal static class StorageInspection
{
    private const long CacheBytes = 4 << 20;

    /// <summary>Describes the directory. Tables that cannot be described go to <paramref name="onProblem"/>.</summary>
    /// <exception cref="CorruptionException">CURRENT or the manifest is corrupt or missing.</exception>
    public static StorageReport Inspect(IFileSystem fs, string directory, Action<StorageProblem> onProblem)
    {
        ArgumentNullException.ThrowIfNull(fs);
        ArgumentNullException.ThrowIfNull(onProblem);
        var state = ManifestLog.Read(fs, directory, CurrentFile.Read(fs, directory));
        using var cache = new BlockCache(CacheBytes, poison: false);
        var tables = state.Tables.Values.OrderBy(entry => entry.Level).ThenBy(entry => entry.Table.FileNumber)
            .Select(entry => Describe(fs, directory, cache, entry.Level, entry.Table, onProblem));
        var partitions = state.Partitions.Values
            .Select(record => new PartitionReport(record.Id, record.Generation, record.Applied, record.GcHorizon, record.Configuration!.Length));
        return new StorageReport([.. partitions], [.. tables]);
    }

    /// <summary>How far each partition is applied. Reads nothing but the manifest.</summary>
    /// <exception cref="CorruptionException">CURRENT or the manifest is corrupt or missing.</exception>
    public static IReadOnlyDictionary<PartitionId, AppliedState> AppliedStates(IFileSystem fs, string directory) =>
        ManifestLog.Read(fs, directory, CurrentFile.Read(fs, directory)).Partitions.ToDictionary(entry => entry.Key, entry => entry.Value.Applied);

    /// <summary>
    /// Reads every block of every table, and compares keys, filter, index, properties and manifest. Problems go to <paramref name="onProblem"/> as
    /// they are found. Returns their number.
    /// </summary>
    public static int Verify(IFileSystem fs, string directory, Action<StorageProblem> onProblem)
    {
        ArgumentNullException.ThrowIfNull(fs);
        ArgumentNullException.ThrowIfNull(onProblem);
        var problems = 0;
        void Report(string path, long offset, string what)
        {
            problems++;
            onProblem(new StorageProblem(path, offset, what));
        }

        try
        {
            var state = ManifestLog.Read(fs, directory, CurrentFile.Read(fs, directory));
            using var cache = new BlockCache(CacheBytes, poison: false);
            foreach (var (_, table) in state.Tables.Values) new TableCheck(fs, directory, table, cache, Report).Run();
        }
        catch (CorruptionException e)
        {
            Report(e.Path, e.Offset, e.Message);
        }

        return problems;
    }

    private static TableReport Describe(IFileSystem fs, string directory, BlockCache cache, int level, TableInfo table, Action<StorageProblem> onProblem)
    {
        var facts = new TableProperties(table.Records, 0, 0, 0, 0, []);
        try
        {
            using var reader = TableReader.Open(fs, Path.Combine(directory, TableFormat.FileName(table.FileNumber)), table, cache);
            facts = reader.ReadProperties();
        }
        catch (CorruptionException e)
        {
            onProblem(new StorageProblem(e.Path, e.Offset, e.Message));
        }

        return new TableReport(
            table.FileNumber, level, table.Bytes, table.Records, StorageKey.PartitionOf(table.Smallest), StorageKey.PartitionOf(table.Largest),
            facts.Tombstones, facts.KeyBytes, facts.ValueBytes, facts.DataBlocks);
    }
}
