using KvStore.Core.Io;

namespace KvStore.Core.Storage.Table;

/// <summary>Finds the record to which a byte of a table's file belongs. It reads no large value, and bypasses the cache.</summary>
internal static class RecordAtOffset
{
    /// <summary>Indexes and filters count for a record near them.</summary>
    /// <exception cref="CorruptionException">A block is corrupt.</exception>
    /// <exception cref="FormatException">The structure of a block is broken.</exception>
    public static (byte[] Key, StoredRecord Record) Read(TableReader table, long offset)
    {
        var address = DataBlockOf(table, offset);
        using var block = new BlockCursor();
        block.Open(table.ReadUncached(address, BlockKind.Data));
        long contentBytes = 0;
        for (block.SeekFirst(); block.IsValid; block.Next())
        {
            // The large values of a block's records stand before it.
            var record = StoredRecord.Read(block.Payload);
            if (record.ValueBlock is { } value && offset < value.Offset + value.Length) return (KeyOf(block), record);
            contentBytes += block.Key.Length + block.Payload.Length;
        }

        var storedBytes = Math.Max(1, address.Length);
        var restBytes = Math.Abs(offset - address.Offset) % storedBytes * contentBytes / storedBytes;
        for (block.SeekFirst(); block.IsValid; block.Next())
        {
            restBytes -= block.Key.Length + block.Payload.Length;
            if (restBytes < 0) return (KeyOf(block), StoredRecord.Read(block.Payload));
        }

        throw new FormatException("a data block is empty");
    }

    private static byte[] KeyOf(BlockCursor block) =>
        block.Key.Length > StorageKey.PrefixBytes ? block.Key.ToArray() : throw new FormatException("a key is too short");

    private static BlockAddress DataBlockOf(TableReader table, long offset)
    {
        BlockAddress address = default;
        using BlockCursor top = new(), index = new();
        top.Open(table.TopIndex);
        for (top.SeekFirst(); top.IsValid; top.Next())
        {
            index.Open(table.ReadUncached(TableReader.AddressIn(top.Payload), BlockKind.Index));
            for (index.SeekFirst(); index.IsValid; index.Next())
            {
                address = TableReader.AddressIn(index.Payload);
                if (offset < address.Offset + address.Length) return address;
            }
        }

        return address;
    }
}
