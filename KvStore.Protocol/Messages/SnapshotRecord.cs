using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>One record of a snapshot. It has the same bytes in the reply of a node and in a file. Valid as long as these bytes.</summary>
/// <remarks>
/// <code>
/// u8 flags (1 deletion, 2 expires, 16 extension), u16 key length, u32 value length, u64 written at,
/// [u64 expires at], [u16 n + n bytes extension], key, value
/// </code>
/// Times are milliseconds since the Unix epoch. An extension consists of fields: u8 tag, u16 length, bytes. Fields with a tag from 128 on can be passed over.
/// </remarks>
internal readonly ref struct SnapshotRecord
{
    /// <summary>The most bytes beside key, value and extension.</summary>
    public const int HeadBytes = 1 + 2 + 4 + 8 + 8;

    private const byte DeletionFlag = 1;
    private const byte ExpiresFlag = 2;
    private const byte ExtensionFlag = 16;
    private const byte FirstOptionalTag = 128;

    public required ReadOnlySpan<byte> Key { get; init; }

    public required ReadOnlySpan<byte> Value { get; init; }

    public required ulong WrittenAtMs { get; init; }

    /// <summary>0 = never.</summary>
    public required ulong ExpiresAtMs { get; init; }

    /// <summary>Whether the key has no record any more. Only increments have deletions.</summary>
    internal bool IsDeletion { get; init; }

    internal void Write(ref WireWriter writer)
    {
        writer.UInt8((byte)((ExpiresAtMs == 0 ? 0 : ExpiresFlag) | (IsDeletion ? DeletionFlag : 0)));
        writer.UInt16(checked((ushort)Key.Length));
        writer.UInt32((uint)Value.Length);
        writer.UInt64(WrittenAtMs);
        if (ExpiresAtMs != 0) writer.UInt64(ExpiresAtMs);
        writer.Bytes(Key);
        writer.Bytes(Value);
    }

    /// <summary>Takes the first record off the bytes. False if there is none.</summary>
    /// <exception cref="SnapshotException">The bytes end within the record, or it belongs to a newer release.</exception>
    public static bool TryTake(scoped ref ReadOnlySpan<byte> bytes, out SnapshotRecord record)
    {
        record = default;
        if (bytes.IsEmpty) return false;
        try
        {
            var reader = new WireReader(bytes);
            var (keyBytes, valueBytes, writtenAtMs, expiresAtMs) = ReadHead(ref reader);
            record = new SnapshotRecord
            {
                Key = bytes.Slice(reader.Position, reader.ReadBytes(keyBytes).Length),
                Value = bytes.Slice(reader.Position, reader.ReadBytes(valueBytes).Length),
                WrittenAtMs = writtenAtMs,
                ExpiresAtMs = expiresAtMs,
                IsDeletion = (bytes[0] & DeletionFlag) != 0,
            };
            bytes = bytes[reader.Position..];
            return true;
        }
        catch (WireException)
        {
            throw new SnapshotException("the records end within one");
        }
    }

    private static (int KeyBytes, int ValueBytes, ulong WrittenAtMs, ulong ExpiresAtMs) ReadHead(ref WireReader reader)
    {
        var flags = reader.ReadUInt8();
        if ((flags & ~(DeletionFlag | ExpiresFlag | ExtensionFlag)) != 0) throw NewerRelease($"flags 0x{flags:x2}");
        var keyBytes = reader.ReadUInt16();
        var valueBytes = reader.ReadUInt32();
        if (keyBytes is 0 or > Limits.KeyBytes || valueBytes > Limits.ValueBytes)
            throw new SnapshotException($"a record has a key of {keyBytes} bytes and a value of {valueBytes}");
        var writtenAtMs = reader.ReadUInt64();
        var expiresAtMs = (flags & ExpiresFlag) == 0 ? 0 : reader.ReadUInt64();
        if ((flags & ExtensionFlag) != 0) PassExtension(reader.ReadBytes16());
        return (keyBytes, (int)valueBytes, writtenAtMs, expiresAtMs);
    }

    private static void PassExtension(ReadOnlySpan<byte> extension)
    {
        var reader = new WireReader(extension);
        while (reader.Remaining > 0)
        {
            if (reader.ReadUInt8() is < FirstOptionalTag and var tag) throw NewerRelease($"the field {tag}");
            reader.ReadBytes16();
        }
    }

    private static SnapshotException NewerRelease(string what) => new($"a record has {what}, which only a newer release of kvd understands");
}
