using KvStore.Core.Io;
using KvStore.Core.Primitives;
using KvStore.Core.Storage.Compaction;
using KvStore.Core.Storage.Manifest;
using KvStore.Core.Storage.MemTable;
using KvStore.Core.Storage.Prefixes;
using KvStore.Core.Storage.Table;

namespace KvStore.Core.Storage;

/// <summary>
/// All partitions of one node: memtables, and one tree of tables. The engine knows nothing about logs and replicas. It is told what was applied, and
/// says when this no longer needs the log.
/// </summary>
/// <remarks>Locks are taken in this order: a worker's own, the tree's, a partition's gate.</remarks>
internal sealed class StorageEngine : IDisposable
{
    internal const int MaxPartitions = 4096;

    internal const string BallastName = "BALLAST";

    private readonly IFileSystem _fs;
    private readonly StorageOptions _options;
    private readonly IStorageListener _listener;
    private readonly BlockCache _cache;
    private readonly TableTree _tree;
    private readonly CorruptTables _corrupt;
    private readonly FlushWorker _flush;
    private readonly CompactionWorker[] _compactions;
    private readonly FreeSpace _space;
    private readonly BackgroundWrites _background;

    // By id; changed under the tree's lock.
    private readonly PartitionStore?[] _partitions = new PartitionStore?[MaxPartitions];
    private Exception? _failure;
    private volatile bool _isOpen;

    private StorageEngine(IFileSystem fs, string directory, StorageOptions options, IScheduler scheduler, IClock clock, IStorageListener listener)
    {
        _fs = fs;
        _options = options;
        _listener = listener;
        _background = new BackgroundWrites(clock);
        Chunks = new ChunkPool(options.MemTableBytes, options.PoisonFreedMemory);
        MemTables = new MemTableBudget(options.MemTableBytes, () => _flush?.Request(null));
        WriteController = new WriteController(clock, options);
        FlushGate = new FlushGate(() => _flush!.Wake());
        Burst = new WriteBurst(scheduler, options.Level0BurstTables, WakeCompactions);
        Prefixes = new PrefixIndex(options.BlockCacheBytes / 16, WakeCompactions);
        _cache = new BlockCache(options.BlockCacheBytes, options.PoisonFreedMemory);
        fs.CreateDirectory(directory);
        var ballast = new Ballast(fs, Path.Combine(directory, BallastName), options.BallastBytes);
        if (fs.FreeBytes(directory) < options.ReservedSpaceBytes) ballast.Release();
        _tree = TableTree.Open(fs, directory, _cache, OnUnwantedTable, out var missing);
        foreach (var record in _tree.Partitions.Values) _partitions[record.Id.Value] = new PartitionStore(this, record, _tree.Current);

        // The last call of the disk. If it fails, no thread has begun yet.
        _space = new FreeSpace(fs, directory, options.ReservedSpaceBytes, ballast, scheduler, () => _flush!.AwaitedBytes, OnSpaceChecked, Fail);
        _flush = new FlushWorker(this, _tree, scheduler, options.StepBytes);
        _corrupt = new CorruptTables(_tree, scheduler, Find, WakeCompactions);
        Space = new SpaceSampler(_tree);
        var picker = new CompactionPicker(options, CountBetween, Burst, Space);
        var limiter = new RateLimiter(clock, options.CompactionBytesPerSecond);
        _compactions = [.. Enumerable.Range(0, options.CompactionLanes)
            .Select(i => new CompactionWorker(this, _tree, picker, _corrupt, limiter, scheduler, $"compaction-{i}", options.StepBytes))];
        _isOpen = true;
        ReportMissing(missing);
        OnTablesChanged();
    }

    /// <summary>In the order of their ids.</summary>
    public IReadOnlyCollection<PartitionStore> Partitions
    {
        get
        {
            var stores = new List<PartitionStore>();
            for (var id = 0; id < MaxPartitions; id++)
                if (Volatile.Read(ref _partitions[id]) is { } store) stores.Add(store);
            return stores;
        }
    }

    /// <summary>What the engine demands from the senders of writes. Cheap. Any thread.</summary>
    public WritePressure Pressure
    {
        get
        {
            if (_space.IsShort) return WritePressure.DiskFull;
            return WriteController.Pressure(MemTables.Bytes, Level0Backlog);
        }
    }

    /// <summary>
    /// Whether memory or level 0 has reached its bound, so that nothing more should be brought here to be applied. This does not depend on free
    /// space.
    /// </summary>
    public bool IsFull => WriteController.Pressure(MemTables.Bytes, Level0Backlog) == WritePressure.Stall;

