using KvStore.Core.Io;
using KvStore.Core.Primitives;
using KvStore.Core.Storage.Iteration;
using KvStore.Core.Storage.MemTable;
using KvStore.Core.Storage.Table;

namespace KvStore.Core.Storage;

/// <summary>
/// What a <see cref="ReadView"/> owns while it is open: the pinned View, and the blocks of the last read. Each thread keeps one and uses it again, so
/// that a read allocates nothing.
/// </summary>
internal sealed unsafe class ReadContext
{
    private const int MaxStackKeyBytes = 256;

    private static readonly MergeCursor s_empty = new([]);

    [ThreadStatic]
    private static ReadContext? _free;

    private readonly List<RecordCursor> _cursors = [];
    private readonly List<RecordCursor> _applied = [];
    private ReadContext? _nextFree;
    private View? _view;
    private PartitionStore? _store;
    private LogIndex _overlayThrough;
    private LogIndex _detachedThrough;
    private AppliedState _state;
    private readonly byte[] _storageKey = new byte[StorageKey.PrefixBytes + StorageKey.MaxKeyBytes];
    private byte _space;
    private BlockRef _held;
    private int _unreadBytes;

    public int Lease { get; private set; }

    public AppliedState State => _state;

    public bool ShowsDetached => _view!.Detached is not null;

    public int UnreadBytes => _unreadBytes;

    /// <summary>Pins a partition's current View, to read the records of one space.</summary>
    /// <remarks>
    /// The overlay's bound is read before the applied state. A fast write that is applied in between is then found as applied. In the other order,
    /// both places could miss it.
    /// </remarks>
    public static ReadContext Begin(PartitionStore store, byte space)
    {
        var context = Rent(store, store.AcquireView(), space);
        var overlays = context._view!.Overlays;
        context._overlayThrough = overlays.Length > 0 ? overlays[0].Published.Index : LogIndex.Zero;
        context._detachedThrough = context._view.Detached?.Published.Index ?? LogIndex.Zero;
        context._state = context._view.Active.Published.Get();
        return context;
    }

    /// <summary>Pins the same applied state again, to read the records of another space without the overlay.</summary>
    public ReadContext Beside(byte space)
    {
        Invariant.Check(_view!.TryAcquire());
        var context = Rent(_store!, _view, space);
        context._state = _state;
        return context;
    }

    public void EndScans()
    {
        foreach (var cursor in _cursors) cursor.Dispose();
        _cursors.Clear();
    }

    public void End(int lease)
    {
        if (lease != Lease) return;
        Lease++;
        ReleaseHeld();
        EndScans();
        _view!.Release();
        _view = null;
        _store = null;
        _nextFree = _free;
        _free = this;
    }

    public Lookup Find(ReadOnlySpan<byte> key, bool includeOverlay, int maxValueBytes, out RecordInfo info, out ReadOnlySpan<byte> value)
    {
        while (true)
        {
            try
            {
                return Find(key, includeOverlay, BlockAccess.Cached, maxValueBytes, out info, out value);
            }
            catch (CorruptionException e)
            {
                Report(e);
                if (!e.IsDispensable) throw;
            }
        }
    }

    /// <summary>
    /// As <see cref="Find(ReadOnlySpan{byte}, bool, int, out RecordInfo, out ReadOnlySpan{byte})"/>, without reading the disk. The read from the disk that
    /// follows reports corruption.
    /// </summary>
    public Lookup FindInMemory(ReadOnlySpan<byte> key, bool includeOverlay, int maxValueBytes, out RecordInfo info, out ReadOnlySpan<byte> value)
    {
        try
        {
            return Find(key, includeOverlay, BlockAccess.InMemory, maxValueBytes, out info, out value);
        }
        catch (CorruptionException)
        {
            info = default;
            value = default;
            return Lookup.NeedsDisk;
        }
    }

