using KvStore.Core.Primitives;

namespace KvStore.Core.Storage.Wal;

/// <summary>
/// Gathers encoded records for one <see cref="WriteAheadLog.Submit"/>. One shard owns the buffer, and uses it again and again. Not thread-safe. All
/// records of a buffer become durable together, or none does.
/// </summary>
internal sealed class WalWriteBuffer
{
    private const int InitialBytes = 16 * 1024;
    private const int KeptBytes = 1 << 20;

    /// <summary>Where the data of an entry stands in a batch that begins with it.</summary>
    public const int LargeDataAt = BatchHeader.Bytes + WalRecordHeader.Bytes + WalRecordHeader.EntryPrefixBytes;

    /// <summary>For the rest of the last page, and for a small record or two.</summary>
    public const int SpaceBehindLarge = 2 * WalFormat.PageBytes;

    /// <summary>Space for the header of a batch, then the records: so the log can take the array over instead of copying it.</summary>
    private byte[] _bytes = new byte[InitialBytes];

    /// <summary>Records in the buffer.</summary>
    public int Count { get; private set; }

    /// <summary>Their encoded size.</summary>
    public int Bytes { get; private set; }

    internal ReadOnlySpan<byte> Encoded => _bytes.AsSpan(BatchHeader.Bytes, Bytes);

    /// <summary>
    /// Whether the buffer has a large entry. Its array is then not used again. Other entries should go into the next buffer, because this one has
    /// hardly any space left.
    /// </summary>
    public bool HoldsLarge { get; private set; }

    /// <summary>Adds a log entry and returns its ordinal in this buffer, which is the position of its address in what Submit fills.</summary>
    public int AddEntry(PartitionId partition, Term term, LogIndex index, ReadOnlySpan<byte> payload)
    {
        var record = Reserve(checked(WalRecordHeader.EntryPrefixBytes + payload.Length));
        RecordPayload.SetNumber(record[WalRecordHeader.Bytes..], 0, term.Value);
        RecordPayload.SetNumber(record[WalRecordHeader.Bytes..], 1, index.Value);
        payload.CopyTo(record[(WalRecordHeader.Bytes + WalRecordHeader.EntryPrefixBytes)..]);
        return Complete(record, WalRecordType.Entry, partition);
    }

    /// <summary>
    /// An array for the data of a large entry, with space around it for what the log writes there. The data belongs at <see cref="LargeDataAt"/>.
    /// </summary>
    public static byte[] NewLarge(int dataBytes) => GC.AllocateUninitializedArray<byte>(LargeDataAt + dataBytes + SpaceBehindLarge);

    /// <summary>
    /// As <see cref="AddEntry"/>, for a large entry in an empty buffer. Returns the data at its new place. That memory no longer changes, so callers
    /// may keep it without a copy.
    /// </summary>
    /// <param name="partition">The partition of the entry.</param>
    /// <param name="term">The term of the entry.</param>
    /// <param name="index">The index of the entry.</param>
    /// <param name="payload">The data.</param>
    /// <param name="around">An array that the log may have. If the data stands in it as in one of <see cref="NewLarge"/>, it is not copied.</param>
    public ReadOnlyMemory<byte> AddLargeEntry(PartitionId partition, Term term, LogIndex index, ReadOnlySpan<byte> payload, byte[]? around = null)
    {
        Invariant.Check(Count == 0);
        var isInPlace = around?.Length >= LargeDataAt + payload.Length + SpaceBehindLarge && around.AsSpan(LargeDataAt, payload.Length) == payload;
        _bytes = isInPlace ? around! : NewLarge(payload.Length);
        AddEntry(partition, term, index, payload); // What is copied to where it stands costs nothing.
        HoldsLarge = true;
        return _bytes.AsMemory(LargeDataAt, payload.Length);
    }

    public int AddHardState(PartitionId partition, HardStateRecord state) =>
        AddNumbers(WalRecordType.HardState, partition, state.Term.Value, state.Vote, state.Commit.Value);

    /// <summary>The entry at <paramref name="from"/> and all later ones are gone.</summary>
    public int AddTruncate(PartitionId partition, LogIndex from) => AddNumbers(WalRecordType.Truncate, partition, from.Value);

