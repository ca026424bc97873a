using System.Buffers.Binary;
using K4os.Compression.LZ4;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.SnapshotFiles;

/// <summary>Some records of one partition, in key order, as a block of a snapshot file.</summary>
/// <remarks>
/// <code>u16 partition, u16 attempt, u32 number from 0, u32 size of the records, LZ4 block</code>
/// If the rest of the body has just that size, it is the records themselves.
/// </remarks>
internal static class SnapshotPart
{
    internal const int HeadBytes = 2 + 2 + 4 + 4;

    /// <summary>Compresses the records into a buffer, which <see cref="SnapshotWriter.Append"/> takes. Any thread.</summary>
    public static void Pack(FrameBuffer part, ushort partition, ushort attempt, uint number, ReadOnlySpan<byte> records)
    {
        const int start = SnapshotBlock.HeadBytes + HeadBytes;
        part.Clear();
        var block = part.GetSpan(start + records.Length);
        var head = block[SnapshotBlock.HeadBytes..];
        BinaryPrimitives.WriteUInt16LittleEndian(head, partition);
        BinaryPrimitives.WriteUInt16LittleEndian(head[2..], attempt);
        BinaryPrimitives.WriteUInt32LittleEndian(head[4..], number);
        BinaryPrimitives.WriteUInt32LittleEndian(head[8..], (uint)records.Length);
        var packed = records.Length > 1 ? LZ4Codec.Encode(records, block.Slice(start, records.Length - 1)) : 0;
        if (packed <= 0) records.CopyTo(block[start..]);
        part.Advance(start + (packed <= 0 ? records.Length : packed));
    }

    /// <summary>The records. <paramref name="buffer"/> is replaced if it is too small.</summary>
    internal static ReadOnlySpan<byte> Unpack(ReadOnlySpan<byte> body, ref byte[] buffer)
    {
        var size = BinaryPrimitives.ReadUInt32LittleEndian(body[8..]);
        var packed = body[HeadBytes..];
        if (size == packed.Length) return packed;
        if (size > SnapshotBlock.MaxBodyBytes) throw new SnapshotException($"a part has {size} bytes of records");
        if (buffer.Length < size) buffer = GC.AllocateUninitializedArray<byte>((int)size);
        return Lz4Block.TryDecode(packed, buffer.AsSpan(0, (int)size))
            ? buffer.AsSpan(0, (int)size)
            : throw new SnapshotException("a part cannot be decompressed");
    }
}
