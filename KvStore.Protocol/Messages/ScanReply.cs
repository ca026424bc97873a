using System.Buffers;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>
/// The reply to a scan. The records come first and end with a length of 0, so that a server can write them as it finds them.
/// <code>
/// each record: u32 length of what follows, u16 key length, u32 value length, revision, u64 expires at ms (0 never), key, value, u64 lease or nothing
/// u32 0
/// u8 flags (1 more, 2 a staleness bound is known, 4 detached, 8 the first record is too large), u8 achieved consistency, u64 staleness ms,
/// u16 n + n bytes cursor, list of servers, each: u16 node, u16 partitions
/// </code>
/// </summary>
internal static class ScanReply
{
    /// <summary>The size of a record without key and value.</summary>
    private const int FixedSize = 2 + 4 + WireRevision.Size + 8;

    public static void AppendRecord(ref WireWriter writer, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, in WireRevision revision, ulong? expiresAtMs) =>
        AppendRecord(ref writer, key, value, revision, expiresAtMs, lease: 0);

    public static void AppendRecord(
        ref WireWriter writer, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, in WireRevision revision, ulong? expiresAtMs, ulong lease)
    {
        writer.UInt32((uint)(SizeOf(key.Length + value.Length, lease) - sizeof(uint)));
        writer.UInt16(checked((ushort)key.Length));
        writer.UInt32((uint)value.Length);
        revision.Write(ref writer);
        writer.UInt64(expiresAtMs ?? 0);
        writer.Bytes(key);
        writer.Bytes(value);
        if (lease != 0) writer.UInt64(lease);
    }

    /// <summary>Ends the records, and adds everything else of <paramref name="page"/>. Then call <see cref="WireWriter.Complete"/>.</summary>
    public static void End(ref WireWriter writer, ScanPage page)
    {
        writer.UInt32(0);
        writer.UInt8((byte)((page.More ? 1 : 0) | (page.StalenessMs is null ? 0 : 2) | (page.Detached ? 4 : 0) | (page.IsTooLarge ? 8 : 0)));
        writer.UInt8((byte)page.Achieved);
        writer.UInt64(page.StalenessMs ?? 0);
        writer.Bytes16(page.Cursor.Span);
        writer.List(page.Served, static (ref WireWriter element, ScanServer server) =>
        {
            element.UInt16(server.Node);
            element.UInt16(server.Partitions);
        });
    }

    public static void Encode(IBufferWriter<byte> output, ScanPage page)
    {
        var writer = new WireWriter(output);
        foreach (var record in page.Records) AppendRecord(ref writer, record.Key.Span, record.Value.Span, record.Revision, record.ExpiresAtMs, record.Lease);
        End(ref writer, page);
        writer.Complete();
    }

    /// <summary>Copies the body once. Keys and values are slices of this copy.</summary>
    /// <exception cref="WireException">Truncated or malformed.</exception>
    public static ScanPage Decode(ReadOnlySpan<byte> body) =>
        DecodeInPlace(body.ToArray(), static count => new ScanRecord[count]);

    /// <summary>Keys, values and the cursor are slices of the body.</summary>
    /// <param name="allocate">Returns room for exactly so many records.</param>
    /// <exception cref="WireException">Truncated or malformed.</exception>
    public static ScanPage DecodeInPlace(ReadOnlyMemory<byte> body, Func<int, ArraySegment<ScanRecord>> allocate)
    {
        var count = 0;
        for (var counter = WireReader.OpenAtEnd(body.Span); !counter.ReadBytes32().IsEmpty;)
        {
            if (++count > Limits.ScanRecords)
                throw new WireException(WireError.Malformed, $"a page of more than {Limits.ScanRecords} records");
        }

        var records = allocate(count);
        var reader = WireReader.OpenAtEnd(body.Span);
        foreach (ref var record in records.AsSpan())
            record = RecordIn(body.Slice(reader.Position + sizeof(uint), reader.ReadBytes32().Length));
        _ = reader.ReadUInt32();
        return ReadTail(ref reader, body, records);
    }

    /// <summary>The size of an encoded record with its length field.</summary>
    internal static int SizeOf(int keyAndValueBytes, ulong lease) => sizeof(uint) + FixedSize + keyAndValueBytes + (lease == 0 ? 0 : sizeof(ulong));

    /// <summary>Decodes a record without its length field. Key and value are slices of the bytes.</summary>
    internal static ScanRecord RecordIn(ReadOnlyMemory<byte> bytes)
    {
        var record = WireReader.OpenAtEnd(bytes.Span);
        var keyLength = record.ReadUInt16();
        var valueLength = record.ReadUInt32();
        var revision = WireRevision.Read(ref record);
        var expiresAtMs = record.ReadUInt64();
        var key = bytes.Slice(record.Position, record.ReadBytes(keyLength).Length);
        var value = bytes.Slice(record.Position, record.ReadBytes((int)Math.Min(valueLength, int.MaxValue)).Length);
        return new ScanRecord(key, value, revision, expiresAtMs == 0 ? null : expiresAtMs) { Lease = record.ReadUInt64() };
    }

    private static ScanPage ReadTail(ref WireReader reader, ReadOnlyMemory<byte> body, ArraySegment<ScanRecord> records)
    {
        var flags = reader.ReadUInt8();
        var achieved = (ReadConsistency)reader.ReadUInt8();
        var stalenessMs = reader.ReadUInt64();
        var cursorLength = reader.ReadUInt16();
        var cursor = body.Slice(reader.Position, reader.ReadBytes(cursorLength).Length);
        return new ScanPage
        {
            Records = records,
            More = (flags & 1) != 0,
            StalenessMs = (flags & 2) != 0 ? stalenessMs : null,
            Detached = (flags & 4) != 0,
            IsTooLarge = (flags & 8) != 0,
            Achieved = achieved,
            Cursor = cursor,
            Served = reader.ReadList(static (ref WireReader element) => new ScanServer(element.ReadUInt16(), element.ReadUInt16()), 1000),
        };
    }
}