    /// <summary>Asks for the next block that a get lacks. Returns false if it lacks none.</summary>
    public bool ReadAhead(ReadOnlySpan<byte> key, BlockAccess pass, int maxValueBytes) =>
        Find(key, includeOverlay: false, pass, maxValueBytes, out _, out _) == Lookup.NeedsDisk;

    /// <summary>Asks each level for the blocks with which a scan begins.</summary>
    public void ReadAhead(ReadOnlySpan<byte> start, ReadOnlySpan<byte> end, BlockAccess pass, int moreBytes)
    {
        var (partition, generation) = (_store!.Id, _view!.Generation);
        byte[] first = [.. StorageKey.Prefix(partition, generation, _space), .. start];
        byte[] bound = [.. StorageKey.Prefix(partition, generation, (byte)(end.IsEmpty ? _space + 1 : _space)), .. end];
        Span<ulong> prefixes = stackalloc ulong[KeyPrefixes.MaxDepth];
        var levels = new List<RecordCursor>();
        _view.Tables.AddCursors(levels, first, bound, pass, prefixes[..KeyPrefixes.SharedBy(first, bound, prefixes)]);
        foreach (var level in levels) ((LevelCursor)level).ReadAhead(first, bound, moreBytes);
    }

    /// <summary>Whether the active memtable has a record of the key.</summary>
    public bool IsInActiveMemTable(ReadOnlySpan<byte> key) => _view!.Active.Find(key, _state.Index, _space) != null;

    /// <summary>
    /// A cursor on the first record from <paramref name="start"/> on, which ends before <paramref name="end"/> (empty: with the space). It ends with this
    /// context.
    /// </summary>
    /// <param name="nowMs">With a time, the cursor may skip dead records of user keys. Without one, it shows every record.</param>
    public RecordCursor Scan(ReadOnlySpan<byte> start, ReadOnlySpan<byte> end, bool includeOverlay, long? nowMs = null)
    {
        var prefix = nowMs is null ? null : KeyPrefixes.DeepestOf(start, end);
        var isExcluded = prefix is { } hash && _store!.Prefixes.Excludes(hash, _view!, _state.Index);
        var cursor = Open(start, end, includeOverlay, nowMs, isExcluded);
        if (prefix is not null && !isExcluded && !cursor.IsValid) _store!.Prefixes.OnMiss(_view!.Generation);
        return cursor;
    }

    /// <param name="isExcluded">Whether the range is known to have no applied live record.</param>
    private RecordCursor Open(ReadOnlySpan<byte> start, ReadOnlySpan<byte> end, bool includeOverlay, long? nowMs, bool isExcluded)
    {
        // Most partitions have no key of a small listing. They must cost no allocation.
        var view = _view!;
        var fits = Math.Max(start.Length, end.Length) <= MaxStackKeyBytes;
        var first = fits ? stackalloc byte[StorageKey.PrefixBytes + start.Length] : new byte[StorageKey.PrefixBytes + start.Length];
        var bound = fits ? stackalloc byte[StorageKey.PrefixBytes + end.Length] : new byte[StorageKey.PrefixBytes + end.Length];
        StorageKey.WritePrefix(first, _store!.Id, view.Generation, _space);
        StorageKey.WritePrefix(bound, _store.Id, view.Generation, (byte)(end.IsEmpty ? _space + 1 : _space));
        start.CopyTo(first[StorageKey.PrefixBytes..]);
        end.CopyTo(bound[StorageKey.PrefixBytes..]);
        includeOverlay &= view.Detached is not null || _overlayThrough > _state.Index;
        nowMs = nowMs is { } now ? Math.Max(now, _state.TimeMs) : null;
        if (isExcluded || (nowMs is not null && _store.DeadRanges.Cover(start, end, _state.Index, nowMs.Value))) _applied.Clear();
        else CollectApplied(first, bound);
        if (_applied.Count == 0 && !includeOverlay) return s_empty;

        RecordCursor[] stored = [.. _applied];
        _applied.Clear();
        var (prefix, last) = (first[..StorageKey.PrefixBytes].ToArray(), bound.ToArray());
        var sources = new List<RecordCursor>();
        if (includeOverlay && view.Detached is { } detached) sources.Add(new MemTableCursor(detached, prefix, LogIndex.Zero, _detachedThrough));
        if (includeOverlay)
            foreach (var overlay in view.Overlays) sources.Add(new MemTableCursor(overlay, prefix, _state.Index, _overlayThrough));
        RecordCursor applied = new BoundedCursor(stored is [var only] ? only : new MergeCursor(stored), last);

        // Dead ranges know only applied records. So the overlay is merged in above them.
        if (nowMs is { } time) applied = new SkippingCursor(applied, last, _store.DeadRanges, view.Active, _state.Index, time);
        var cursor = sources.Count == 0 ? applied : new BoundedCursor(new MergeCursor([.. sources, applied]), last);
        _cursors.Add(cursor);
        try
        {
            cursor.Seek(first);
            return cursor;
        }
        catch (CorruptionException e)
        {
            Report(e);
            throw;
        }
    }