    /// <inheritdoc cref="WriteController.RateLimit"/>
    internal uint WriteRateLimit => _space.IsShort ? 0 : WriteController.RateLimit(MemTables.Bytes);

    /// <summary>Whether full memtables wait for their flush, which takes most of a saturated disk.</summary>
    internal bool HasFlushDebt => MemTables.Bytes >= _options.MemTableBytes;

    /// <summary>While space is short, whether there is still enough for deletions, which free space in the end.</summary>
    public bool TakesDeletions => !IsFull && _space.Bytes > _options.ReservedSpaceBytes / 4;

    /// <summary>With less free space, writes are refused.</summary>
    public long ReservedSpaceBytes => _options.ReservedSpaceBytes;

    /// <summary>Whether the disk has space for so much more data, and for what compaction needs besides, above the reserve. Any thread.</summary>
    public bool HasCapacityFor(long bytes) => SpareBytes >= bytes + (bytes / 5);

    /// <summary>The free space above the reserve. It may be negative.</summary>
    internal long SpareBytes => _space.Bytes - _options.ReservedSpaceBytes;

    /// <inheritdoc cref="BackgroundWrites.WrittenBytes"/>
    internal long WrittenTableBytes => _background.WrittenBytes;

    internal ChunkPool Chunks { get; }

    internal MemTableBudget MemTables { get; }

    internal WriteController WriteController { get; }

    internal FlushGate FlushGate { get; }

    internal WriteBurst Burst { get; }

    internal PrefixIndex Prefixes { get; }

    internal SpaceSampler Space { get; }

    internal bool IsCompactingAll => _tree.FullCompaction is not null;

    internal StorageCounters Counters { get; } = new();

    internal bool HasFailed => Volatile.Read(ref _failure) is not null;

    /// <summary>Whether space is short.</summary>
    internal bool LacksSpace => _space.IsShort;

    /// <summary>
    /// Whether the remaining space belongs to the next flush, so that a merge must wait. A flush lets the log shrink. But if a flush has already been
    /// refused, a merge may free space for it.
    /// </summary>
    internal bool FlushNeedsSpace => _space.IsShort && _flush.AwaitedBytes == 0 && _space.Ask() < MemTables.Bytes;

    /// <summary>Whether a merge is about to take the space that <see cref="TakesDeletions"/> needs.</summary>
    internal bool DeletionsNeedSpace => _space.Ask() < _options.ReservedSpaceBytes / 3;

    /// <summary>Whether writes are being held up, so that compaction need not spare the disk.</summary>
    internal bool IsBehind => Level0Backlog >= 2 * _options.Level0CompactionTables;

    /// <summary>The tables of level 0 that wait because compaction is too slow.</summary>
    private int Level0Backlog => Math.Max(0, _tree.Level0Tables - Burst.Tables);

    /// <summary>Announces a write once. False if the caller should refuse it, because too many already wait. Any thread.</summary>
    /// <param name="pauseNs">For how many nanoseconds the write should wait, at most a second. Writes then come at the speed of flush and compaction.</param>
    public bool TryPaceWrite(long bytes, out long pauseNs) => WriteController.TryPace(bytes, MemTables.Bytes, Level0Backlog, out pauseNs);

    /// <summary>Opens a data directory, creating it if it is new.</summary>
    /// <exception cref="DiskException">It cannot be read or written.</exception>
    /// <exception cref="CorruptionException">The manifest is corrupt. (Corrupt tables do not prevent opening.)</exception>
    public static StorageEngine Open(
        IFileSystem fs, string directory, StorageOptions options, IScheduler scheduler, IClock clock, IStorageListener listener) =>
        new(fs, directory, options, scheduler, clock, listener);

    /// <summary>Creates an empty partition. It is durable when the call returns.</summary>
    /// <param name="id">A partition that does not exist here yet.</param>
    /// <param name="configuration">Kept for the node.</param>
    /// <param name="replica">Greater than <see cref="NewestReplicaOf"/>. None if replica ids do not matter.</param>
    public PartitionStore CreatePartition(PartitionId id, ReadOnlySpan<byte> configuration, ReplicaId replica = default)
    {
        CreatePartitions([(id, replica, configuration.ToArray())]);
        return Find(id)!;
    }

