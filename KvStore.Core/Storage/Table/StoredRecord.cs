using KvStore.Core.Primitives;

namespace KvStore.Core.Storage.Table;

/// <summary>
/// The payload of an entry in a data block: the record header, and then the value, or the size of the value and the address of its block.
/// </summary>
/// <param name="ValueAt">Where the value begins in the payload, if it is there.</param>
/// <param name="ValueBlock">The block that holds only the value. Null if the value is in the payload.</param>
internal readonly record struct StoredRecord(LogIndex Index, RecordInfo Info, int ValueAt, int ValueBytes, BlockAddress? ValueBlock)
{
    public const int MaxHeadBytes = RecordHeader.MaxBytes + (3 * Varint.MaxBytes);

    /// <summary>Writes a record whose value has its own block. Returns the number of bytes.</summary>
    public static int Write(Span<byte> destination, LogIndex index, in RecordInfo info, int valueBytes, BlockAddress valueBlock)
    {
        var at = RecordHeader.Write(destination, index, info);
        RecordHeader.SetValueApart(destination);
        at += Varint.Write(destination[at..], (ulong)valueBytes);
        at += Varint.Write(destination[at..], (ulong)valueBlock.Offset);
        return at + Varint.Write(destination[at..], (ulong)valueBlock.Length);
    }

    /// <exception cref="FormatException">This is not a record.</exception>
    public static StoredRecord Read(ReadOnlySpan<byte> payload)
    {
        var at = 0;
        if (!RecordHeader.TryRead(payload, ref at, out var index, out var info, out var isApart))
            throw new FormatException("a record header is broken, or of a newer release");
        if (!isApart) return new StoredRecord(index, info, at, payload.Length - at, null);
        if (!Varint.TryReadLength(payload, ref at, TableFormat.MaxBlockBytes, out var bytes)) throw new FormatException("the size of a value is broken");
        return new StoredRecord(index, info, at, bytes, TableReader.AddressIn(payload[at..]));
    }
}
