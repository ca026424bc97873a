using KvStore.Core.Primitives;

namespace KvStore.Core.Storage.MemTable;

/// <summary>
/// The newest records of one partition, or its overlay. One writer. Readers see what was published. It needs almost no memory before the first
/// record. References are counted, and the memory is freed when the last View that uses it is gone.
/// </summary>
internal sealed unsafe class PartitionMemTable(ChunkPool pool, AppliedState state)
{
    /// <summary>About what a table stores of a record besides its key and value.</summary>
    private const int HeaderBytes = 16;

    private readonly AppliedCell _published = Filled(state);
    private Arena? _arena;
    private HashedKeys? _keys;

    // The keys of the system records.
    private HashedKeys? _systemKeys;
    private int _references = 1;
    private long _puts;
    private long _putBytes;

    /// <summary>The last entry that readers see.</summary>
    public AppliedCell Published => _published;

    /// <summary>The greatest index in the table, published or not. Writer only.</summary>
    public LogIndex LastIndex { get; private set; }

    private Arena OwnArena => _arena ??= new Arena(pool);

    public bool IsEmpty => KeysOf(StorageKey.UserSpace) is null && KeysOf(StorageKey.SystemSpace) is null;

    /// <summary>Bytes of memory taken.</summary>
    public long Bytes => _arena?.Bytes ?? 0;

    /// <summary>About how large the newest records of all keys are, if each is as large as the average put.</summary>
    public long RecordBytes =>
        ((_putBytes / Math.Max(1, _puts)) + HeaderBytes) * ((_keys?.Count ?? 0) + (_systemKeys?.Count ?? 0));

    /// <summary>Writer only. The records of a key come in the order of their indexes. If two have the same, the later one counts.</summary>
    public void Put(LogIndex index, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, in RecordInfo info, byte space = StorageKey.UserSpace)
    {
        ref var keys = ref space == StorageKey.UserSpace ? ref _keys : ref _systemKeys;
        if (keys is null) Volatile.Write(ref keys, new HashedKeys(OwnArena));
        keys.Put(index.Value, key, value, info);
        _puts++;
        _putBytes += key.Length + value.Length;
        LastIndex = LogIndex.Max(LastIndex, index);
    }

    /// <summary>Puts the newest record of each key that is not newer than an entry into another table, of which the caller is the writer.</summary>
    public void CopyTo(PartitionMemTable other, LogIndex through)
    {
        for (var key = _keys is null ? null : _keys.Last; key != null; key = key->Before)
        {
            var record = MemKey.Find(key, through.Value);
            if (record != null) other.Put(new LogIndex(record->Index), MemKey.Bytes(key), MemRecord.Value(record), MemRecord.Info(record));
        }
    }

    /// <summary>Writer only. The next values are not copied if they stand in this array, which must not change any more.</summary>
    public void Lend(byte[] array) => OwnArena.Lend(array);

    /// <summary>The newest record of the key that is not newer than <paramref name="at"/>, or null.</summary>
    public MemRecord* Find(ReadOnlySpan<byte> key, LogIndex at, byte space = StorageKey.UserSpace) =>
        KeysOf(space) is { } keys ? keys.Find(key, at.Value) : null;

    /// <summary>
    /// Whether an entry after <paramref name="index"/> wrote a user key from <paramref name="start"/> up to <paramref name="end"/> (exclusive).
    /// </summary>
    public bool HasWriteAfter(LogIndex index, ReadOnlySpan<byte> start, ReadOnlySpan<byte> end)
    {
        var keys = Sort(StorageKey.UserSpace);
        var place = keys.Find(start);
        for (MemKey* key; (key = keys.At(ref place)) != null && MemKey.Bytes(key).SequenceCompareTo(end) < 0; place.Offset++)
            if (MemKey.Find(key, ulong.MaxValue)->Index > index.Value) return true;
        return false;
    }

    /// <summary>Whether it has a key from <paramref name="start"/> up to <paramref name="end"/> (exclusive; empty: to the last key).</summary>
    public bool HasKeyIn(byte space, ReadOnlySpan<byte> start, ReadOnlySpan<byte> end)
    {
        if (KeysOf(space) is not { } hashed || !hashed.MayHaveKeyIn(start, end)) return false;
        var keys = hashed.Sort();
        var place = keys.Find(start);
        var first = keys.At(ref place);
        return first != null && (end.IsEmpty || MemKey.Bytes(first).SequenceCompareTo(end) < 0);
    }

    /// <summary>All keys of a space in order.</summary>
    public SortedKeys Sort(byte space) => KeysOf(space)?.Sort() ?? SortedKeys.None;

    /// <summary>Only while the caller owns a reference.</summary>
    public void AddReference() => Interlocked.Increment(ref _references);

    public void Release()
    {
        var left = Interlocked.Decrement(ref _references);
        Invariant.Check(left >= 0);
        if (left == 0) _arena?.Free();
    }

    private HashedKeys? KeysOf(byte space) => space switch
    {
        StorageKey.UserSpace => Volatile.Read(ref _keys),
        StorageKey.SystemSpace => Volatile.Read(ref _systemKeys),
        _ => null,
    };

    private static AppliedCell Filled(in AppliedState state)
    {
        var cell = new AppliedCell();
        cell.Set(state);
        return cell;
    }
}