    /// <summary>Creates several empty partitions, all or none, with one write to the disk. They are durable when the call returns.</summary>
    public void CreatePartitions(IReadOnlyCollection<(PartitionId Id, ReplicaId Replica, byte[] Configuration)> partitions)
    {
        if (partitions.Count == 0) return;
        var edit = new VersionEdit();
        foreach (var (id, replica, configuration) in partitions)
        {
            edit.Partitions.Add(new PartitionRecord(id, _tree.NewGeneration(), default, LogIndex.Zero, configuration));
            if (!replica.IsNone) edit.Replicas.Add((id, replica));
        }

        lock (_tree.Lock)
        {
            Invariant.Check(edit.Partitions.TrueForAll(record => record.Id.Value < MaxPartitions && _partitions[record.Id.Value] is null));
            Commit(edit, tables =>
            {
                foreach (var record in edit.Partitions) Volatile.Write(ref _partitions[record.Id.Value], new PartitionStore(this, record, tables));
            });
        }
    }

    /// <summary>
    /// Begins another replica with the data of one that is here. Everything that is applied must be in tables, and no write may happen meanwhile. Durable
    /// when the call returns.
    /// </summary>
    /// <param name="state">Not before the applied one.</param>
    /// <param name="configuration">Kept for the node.</param>
    /// <param name="replica">Greater than <see cref="NewestReplicaOf"/>. None if no replica opens the data.</param>
    public void Restart(PartitionStore store, AppliedState state, ReadOnlySpan<byte> configuration, ReplicaId replica)
    {
        Invariant.Check(store.Applied == store.Durable && state.Index >= store.Applied.Index);
        var record = new PartitionRecord(store.Id, store.Generation, state, store.GcHorizon, configuration.ToArray())
        {
            // Only a forced recovery changes the state, and it declares this data to be right.
            IsDifferent = state == store.Applied && IsDifferent(store.Id),
        };
        var edit = new VersionEdit { Partitions = { record } };
        if (!replica.IsNone) edit.Replicas.Add((store.Id, replica));
        lock (_tree.Lock) Commit(edit, version => store.Install(record, version));
    }

    /// <summary>
    /// Writes down that a generation of a partition differs from other replicas. Durable when the call returns. Nothing happens if it was replaced since.
    /// </summary>
    internal void NoteDifferent(PartitionStore store, Generation generation)
    {
        lock (_tree.Lock)
        {
            if (Find(store.Id) == store && store.Generation == generation)
                Commit(new VersionEdit { Partitions = { _tree.Partitions[store.Id] with { IsDifferent = true } } }, _ => { });
        }
    }

    /// <summary>Whether a partition's present generation was found to differ from other replicas. Any thread.</summary>
    public bool IsDifferent(PartitionId id) => _tree.FindPartition(id) is { IsDifferent: true };

    /// <summary>The partition, or null if it is not here.</summary>
    public PartitionStore? Find(PartitionId id) => id.Value < MaxPartitions ? Volatile.Read(ref _partitions[id.Value]) : null;

    /// <summary>How many partitions there are with an id between these two (both inclusive). Any thread.</summary>
    internal int CountBetween(ushort first, ushort last)
    {
        var count = 0;
        for (int id = first; id <= last; id++)
            if (Find(new PartitionId((ushort)id)) is not null) count++;
        return count;
    }

    /// <summary>The newest replica of a partition on this node, even if it was dropped. None if there never was one. Any thread.</summary>
    public ReplicaId NewestReplicaOf(PartitionId id) => _tree.NewestReplicaOf(id);

    /// <summary>Drops a partition durably. Later compactions remove its records. No write may follow.</summary>
    public void DropPartition(PartitionId id)
    {
        var edit = new VersionEdit();
        edit.Dropped.Add(id);
        lock (_tree.Lock)
        {
            if (Find(id) is not { } store) return;
            var (old, wasCorrupt) = (_tree.Partitions[id], store.Corruption is not null);
            Commit(edit, _ =>
            {
                Volatile.Write(ref _partitions[id.Value], null);
                store.Close();
                _tree.NoteDead(id);
            });
            _corrupt.OnReplaced(old, wasCorrupt);
        }

        OnTablesChanged();
    }

    /// <summary>Announces a write from another node, which cannot wait. Local writes wait for it instead. Any thread.</summary>
    public void ChargeWrite(long bytes) => WriteController.Charge(bytes, MemTables.Bytes, Level0Backlog);

    /// <summary>Tells that the log has grown. See <see cref="StorageOptions.LoggedBytesPerFlush"/>. Any thread.</summary>
    public void NoteLogged(long bytes)
    {
        WriteController.OnLogged(bytes);
        _background.NoteLogged((long)(bytes * WriteController.Expansion));
        _flush.NoteLogged(bytes, Math.Max(_options.LoggedBytesPerFlush, 4 * _options.MemTableBytes));
    }

