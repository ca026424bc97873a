using KvStore.Core.Primitives;
using KvStore.Core.Storage.Compaction;
using KvStore.Core.Storage.Iteration;
using KvStore.Core.Storage.Manifest;
using KvStore.Core.Storage.MemTable;
using KvStore.Core.Storage.Prefixes;

namespace KvStore.Core.Storage;

/// <summary>
/// One partition on this node. The writing methods belong to the shard that owns the partition, and one thread at a time calls them. Any thread may
/// read.
/// </summary>
/// <remarks>
/// The operations of one entry and its <see cref="Publish"/> run on one thread without a pause. The gate is held meanwhile, so that no freeze can
/// split an entry.
/// </remarks>
internal sealed class PartitionStore : IRecordWriter
{
    /// <summary>For the dead ranges of all partitions together.</summary>
    private const long DeadRangeBytes = 16 << 20;
    private const int MaxDisplaced = 4;

    private readonly StorageEngine _engine;
    private readonly Lock _gate = new();
    private readonly TermStarts _termStarts = new();
    private readonly AppliedCell _durable = new();

    /// <summary>The staged entries that were not adopted. The next entry frees them, whether it uses one or not.</summary>
    private readonly List<StagedEntry> _staged = [];
    private View _view;

    /// <summary>How many of the newest frozen memtables a staged entry has displaced. No flush has taken them, so the budget counts them as active.</summary>
    private int _displaced;
    private bool _isClosed;
    private byte[] _configuration;
    private LogIndex _frozenThrough;
    private ulong _newestPerishable;
    private ulong _durableGcHorizon;
    private bool _inEntry;
    private Io.CorruptionException[] _corruption = [];

    internal PartitionStore(StorageEngine engine, PartitionRecord record, TableVersion tables)
    {
        _engine = engine;
        Id = record.Id;
        Overlay = new PartitionOverlay(this, _gate);
        Prefixes = new IndexedPrefixes(engine.Prefixes, this);
        _configuration = record.Configuration!;
        _frozenThrough = record.Applied.Index;
        _newestPerishable = record.Applied.Index.Value;
        _durableGcHorizon = record.GcHorizon.Value;
        _durable.Set(record.Applied);
        var active = NewMemTable(record.Applied);
        _view = new View(record.Generation, record.GcHorizon, [], active, [], tables);
        active.Release();
        DeadRanges = new DeadRanges(_gate, () => _view.Active, () => DeadRangeBytes / Math.Max(1, engine.CountBetween(0, StorageEngine.MaxPartitions - 1)));
    }

    public PartitionId Id { get; }

    /// <summary>The state in the synced manifest. Entries up to this one need no log.</summary>
    public AppliedState Durable => _durable.Get();

    /// <summary>The applied and published state. Any thread.</summary>
    public AppliedState Applied => Volatile.Read(ref _view).Active.Published.Get();

    /// <summary>Opaque bytes that are saved with the applied state.</summary>
    public byte[] Configuration => Volatile.Read(ref _configuration);

    /// <summary>What is dead at or below this index counts as if it had never been there. Zero until a log entry has raised it.</summary>
    public LogIndex GcHorizon => Volatile.Read(ref _view).GcHorizon;

    /// <summary>
    /// The newest entry that deleted something, or wrote something that expires. After a start, that may be anything that was there. Any thread.
    /// </summary>
    public LogIndex NewestPerishable => new(Volatile.Read(ref _newestPerishable));

    /// <summary>Whether something was deleted, may expire, or may be dropped that the manifest does not know. Any thread.</summary>
    internal bool HasPerishableInMemory => NewestPerishable > Durable.Index || GcHorizon.Value > Volatile.Read(ref _durableGcHorizon);

    /// <summary>
    /// Why some of the applied records cannot be read. Null while no read has met corruption, after it went away, and after the partition was replaced. Any
    /// thread.
    /// </summary>
    public Io.CorruptionException? Corruption => Volatile.Read(ref _corruption) is [var first, ..] ? first : null;

