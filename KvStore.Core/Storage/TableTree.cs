using System.Collections.Concurrent;
using KvStore.Core.Io;
using KvStore.Core.Primitives;
using KvStore.Core.Storage.Compaction;
using KvStore.Core.Storage.Manifest;
using KvStore.Core.Storage.Table;

namespace KvStore.Core.Storage;

/// <summary>
/// The tables of all partitions, and the manifest that names them. Every change goes through <see cref="Commit"/>, one at a time. After a failed
/// write of the manifest nothing more can change.
/// </summary>
internal sealed class TableTree : IDisposable
{
    private const long SmallestManifestToReplace = 4L << 20;

    private readonly IFileSystem _fs;
    private readonly BlockCache _cache;
    private readonly Action _onUnwanted;
    private readonly ConcurrentQueue<TableFile> _unwanted = new();
    private readonly ManifestState _state;
    private HashSet<PartitionId> _newlyDead = [];
    private ManifestLog _log;
    private volatile TableVersion _current;
    private long _nextFileNumber;
    private uint _nextGeneration;
    private Exception? _failure;

    private TableTree(IFileSystem fs, string directory, BlockCache cache, Action onUnwanted, ManifestState state, ManifestLog log)
    {
        _fs = fs;
        Directory = directory;
        _cache = cache;
        _onUnwanted = onUnwanted;
        _state = state;
        _log = log;
        _nextFileNumber = (long)state.NextFileNumber;
        _nextGeneration = state.NextGeneration.Value;
        var levels = Enumerable.Range(0, TableVersion.LevelCount).Select(_ => new List<TableFile>()).ToArray();
        foreach (var (level, info) in state.Tables.Values) levels[level].Add(NewFile(info));
        _current = new TableVersion([.. levels.Select((tables, level) => Sort(level, tables))]);
        foreach (var table in Current.Tables)
        {
            _newlyDead.Add(StorageKey.PartitionOf(table.Info.Smallest));
            _newlyDead.Add(StorageKey.PartitionOf(table.Info.Largest));
        }
    }

    public string Directory { get; }

    /// <summary>Guards <see cref="Current"/> and the partitions' records. Held while the manifest is synced, which may take seconds.</summary>
    public Lock Lock { get; } = new();

    /// <summary>Changes under the lock. Without it, only what is known of the tables may be read, because their files may be closed at any time.</summary>
    public TableVersion Current => _current;

    /// <summary>How many tables level 0 has. Any thread.</summary>
    public int Level0Tables => Current.Level(0).Length;

    /// <summary>The plans of running merges. Under the lock.</summary>
    public List<CompactionPlan> Running { get; } = [];