    /// <summary>Asks for a flush soon, of one partition or (null) of all. Does not wait for it. Any thread.</summary>
    public void RequestFlush(PartitionId? partition = null) => _flush.Request(partition);

    /// <summary>
    /// Asks for a flush if something was deleted, may expire, or may be dropped since the last one. Compaction drops only what the manifest
    /// lets go. All partitions are flushed, because each piece of a large memtable would cost a merge with the level below. Any thread.
    /// </summary>
    public void RequestFlushOfPerishable()
    {
        if (Partitions.Any(store => store.HasPerishableInMemory)) RequestFlush();
    }

    /// <summary>Writes everything that is applied to tables, on this thread, and returns when it is durable.</summary>
    /// <exception cref="DiskException">It could not be made durable.</exception>
    public void FlushAll() => _flush.FlushNow();

    /// <summary>
    /// Statistics for metrics, and for the other nodes. Any thread. Never waits for the disk, because the thread that sends the heartbeats asks, too.
    /// </summary>
    public StorageStatistics ReadStatistics()
    {
        var version = _tree.Current;
        LevelStatistics[] levels =
            [.. Enumerable.Range(0, TableVersion.LevelCount).Select(level => new LevelStatistics(version.Level(level).Length, version.LevelBytes(level)))];
        return new StorageStatistics(
            MemTables.Bytes, Chunks.UsedBytes, Chunks.FreeBytes, _cache.UsedBytes, _cache.Hits, _cache.Misses,
            levels, Counters.Flushes, Counters.FlushedBytes, Counters.Compactions, Counters.CompactedBytes, Counters.Corruptions, _corrupt.Count,
            _space.Bytes, Pressure)
        { Space = Space.Estimate };
    }

    /// <summary>
    /// Ends the threads. The log still has everything that was applied but not flushed. After this, the engine may only be used to end reads.
    /// </summary>
    public void Dispose()
    {
        if (!_isOpen) return;
        _isOpen = false;
        _space.Dispose();
        foreach (var worker in _compactions) worker.Close();
        Prefixes.Dispose();
        _flush.Close();
        foreach (var store in Partitions) store.Close();
        _tree.Dispose();
        _cache.Dispose();
        Chunks.Dispose();
    }

    /// <summary>
    /// Every flush makes a table in level 0, however small. The number of these tables matters, because every read looks into each.
    /// </summary>
    internal TableSequence NewTables(bool forLevel0) =>
        forLevel0
            ? new(_fs, _tree.Directory, _tree.NewFileNumber, long.MaxValue, long.MaxValue,
                _background.NewPace(() => (double)MemTables.Bytes / _options.MemTableBytes))
            : new(_fs, _tree.Directory, _tree.NewFileNumber, _options.TableBytes, _options.TableRecords,
                _background.NewPace(() => Level0Backlog / (2.0 * _options.Level0CompactionTables)));

    /// <summary>Rewrites all tables without their dead records. On a full disk, that ends with the shortage. Does not wait. Any thread.</summary>
    internal void CompactAll()
    {
        _tree.FullCompaction = new FullCompaction(_tree.NewFileNumber(), LacksSpace);
        WakeCompactions();
    }

    /// <inheritdoc cref="SpaceSampler.Request"/>
    internal void SampleSpace(long clockMs)
    {
        Space.Request(clockMs);
        WakeCompactions();
    }

    /// <summary>
    /// Rewrites the tables that have any data of dropped or replaced partitions, and merges level 0. Does not wait.
    /// Any thread.
    /// </summary>
    internal void ReclaimDeadData()
    {
        _tree.ReclaimsDeadData = true;
        WakeCompactions();
    }

    /// <inheritdoc cref="BlockCache.EvictIdle"/>
    internal void EvictIdleBlocks() => _cache.EvictIdle();

    internal Generation NewGeneration() => _tree.NewGeneration();

    /// <summary>Gives every partition a View with the new tables. Call this under the tree's lock.</summary>
    internal void UseTables(TableVersion tables)
    {
        foreach (var store in Partitions) store.UseTables(tables);
    }

    /// <summary>As <see cref="UseTables(TableVersion)"/>, after a flush of these parts.</summary>
    internal void UseTables(TableVersion tables, IReadOnlyList<FrozenPart> flushed)
    {
        var parts = flushed.ToDictionary(part => part.Store.Id);
        foreach (var store in Partitions) store.UseTables(tables, parts.GetValueOrDefault(store.Id));
    }