    internal StorageEngine Engine => _engine;

    internal PartitionOverlay Overlay { get; }

    /// <summary>Whether the overlay shows a write that is not applied. Any thread.</summary>
    internal bool HasOverlay => HasOverlayIn(View);

    /// <summary>The current view, without a reference.</summary>
    internal View View => Volatile.Read(ref _view);

    internal DeadRanges DeadRanges { get; }

    internal IndexedPrefixes Prefixes { get; }

    /// <summary>An entry with more records is worth a memtable of its own (<see cref="Stage"/>). By default, that is 4,096.</summary>
    internal long MaxUnstagedRecords => _engine.MemTables.FlushAtBytes / (16 << 10);

    /// <summary>The bytes of conflicts and long-lived idempotency ids that were stored since the start.</summary>
    internal long RetainedBytes { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    /// <summary>A snapshot replaces this after the view. So a view that is pinned after reading this is never older than the bound's state.</summary>
    internal IdExpiryBound IdBound { get => Volatile.Read(ref field); private set => Volatile.Write(ref field, value); } = new();

    /// <summary>The state machine's copy of the system record that every write needs. Only the applying thread sets it, and a snapshot drops it.</summary>
    internal object? Cached { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    /// <summary>The last entry that has changed the key histories since the start.</summary>
    internal ulong KeyHistoryIndex { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    internal Generation Generation => Volatile.Read(ref _view).Generation;

    /// <summary>
    /// A put of the entry <paramref name="index"/>. It becomes visible with <see cref="Publish"/>. If an entry has several operations on a key, the
    /// last one counts.
    /// </summary>
    /// <param name="key">1 to 4,096 bytes; copied.</param>
    /// <param name="value">Up to 16 MiB; copied unless it stands in an array that was lent.</param>
    public void Put(LogIndex index, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, in RecordInfo info) =>
        Put(StorageKey.UserSpace, index, key, value, info);

    /// <summary>
    /// As <see cref="Put(LogIndex, ReadOnlySpan{byte}, ReadOnlySpan{byte}, in RecordInfo)"/>, for a system record: gets and scans do not show it, snapshots
    /// carry it.
    /// </summary>
    /// <param name="info">With the mark of a tombstone: a deletion.</param>
    public void PutSystem(LogIndex index, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, in RecordInfo info) =>
        Put(StorageKey.SystemSpace, index, key, value, info);

    /// <summary>An array in which values of this entry stand, and which must not change any more: it is kept in memory until they are in tables.</summary>
    public void Lend(byte[] array)
    {
        EnterEntry();
        _view.Active.Lend(array);
        _engine.MemTables.OnGrown(array.Length);
    }

    /// <summary>As <see cref="Put(LogIndex, ReadOnlySpan{byte}, ReadOnlySpan{byte}, in RecordInfo)"/>, leaving a tombstone.</summary>
    public void Delete(LogIndex index, ReadOnlySpan<byte> key, in RecordInfo info) => Put(index, key, [], info with { IsTombstone = true });

    /// <summary>Raises the GC horizon with the entry that is being applied.</summary>
    public void SetGcHorizon(LogIndex gcHorizon)
    {
        EnterEntry();
        Invariant.Check(gcHorizon >= _view.GcHorizon);
        var view = _view;
        ReplaceView(new View(view.Generation, gcHorizon, view.Overlays, view.Active, view.Frozen, view.Tables, view.Detached));
    }

    /// <summary>Replaces the configuration with the entry that is being applied.</summary>
    public void SetConfiguration(ReadOnlySpan<byte> configuration)
    {
        EnterEntry();
        Volatile.Write(ref _configuration, configuration.ToArray());
    }

    /// <summary>The entry that is being applied stores nothing. Until the next flush, a start must read it from the log.</summary>
    /// <param name="bytes">Its size.</param>
    public void Skip(int bytes) => _engine.MemTables.OnUnstored(bytes);

    /// <summary>Ends an entry, or several. All their operations become visible at once.</summary>
    public void Publish(in AppliedState state)
    {
        EnterEntry();
        var active = _view.Active;
        Invariant.Check(state.Index > active.Published.Index && state.Index >= active.LastIndex);
        _termStarts.OnApplied(state);
        active.Published.Set(state);
        Overlay.OnApplied(state.Index);
        if (_staged.Count > 0) DropStaged();
        _inEntry = false;
        _gate.Exit();
    }

    /// <summary>
    /// Opens a scan of the records from <paramref name="start"/> (inclusive) to <paramref name="end"/> (exclusive; empty: to the last key). Any thread.
    /// </summary>
    /// <param name="nowMs">The scan may leave out tombstones, and records that have expired by this time or by log time (ms since the Unix epoch).</param>
    public PartitionScan OpenScan(ReadOnlySpan<byte> start, ReadOnlySpan<byte> end, bool includeOverlay, long nowMs) =>
        new(this, start, end, includeOverlay, nowMs);

    /// <summary>Whether the <see cref="PrefixIndex"/> proves that a scan would find no live record now. It never waits. Any thread.</summary>
    /// <param name="prefixHash">See <see cref="Table.KeyPrefixes.DeepestOf"/>.</param>
    /// <remarks>It reads the states in the same order as <see cref="ReadContext.Begin"/>.</remarks>
    internal bool Excludes(ulong prefixHash, bool includeOverlay)
    {
        var view = View;
        return !(includeOverlay && HasOverlayIn(view))
            && Prefixes.Excludes(prefixHash, view, view.Active.Published.Index);
    }

    private static bool HasOverlayIn(View view) => view.Detached is not null
        || (view.Overlays is [var newest, ..] && newest.Published.Index > view.Active.Published.Index);

    /// <summary>Pins the applied state. Any thread.</summary>
    public ReadView Pin() => new(ReadContext.Begin(this, StorageKey.UserSpace));

    /// <summary>As <see cref="Pin"/>, for the system records. They have no overlay.</summary>
    public ReadView PinSystem() => new(ReadContext.Begin(this, StorageKey.SystemSpace));

    /// <summary>As <see cref="Pin"/>, for both kinds of records.</summary>
    public PartitionView PinBoth() => new(this);

    /// <summary>Pins the applied state for a later read. Any thread, but not within an entry.</summary>
    public PinnedState PinState()
    {
        lock (_gate)
        {
            var view = AcquireView();
            return new PinnedState(Id, view, view.Active.Published.Get(), _configuration);
        }
    }

    /// <summary>Whether the log has diverged from one that had an entry with this index and time. Any thread.</summary>
    internal bool HasDiverged(LogIndex index, ulong logTime)
    {
        lock (_gate) return _termStarts.Contradict(index, logTime);
    }

    /// <summary>Pins the applied state, so that it can be sent to another replica. Any thread, but not within an entry.</summary>
    /// <exception cref="Io.CorruptionException">A table is corrupt.</exception>
    public PartitionExport BeginExport()
    {
        using var state = PinState();
        return new PartitionExport(state.Open(), state.Configuration);
    }

    /// <summary>Pins the applied state, so that the records of users can be copied. Any thread, but not within an entry.</summary>
    /// <exception cref="Io.CorruptionException">A table is corrupt.</exception>
    public PinnedRecords PinRecords()
    {
        using var state = PinState();
        return state.OpenUserRecords();
    }

    /// <summary>Reports corruption that a reader of pinned records has met.</summary>
    public void Report(Io.CorruptionException corruption) => _engine.OnCorruption(corruption, Id);

    /// <summary>About how many bytes the records in memory and in tables take. It reads no disk. Any thread.</summary>
    public long EstimateBytes()
    {
        var view = AcquireView();
        try
        {
            var inMemory = view.Active.RecordBytes + view.Frozen.Sum(table => table.RecordBytes);
            return inMemory + view.Tables.Totals(_engine).Of(Id, view.Generation);
        }
        finally
        {
            view.Release();
        }
    }

    /// <summary>
    /// Begins to write another replica's snapshot into a new generation. The current data stays visible until <see cref="PartitionIngest.Install"/>.
    /// The shard applies nothing to the partition in between.
    /// </summary>
    public PartitionIngest BeginIngest(AppliedState state, ReadOnlySpan<byte> configuration) =>
        new(_engine, this, state, configuration.ToArray());

    /// <summary>Records of a generation cannot be read, or can be read again.</summary>
    /// <param name="path">Of the table that has them.</param>
    /// <param name="corruption">Null if all can be read.</param>
    internal void NoteCorruption(Generation generation, string path, Io.CorruptionException? corruption)
    {
        lock (_gate)
        {
            if (_view.Generation != generation) return;
            var others = Array.FindAll(_corruption, other => other.Path != path);
            Volatile.Write(ref _corruption, corruption is null ? others : [.. others, corruption]);
        }
    }

    /// <summary>Writes records of the entry after the applied one to a memtable that no reader sees. Any thread.</summary>
    internal StagedEntry Stage(Action<IRecordWriter> write)
    {
        var staged = new StagedEntry(NewMemTable(Applied));
        write(staged);
        lock (_gate)
        {
            _staged.Add(staged);
            if (_isClosed) DropStaged();
        }

        return staged;
    }

    /// <summary>Begins an entry with the records that were staged for it. Their memtable becomes the active one, and the last one is frozen.</summary>
    internal void Adopt(StagedEntry staged)
    {
        EnterEntry();
        var (view, table) = (_view, staged.Table);
        Invariant.Check(_staged.Contains(staged) && table.Published.Index == view.Active.Published.Index && view.Active.LastIndex <= table.Published.Index);
        if (view.Active.Bytes > 0) _displaced++;
        ReplaceActive(table);
        foreach (var key in staged.LiveKeys) OnLiveKey(key);
        if (staged.HasPerishable) NotePerishable(table.LastIndex);
        _engine.MemTables.OnGrown(table.Bytes);

        // Each read searches all frozen memtables, so they must not pile up.
        if (_displaced >= MaxDisplaced) _engine.RequestFlush(Id);
    }

    /// <summary>See <see cref="NewestPerishable"/>.</summary>
    internal void NotePerishable(LogIndex index) => Volatile.Write(ref _newestPerishable, index.Value);

    internal View AcquireView()
    {
        while (true)
        {
            var view = Volatile.Read(ref _view);
            if (view.TryAcquire()) return view;
        }
    }

    /// <summary>The partition is gone, or the engine closes. Later reads find nothing.</summary>
    internal void Close()
    {
        lock (_gate)
        {
            var nothing = TableVersion.Empty;
            var empty = NewMemTable(_view.Active.Published.Get());
            _isClosed = true;
            DropStaged();
            DropMemTables(_view);
            Overlay.DropUnpublished();
            ReplaceView(new View(_view.Generation, _view.GcHorizon, [], empty, [], nothing));
            empty.Release();
            nothing.Release();
        }
    }

    internal PartitionMemTable NewMemTable(in AppliedState state) => new(_engine.Chunks, state);

    /// <summary>
    /// Freezes everything that is applied but not in tables yet, so that it can be flushed. Null if there is nothing. The caller releases the
    /// memtables.
    /// </summary>
    internal FrozenPart? Freeze()
    {
        lock (_gate)
        {
            var view = _view;
            var state = view.Active.Published.Get();
            if (state.Index == _frozenThrough) return null;
            _frozenThrough = state.Index;
            if (view.Active.Bytes == 0) return new FrozenPart(this, view.Generation, [], state, _configuration, view.GcHorizon);

            var part = new FrozenPart(this, view.Generation, [view.Active, .. view.Frozen[.._displaced]], state, _configuration, view.GcHorizon);
            foreach (var table in part.Tables) table.AddReference();
            _engine.MemTables.OnFrozen(part.Bytes);
            _displaced = 0;
            var active = NewMemTable(state);
            ReplaceActive(active);
            active.Release();
            return part;
        }
    }

    /// <summary>
    /// Uses new tables. If they have the data of a frozen part, its memtables are dropped. Call this under the lock that guards the tables.
    /// </summary>
    internal void UseTables(TableVersion tables, FrozenPart? flushed = null)
    {
        lock (_gate)
        {
            var view = _view;
            var frozen = view.Frozen;
            if (flushed is not null && flushed.Generation == view.Generation)
            {
                _durable.Set(flushed.State);
                Volatile.Write(ref _durableGcHorizon, flushed.GcHorizon.Value);
                frozen = [.. frozen.Except(flushed.Tables)];
                _engine.MemTables.OnFlushed(flushed.Bytes);
            }

            ReplaceView(new View(view.Generation, view.GcHorizon, view.Overlays, view.Active, frozen, tables, view.Detached));
        }
    }

    /// <summary>
    /// Replaces everything that was applied by a snapshot. The overlay stays, and readers ignore what is not newer in it. Call this under the lock
    /// that guards the tables.
    /// </summary>
    internal void Install(PartitionRecord record, TableVersion tables)
    {
        lock (_gate)
        {
            DropMemTables(_view);
            DeadRanges.Clear();
            _durable.Set(record.Applied);
            _frozenThrough = record.Applied.Index;
            Volatile.Write(ref _newestPerishable, record.Applied.Index.Value);
            Volatile.Write(ref _durableGcHorizon, record.GcHorizon.Value);
            Volatile.Write(ref _configuration, record.Configuration!);
            if (record.Generation != _view.Generation) Volatile.Write(ref _corruption, []);
            var active = NewMemTable(record.Applied);
            ReplaceView(new View(record.Generation, record.GcHorizon, _view.Overlays, active, [], tables));
            IdBound = new IdExpiryBound();
            Cached = null;
            active.Release();
        }
    }

    /// <summary>Freezes the active memtable, unless it is empty.</summary>
    private void ReplaceActive(PartitionMemTable next)
    {
        var view = _view;
        IdBound.OnFreezing();
        var frozen = view.Active.Bytes == 0 ? view.Frozen : [view.Active, .. view.Frozen];
        ReplaceView(new View(view.Generation, view.GcHorizon, view.Overlays, next, frozen, view.Tables, view.Detached));
    }

    private void DropMemTables(View view)
    {
        var displacedBytes = view.Frozen[.._displaced].Sum(table => table.Bytes);
        _engine.MemTables.OnDropped(view.Active.Bytes + displacedBytes, view.Frozen.Sum(table => table.Bytes) - displacedBytes);
        _displaced = 0;
    }

    private void DropStaged()
    {
        foreach (var staged in _staged) staged.Table.Release();
        _staged.Clear();
    }

    private void Put(byte space, LogIndex index, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, in RecordInfo info)
    {
        EnterEntry();
        var active = _view.Active;
        Invariant.Check(index > active.Published.Index);
        var before = active.Bytes;
        active.Put(index, key, value, info, space);
        if (space == StorageKey.UserSpace && !info.IsTombstone) OnLiveKey(key);
        // Only tombstones and perishable user records need a GC horizon.
        if (info.IsTombstone || (info.IsPerishable && space == StorageKey.UserSpace)) NotePerishable(index);
        if (active.Bytes != before) _engine.MemTables.OnGrown(active.Bytes - before);
    }

    /// <summary>Tells the indexes by which scans skip keys that this key has a live record.</summary>
    private void OnLiveKey(ReadOnlySpan<byte> key)
    {
        DeadRanges.OnPut(key);
        Prefixes.OnPut(key);
    }

    private void EnterEntry()
    {
        if (_inEntry) return;
        _gate.Enter();
        _inEntry = true;
    }

    /// <summary>Under the gate.</summary>
    internal void ReplaceView(View view)
    {
        var old = _view;
        Volatile.Write(ref _view, view);
        old.Release();
    }
}