    /// <summary>
    /// The partition's state is now that of a snapshot at (index, term), which is durable in the storage engine. All entries in the log are gone, and
    /// the log continues after the snapshot.
    /// </summary>
    public int AddAppliedSnapshot(PartitionId partition, LogIndex index, Term term) =>
        AddNumbers(WalRecordType.AppliedSnapshot, partition, index.Value, term.Value);

    /// <summary>A write that this node keeps until it is merged into the partition's log.</summary>
    /// <param name="partition">The partition of the write.</param>
    /// <param name="time">Names it, together with the node.</param>
    /// <param name="seen">The last entry of the partition's log that its author may have known.</param>
    /// <param name="replaced">The time of an earlier write that need not be kept any more; 0 for none.</param>
    /// <param name="operations">As in a log entry.</param>
    public int AddDetachedWrite(PartitionId partition, ulong time, LogIndex seen, ulong replaced, ReadOnlySpan<byte> operations)
    {
        var record = Reserve(checked(WalRecordHeader.DetachedPrefixBytes + operations.Length));
        RecordPayload.SetNumber(record[WalRecordHeader.Bytes..], 0, time);
        RecordPayload.SetNumber(record[WalRecordHeader.Bytes..], 1, seen.Value);
        RecordPayload.SetNumber(record[WalRecordHeader.Bytes..], 2, replaced);
        operations.CopyTo(record[(WalRecordHeader.Bytes + WalRecordHeader.DetachedPrefixBytes)..]);
        return Complete(record, WalRecordType.DetachedWrite, partition);
    }

    /// <summary>The log may drop the partition's detached writes up to <paramref name="through"/>.</summary>
    public int AddDetachedRelease(PartitionId partition, Lsn through) => AddNumbers(WalRecordType.DetachedRelease, partition, through.Value);

    /// <summary>Adds a record with any payload.</summary>
    /// <exception cref="ArgumentException">The payload is too short for its type.</exception>
    public int Add(WalRecordType type, PartitionId partition, ReadOnlySpan<byte> payload)
    {
        if (payload.Length < RecordPayload.MinimumBytes(type))
            throw new ArgumentException($"a {type} record needs {RecordPayload.MinimumBytes(type)} bytes", nameof(payload));
        var record = Reserve(payload.Length);
        payload.CopyTo(record[WalRecordHeader.Bytes..]);
        return Complete(record, type, partition);
    }

    /// <summary>Empties the buffer. Submit does this itself.</summary>
    public void Clear()
    {
        Count = Bytes = 0;
        if (HoldsLarge || _bytes.Length > KeptBytes) _bytes = new byte[InitialBytes];
        HoldsLarge = false;
    }

    /// <summary>
    /// Gives away the array if it would not be used again. It has space for the header of a batch in front of the records. Otherwise the records must
    /// be copied.
    /// </summary>
    internal bool TryDetach(out byte[] bytes)
    {
        bytes = _bytes;
        if (!HoldsLarge && Bytes < KeptBytes) return false;
        (_bytes, HoldsLarge) = (new byte[InitialBytes], false);
        return true;
    }

    private int AddNumbers(WalRecordType type, PartitionId partition, params ReadOnlySpan<ulong> numbers)
    {
        var record = Reserve(8 * numbers.Length);
        for (var i = 0; i < numbers.Length; i++) RecordPayload.SetNumber(record[WalRecordHeader.Bytes..], i, numbers[i]);
        return Complete(record, type, partition);
    }

    private Span<byte> Reserve(int payloadBytes)
    {
        var size = checked(WalRecordHeader.Bytes + payloadBytes);
        var needed = checked(BatchHeader.Bytes + Bytes + size);
        if (needed > _bytes.Length) Array.Resize(ref _bytes, (int)Math.Min(Array.MaxLength, Math.Max(WalFormat.AlignUp(needed), 2L * _bytes.Length)));
        return _bytes.AsSpan(BatchHeader.Bytes + Bytes, size);
    }

    private int Complete(Span<byte> record, WalRecordType type, PartitionId partition)
    {
        WalRecordHeader.Write(record, type, partition);
        Bytes += record.Length;
        return Count++;
    }
}
