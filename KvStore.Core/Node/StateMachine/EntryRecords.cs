using KvStore.Core.Io;
using KvStore.Core.Primitives;
using KvStore.Core.Storage;

namespace KvStore.Core.Node.StateMachine;

/// <summary>
/// The records that one entry needs, read from the tables because not all were in memory. The shard creates this object, another thread reads the
/// records, and then the shard uses them.
/// </summary>
/// <remarks>
/// The records are read while the entry is the next to be applied. So they are valid whatever the cache, a flush or a compaction does meanwhile: they
/// show the keys at the applied index, which does not move.
/// </remarks>
internal sealed class EntryRecords
{
    private readonly byte[]?[] _keys;
    private readonly RecordInfo?[] _found;
    private readonly bool _includeOverlay;
    private readonly bool _isSystem;
    private readonly byte[]? _id;

    /// <param name="index">The entry's, if it has one.</param>
    /// <param name="payload">A Write or a Merge.</param>
    /// <param name="isAwaited">See <see cref="PartitionStateMachine.LooksAtRecord"/>.</param>
    /// <param name="includeOverlay">Whether acknowledged writes also count, not only applied ones.</param>
    public EntryRecords(LogIndex index, ReadOnlySpan<byte> payload, bool isAwaited, bool includeOverlay = false)
    {
        Index = index;
        _includeOverlay = includeOverlay;
        var header = EntryHeader.Read(payload);
        _isSystem = header.IsSystem;
        if (header.HasId) _id = IdempotencyTable.KeyOf(EntryId.Read(payload).Id, stackalloc byte[IdempotencyTable.MaxKeyBytes]).ToArray();
        if (header.Kind == EntryKind.Merge) Merge = new MergeRecords(payload);
        var keys = new List<byte[]?>();
        if (Merge is null)
            foreach (var operation in EntryOperations.Of(payload)) keys.Add(PartitionStateMachine.LooksAtRecord(operation, isAwaited || header.HasId) ? operation.Key.ToArray() : null);
        _keys = [.. keys];
        _found = new RecordInfo?[_keys.Length];
    }

    public LogIndex Index { get; }

    /// <summary>What a Merge depends on. Null for a Write.</summary>
    public MergeRecords? Merge { get; }

    /// <summary>What became of the first request with the entry's idempotency id. Null if this is the first.</summary>
    public FirstVerdict? First { get; private set; }

    /// <summary>The shard sets this when it hears that <see cref="Read"/> has ended.</summary>
    public bool IsRead { get; set; }

    /// <summary>Why the records could not be read.</summary>
    public CorruptionException? Corruption { get; private set; }

    /// <summary>Whether the reason will pass (<see cref="DiskException.IsShortage"/>), so that they must be read again.</summary>
    public bool MustReadAgain { get; private set; }

    /// <summary>Whether all records that an entry needs can now be found without the disk.</summary>
    public static bool AreInMemory(PartitionStore store, ReadOnlySpan<byte> payload, bool isAwaited)
    {
        if (payload[0] == (byte)EntryKind.Merge) return MergeRecords.FromMemory(store, payload) is not null;
        var hasId = EntryHeader.MarksId(payload);
        if (hasId && !IdempotencyTable.TryFind(store, IdempotencyTable.KeyOf(EntryId.Read(payload).Id, stackalloc byte[IdempotencyTable.MaxKeyBytes]), mayWait: false, out _)) return false;
        using var view = PartitionStateMachine.RecordsOf(payload, store);
        foreach (var operation in EntryOperations.Of(payload))
        {
            if (PartitionStateMachine.LooksAtRecord(operation, isAwaited || hasId) && view.FindInMemory(operation.Key, includeOverlay: false, out _) == Lookup.NeedsDisk)
                return false;
        }

        return true;
    }

    /// <summary>Reads the records as of the applied state. Blocks on the disk.</summary>
    public void Read(PartitionStore store)
    {
        (Corruption, MustReadAgain) = (null, false);
        try
        {
            Merge?.TryRead(store, mayWait: true);
            if (_id is not null && IdempotencyTable.TryFind(store, _id, mayWait: true, out var first)) First = first;
            using var view = _isSystem ? store.PinSystem() : store.Pin();
            for (var i = 0; i < _keys.Length; i++)
                if (_keys[i] is { } key) _found[i] = view.TryGet(key, _includeOverlay, out var info) ? info : null;
        }
        catch (IOException cause) when (cause is CorruptionException or DiskException)
        {
            Corruption = CorruptionException.Of(cause);
            MustReadAgain = Corruption is null;
        }
    }

    /// <summary>The record with the key of an operation. This may be a tombstone. False if there is none.</summary>
    /// <param name="operation">Its position in the entry, from 0.</param>
    public bool TryGet(int operation, out RecordInfo info)
    {
        Invariant.Check(IsRead && Corruption is null && _keys[operation] is not null);
        info = _found[operation].GetValueOrDefault();
        return _found[operation] is not null;
    }
}