    /// <summary>Null unless all tables are being compacted. Any thread.</summary>
    public FullCompaction? FullCompaction { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    /// <summary>See <see cref="StorageEngine.ReclaimDeadData"/>.</summary>
    public bool ReclaimsDeadData { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    /// <summary>Under the lock.</summary>
    public IReadOnlyDictionary<PartitionId, PartitionRecord> Partitions => _state.Partitions;

    /// <summary>None if this node has had none.</summary>
    public ReplicaId NewestReplicaOf(PartitionId id)
    {
        lock (Lock) return _state.Replicas.GetValueOrDefault(id);
    }

    /// <summary>
    /// Reads the state, begins a new manifest with it, and deletes files that it does not name. Missing tables are named in
    /// <paramref name="missing"/>. Everything else can still be read.
    /// </summary>
    /// <exception cref="CorruptionException">CURRENT or the manifest is corrupt.</exception>
    public static TableTree Open(IFileSystem fs, string directory, BlockCache cache, Action onUnwanted, out IReadOnlyList<TableInfo> missing)
    {
        var files = new DirectoryContent(fs, directory);
        var state = new ManifestState();
        if (files.HasCurrent) state = ManifestLog.Read(fs, directory, CurrentFile.Read(fs, directory));
        else if (files.Tables.Count > 0) throw new CorruptionException(Path.Combine(directory, CurrentFile.Name), 0, "missing, though there are tables");
        state.Apply(new VersionEdit { NextFileNumber = Math.Max(state.NextFileNumber, files.NextNumber) });
        var log = ManifestLog.Create(fs, directory, files.NextManifest, state);
        files.DeleteUnnamed(state, log.Number);
        missing = [.. state.Tables.Values.Select(entry => entry.Table).Where(table => !files.Tables.Contains(table.FileNumber))];
        return new TableTree(fs, directory, cache, onUnwanted, state, log);
    }

    /// <summary>Notes that a generation of the partition died, or may have died before the start, or that records are gone. Under the lock.</summary>
    public void NoteDead(PartitionId id)
    {
        Invariant.Check(Lock.IsHeldByCurrentThread);
        _newlyDead.Add(id);
    }

    /// <summary>The partitions that were noted since the last call. Under the lock.</summary>
    public IReadOnlySet<PartitionId> TakeNewlyDead()
    {
        var taken = _newlyDead;
        if (taken.Count > 0) _newlyDead = [];
        return taken;
    }

    /// <summary>Returns the current version with a reference, which the caller releases.</summary>
    public TableVersion PinCurrent()
    {
        lock (Lock)
        {
            Current.AddReference();
            return Current;
        }
    }

    public PartitionRecord? FindPartition(PartitionId id)
    {
        lock (Lock) return _state.Partitions.GetValueOrDefault(id);
    }

    /// <summary>The partitions whose present records a table may have, in order. Any thread.</summary>
    public IReadOnlyList<PartitionRecord> AliveIn(TableFile table)
    {
        lock (Lock) return [.. Partitions.Values.Where(record => MayHold(table, record))];
    }

    /// <summary>Whether a table may have records of a partition's generation.</summary>
    public static bool MayHold(TableFile table, PartitionRecord record) =>
        table.MayHold(record.Generation) && table.Info.Overlaps(
            StorageKey.Prefix(record.Id, record.Generation, StorageKey.UserSpace), StorageKey.Prefix(record.Id, record.Generation, StorageKey.SpaceCount));

    /// <summary>
    /// The deepest level that can take tables with keys between these two (inclusive): no table there has such keys, and no running merge may write
    /// any there. 0 if there is no such level. Under the lock.
    /// </summary>
    public int DeepestFreeLevel(byte[] smallest, byte[] largest)
    {
        for (var level = TableVersion.LevelCount - 1; level > 0; level--)
        {
            var isTaken = Current.Overlapping(level, smallest, largest).Length > 0 || Running.Exists(plan => plan.MayWriteTo(level, smallest, largest));
            if (!isTaken) return level;
        }

        return 0;
    }

    public ulong NewFileNumber() => (ulong)Interlocked.Increment(ref _nextFileNumber) - 1;

    public Generation NewGeneration() => new(Interlocked.Increment(ref _nextGeneration) - 1);

    /// <summary>
    /// Makes a change durable and then current. Then it calls <paramref name="publish"/> with the new version. The lock is held all the time.
    /// </summary>
    /// <exception cref="DiskException">The change could not be made durable. From now on, no change can.</exception>
    public void Commit(VersionEdit edit, Action<TableVersion> publish)
    {
        lock (Lock)
        {
            if (_failure is not null) throw new InvalidOperationException("the manifest failed before", _failure);
            try
            {
                edit.NextFileNumber = (ulong)Volatile.Read(ref _nextFileNumber);
                edit.NextGeneration = new Generation(Volatile.Read(ref _nextGeneration));
                _log.Append(edit);
                _state.Apply(edit);
                if (_log.Bytes > Math.Max(SmallestManifestToReplace, 4 * _log.InitialBytes) && HasSpaceForManifest()) ReplaceManifest();
            }
            catch (Exception e)
            {
                _failure = e;
                throw;
            }

            if (edit.Added.Count == 0 && edit.Removed.Count == 0)
            {
                publish(Current);
                return;
            }

            var old = Current;
            _current = new TableVersion(NewLevels(old, edit));
            publish(Current);
            old.Release();
        }
    }

    /// <summary>Closes and deletes the files that have no reader any more.</summary>
    public void DeleteUnwanted()
    {
        while (_unwanted.TryDequeue(out var table))
        {
            try
            {
                _cache.OnDeleted(table.Info);
                table.Retire();
            }
            catch (DiskException)
            {
                // No manifest names the file, so the next start deletes it.
            }
        }
    }

    /// <summary>Closes the tree when all readers are gone. Files that the manifest names stay.</summary>
    public void Dispose()
    {
        lock (Lock)
        {
            foreach (var table in Current.Tables) table.KeepFile();
            Current.Release();
            DeleteUnwanted();
            if (_failure is null) SyncMark();
            _log.Dispose();
        }
    }

    /// <summary>
    /// Marks the last edit as durable. After a clean stop, corruption there can then not be mistaken for an edit that was never synced.
    /// </summary>
    private void SyncMark()
    {
        try
        {
            _log.SyncMark();
        }
        catch (DiskException)
        {
            // The edits are durable even without the mark. The next start reads them, and begins a new manifest.
        }
    }

    /// <summary>On a disk that is nearly full, the old manifest keeps growing into its reserved space.</summary>
    private bool HasSpaceForManifest() => _fs.FreeBytes(Directory) > 2 * Math.Max(SmallestManifestToReplace, _log.Bytes);

    private void ReplaceManifest()
    {
        var old = _log;
        _log = ManifestLog.Create(_fs, Directory, old.Number + 1, _state);
        old.Dispose();
        _fs.Delete(Path.Combine(Directory, ManifestLog.FileName(old.Number)));
    }

    private TableFile[][] NewLevels(TableVersion old, VersionEdit edit)
    {
        var moved = old.Tables.Where(table => edit.Removed.Contains(table.Info.FileNumber)).ToDictionary(table => table.Info.FileNumber);
        var levels = new TableFile[TableVersion.LevelCount][];
        for (var level = 0; level < levels.Length; level++)
        {
            var added = edit.Added.Where(entry => entry.Level == level)
                .Select(entry => moved.GetValueOrDefault(entry.Table.FileNumber) ?? NewFile(entry.Table)).ToList();
            var stays = old.Level(level);
            if (moved.Count > 0) stays = Array.FindAll(stays, table => !moved.ContainsKey(table.Info.FileNumber));
            levels[level] = added.Count == 0 ? stays : Sort(level, [.. stays, .. added]);
        }

        return levels;
    }

    private TableFile NewFile(TableInfo info) => new(_fs, Directory, info, _cache, new Generation(Volatile.Read(ref _nextGeneration)), OnUnwanted);

    private void OnUnwanted(TableFile table)
    {
        _unwanted.Enqueue(table);
        _onUnwanted();
    }

    private static TableFile[] Sort(int level, List<TableFile> tables)
    {
        if (level == 0) return [.. tables.OrderByDescending(table => table.Info.FileNumber)];
        tables.Sort((a, b) => a.Info.Smallest.AsSpan().SequenceCompareTo(b.Info.Smallest));
        for (var i = 1; i < tables.Count; i++)
            Invariant.Check(tables[i - 1].Info.Largest.AsSpan().SequenceCompareTo(tables[i].Info.Smallest) < 0);
        return [.. tables];
    }
}