    /// <summary>Moves a cursor of this context to its next record that is not gone, from before the first when <paramref name="started"/> is false.</summary>
    public bool MoveNext(RecordCursor cursor, ref bool started)
    {
        try
        {
            while (true)
            {
                if (started && cursor.IsValid) cursor.Next();
                started = true;
                if (!cursor.IsValid) return false;
                if (!IsGone(cursor.Info, cursor.Index)) return true;
            }
        }
        catch (CorruptionException e)
        {
            Report(e);
            throw;
        }
    }

    /// <summary>The value a cursor of this context stands on.</summary>
    public ReadOnlySpan<byte> ValueOf(RecordCursor cursor)
    {
        try
        {
            return cursor.Value;
        }
        catch (CorruptionException e)
        {
            Report(e);
            throw;
        }
    }

    /// <summary>Reports a corrupt table. The reader gets the exception itself.</summary>
    public void Report(CorruptionException e) => _store!.Engine.OnCorruption(e, _store.Id);

    /// <summary>A cursor over everything that is applied up to an entry, at its first record. The caller holds the View as long as the cursor.</summary>
    /// <param name="spaces">How many spaces it shows: from the users' on.</param>
    /// <param name="since">The memtables show only records after this entry.</param>
    public static RecordCursor OpenExport(
        View view, PartitionId partition, LogIndex through, byte spaces, BlockAccess access, LogIndex since = default)
    {
        var prefix = StorageKey.Prefix(partition, view.Generation, StorageKey.UserSpace);
        var last = StorageKey.Prefix(partition, view.Generation, spaces);
        var sources = new List<RecordCursor>();
        for (byte space = 0; space < spaces; space++) AddApplied(sources, view, StorageKey.Prefix(partition, view.Generation, space), through, since);
        view.Tables.AddCursors(sources, prefix, last, access);
        var cursor = new BoundedCursor(new MergeCursor(sources), last);
        try
        {
            cursor.Seek(prefix);
            return cursor;
        }
        catch
        {
            cursor.Dispose();
            throw;
        }
    }

    private static ReadContext Rent(PartitionStore store, View view, byte space)
    {
        var context = _free ?? new ReadContext();
        _free = context._nextFree;
        (context._nextFree, context._view, context._store, context._space) = (null, view, store, space);
        StorageKey.WritePrefix(context._storageKey, store.Id, view.Generation, space);
        return context;
    }