    /// <summary>Called under the tree's lock. Otherwise the notice could come after the partition was dropped, and count for its next replica.</summary>
    internal void OnFlushed(IReadOnlyList<FrozenPart> flushed)
    {
        foreach (var part in flushed) _listener.OnFlushed(part.Store.Id, part.State);
    }

    /// <summary>Replaces a partition's data by a received snapshot.</summary>
    internal void Install(PartitionStore store, PartitionRecord record, IReadOnlyList<TableInfo> tables)
    {
        lock (_tree.Lock)
        {
            Invariant.Check(Find(record.Id) == store);
            var edit = new VersionEdit();
            var level = tables.Count == 0 ? 0 : _tree.DeepestFreeLevel(tables[0].Smallest, tables[^1].Largest);
            foreach (var table in tables) edit.Added.Add((level, table));
            edit.Partitions.Add(record);
            var (old, wasCorrupt) = (_tree.Partitions[record.Id], store.Corruption is not null);
            Commit(edit, version =>
            {
                store.Install(record, version);
                _tree.NoteDead(record.Id);
                UseTables(version);
            });
            _corrupt.OnReplaced(old, wasCorrupt);
            _listener.OnFlushed(record.Id, record.Applied);
        }

        // The next snapshot may be offered before the next check of the free space.
        _space.OnTaken(tables.Sum(table => table.Bytes));
        OnTablesChanged();
    }

    /// <param name="bytes">The size of the flushed memtables.</param>
    internal void OnFlushEnded(long bytes)
    {
        WriteController.OnFlushEnded(bytes);
        if (bytes >= _options.MemTableBytes / 2) Burst.OnFlushed(_tree.Level0Tables, HasCapacityFor(3 * _options.Level0BurstTables * bytes));
        OnTablesChanged();
    }

    internal void OnTablesChanged()
    {
        Burst.OnLevel0(_tree.Level0Tables);
        WriteController.OnLevel0(Level0Backlog);
        WakeCompactions();
    }

    /// <summary>Notes that a read has met corruption in a table.</summary>
    /// <param name="partition">The partition that was read. Null if that is not known.</param>
    /// <param name="isMerge">See <see cref="CorruptTables.Note"/>.</param>
    internal void OnCorruption(CorruptionException e, PartitionId? partition, bool isMerge = false)
    {
        Interlocked.Increment(ref Counters.Corruptions);
        _listener.OnCorruption(e, partition);
        _corrupt.Note(e, isMerge);
    }

    /// <summary>Nothing can be made durable any more.</summary>
    internal void Fail(Exception e)
    {
        if (Interlocked.CompareExchange(ref _failure, e, null) is null) _listener.OnFailed(e);
    }

    internal void ThrowIfFailed()
    {
        if (Volatile.Read(ref _failure) is { } e) throw new InvalidOperationException($"the storage engine has failed: {e.Message}", e);
    }

    /// <summary>The disk refused a table. True if another attempt makes sense at once.</summary>
    internal bool OnSpaceLacking() => _space.OnRefused();

    /// <summary>
    /// Called each second while space is short, and once when there is enough again. Space that one worker gives up may be enough for another.
    /// </summary>
    private void OnSpaceChecked()
    {
        _listener.OnSpaceMissing(_space.MissingBytes);
        _flush.TryAgain(_space.Bytes);
        foreach (var worker in _compactions) worker.TryAgain();
    }

    private void WakeCompactions()
    {
        foreach (var worker in _compactions) worker.Wake();
    }

    private void OnUnwantedTable()
    {
        if (_isOpen) _flush.Wake();
    }

    /// <summary>Makes an edit durable. If that fails for any reason, the engine has failed, because the content of the disk is unknown.</summary>
    internal void Commit(VersionEdit edit, Action<TableVersion> publish)
    {
        try
        {
            _tree.Commit(edit, publish);
        }
        catch (DiskException e)
        {
            Fail(e);
            throw;
        }
    }

    private void ReportMissing(IReadOnlyList<TableInfo> missing)
    {
        foreach (var table in missing)
        {
            var error = new CorruptionException(Path.Combine(_tree.Directory, TableFormat.FileName(table.FileNumber)), 0, "the table is missing");
            var (first, last) = (StorageKey.PartitionOf(table.Smallest), StorageKey.PartitionOf(table.Largest));
            foreach (var store in Partitions.Where(store => store.Id.CompareTo(first) >= 0 && store.Id.CompareTo(last) <= 0)) OnCorruption(error, store.Id);
        }
    }
}