    /// <summary>Fills <see cref="_applied"/> with cursors over the memtables and tables that may have keys between two storage keys.</summary>
    private void CollectApplied(ReadOnlySpan<byte> first, ReadOnlySpan<byte> end)
    {
        NoteTableRead();
        Span<ulong> prefixes = stackalloc ulong[KeyPrefixes.MaxDepth];
        prefixes = prefixes[..KeyPrefixes.SharedBy(first, end, prefixes)];
        while (true)
        {
            _applied.Clear();
            for (var at = -1; at < _view!.Frozen.Length; at++)
            {
                var table = at < 0 ? _view.Active : _view.Frozen[at];
                if (table.HasKeyIn(_space, StorageKey.UserKeyOf(first), StorageKey.UserKeyOf(end)))
                    _applied.Add(new MemTableCursor(table, first[..StorageKey.PrefixBytes].ToArray(), default, _state.Index));
            }

            try
            {
                _view.Tables.AddCursors(_applied, first, end, BlockAccess.Cached, prefixes);
                return;
            }
            catch (CorruptionException e)
            {
                Report(e);
                if (!e.IsDispensable) throw;
            }
        }
    }

    private Lookup Find(ReadOnlySpan<byte> key, bool includeOverlay, BlockAccess access, int maxValueBytes, out RecordInfo info, out ReadOnlySpan<byte> value)
    {
        ReleaseHeld();
        var view = _view!;
        var record = includeOverlay && view.Detached is { } detached ? detached.Find(key, _detachedThrough) : null;
        if (record == null && includeOverlay) record = FindInOverlays(view.Overlays, key);
        if (record == null) record = view.Active.Find(key, _state.Index, _space);
        if (record == null) record = FindInFrozen(view.Frozen, key);
        if (record == null) return FindInTables(view, key, access, maxValueBytes, out info, out value);
        info = MemRecord.Info(record);
        value = MemRecord.Value(record);
        if (IsGone(info, new LogIndex(record->Index))) return Lookup.Absent;
        if (value.Length <= maxValueBytes) return Lookup.Found;
        _unreadBytes = value.Length;
        value = default;
        return Lookup.ValueTooLarge;
    }

    private Lookup FindInTables(View view, ReadOnlySpan<byte> key, BlockAccess access, int maxValueBytes, out RecordInfo info, out ReadOnlySpan<byte> value)
    {
        if (key.Length > StorageKey.MaxKeyBytes)
        {
            info = default;
            value = default;
            return Lookup.Absent;
        }

        NoteTableRead();
        key.CopyTo(_storageKey.AsSpan(StorageKey.PrefixBytes));
        var storageKey = _storageKey.AsSpan(0, StorageKey.PrefixBytes + key.Length);
        var lookup = view.Tables.Find(storageKey, access, maxValueBytes, out var index, out info, out value, out _unreadBytes, out _held);
        return lookup is Lookup.Found or Lookup.ValueTooLarge && IsGone(info, index) ? Lookup.Absent : lookup;
    }

    private void NoteTableRead()
    {
        if (_space == StorageKey.UserSpace) _store!.Engine.Burst.OnRead();
    }

    private bool IsGone(in RecordInfo info, LogIndex index) => info.IsGone(index, _view!.GcHorizon, _state.TimeMs);

    private void ReleaseHeld()
    {
        _held.Release();
        _held = default;
    }

    private static void AddApplied(List<RecordCursor> sources, View view, byte[] prefix, LogIndex through, LogIndex after = default)
    {
        sources.Add(new MemTableCursor(view.Active, prefix, after, through));
        foreach (var table in view.Frozen) sources.Add(new MemTableCursor(table, prefix, after, through));
    }

    private MemRecord* FindInOverlays(PartitionMemTable[] overlays, ReadOnlySpan<byte> key)
    {
        // The overlay keeps applied entries for a while. Searching them would cost as much as the read itself.
        if (_overlayThrough <= _state.Index) return null;
        foreach (var overlay in overlays)
        {
            var record = overlay.Find(key, _overlayThrough);
            if (record != null && record->Index > _state.Index.Value) return record;
        }

        return null;
    }

    private MemRecord* FindInFrozen(PartitionMemTable[] frozen, ReadOnlySpan<byte> key)
    {
        foreach (var table in frozen)
        {
            var record = table.Find(key, _state.Index, _space);
            if (record != null) return record;
        }

        return null;
    }
}
