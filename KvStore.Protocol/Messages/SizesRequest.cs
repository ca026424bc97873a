using System.Buffers;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>
/// Asks the primary of a partition to count the next part of the records with a prefix.
/// <code>u16 partition, bytes16 prefix, bytes16 cursor, and with the partition's highest bit: bytes8 separator</code>
/// </summary>
/// <param name="Cursor">Empty, or <see cref="SizesReply.Next"/> of the part before.</param>
internal sealed record SizesRequest(ushort Partition, ReadOnlyMemory<byte> Prefix, ReadOnlyMemory<byte> Cursor = default)
{
    public const int MaxSeparatorBytes = byte.MaxValue;

    /// <summary>A flag in the partition. Without it, the separator is a slash.</summary>
    private const ushort WithSeparator = 0x8000;

    /// <summary>What ends the name of a folder. It is not empty.</summary>
    public byte[] Separator { get; init; } = [(byte)'/'];

    public bool HasOtherSeparator => Separator is not [(byte)'/'];

    public void Encode(IBufferWriter<byte> output)
    {
        var writer = new WireWriter(output);
        writer.UInt16(HasOtherSeparator ? (ushort)(Partition | WithSeparator) : Partition);
        writer.Bytes16(Prefix.Span);
        writer.Bytes16(Cursor.Span);
        if (HasOtherSeparator) writer.Bytes8(Separator);
        writer.Complete();
    }

    /// <exception cref="WireException">Truncated or malformed.</exception>
    public static SizesRequest Decode(ReadOnlySpan<byte> body)
    {
        var reader = new WireReader(body);
        var head = reader.ReadUInt16();
        var request = new SizesRequest(
            (ushort)(head & ~WithSeparator), reader.ReadBytes16().ToArray(), reader.ReadBytes16().ToArray());
        if ((head & WithSeparator) != 0) request = request with { Separator = reader.ReadBytes8().ToArray() };
        reader.End();
        if (request.Separator is []) throw new WireException(WireError.Malformed, "the separator is empty");
        return Math.Max(request.Prefix.Length, request.Cursor.Length) <= Limits.KeyBytes
            ? request
            : throw new WireException(WireError.Malformed, $"a prefix has at most {Limits.KeyBytes} bytes");
    }
}

/// <summary>The size of a folder or of one record: bytes16 name, u64 keys, u64 bytes of the keys, u64 bytes of the values.</summary>
internal readonly record struct SizeRow(byte[] Name, long Keys, long KeyBytes, long ValueBytes)
{
    public long Bytes => KeyBytes + ValueBytes;

    public SizeRow Plus(in SizeRow other) => new(Name, Keys + other.Keys, KeyBytes + other.KeyBytes, ValueBytes + other.ValueBytes);

    public static void Encode(ref WireWriter writer, SizeRow row)
    {
        writer.Bytes16(row.Name);
        writer.UInt64((ulong)row.Keys);
        writer.UInt64((ulong)row.KeyBytes);
        writer.UInt64((ulong)row.ValueBytes);
    }

    public static SizeRow Decode(ref WireReader reader) =>
        new(reader.ReadBytes16().ToArray(), (long)reader.ReadUInt64(), (long)reader.ReadUInt64(), (long)reader.ReadUInt64());
}

/// <summary>
/// The counts of a part of a partition.
/// <code>bytes16 next, row of the direct keys, list of folders, list of the largest records</code>
/// </summary>
/// <param name="Next">The key at which the next part begins. Empty after the last part.</param>
/// <param name="Direct">The keys without a separator after the prefix.</param>
/// <param name="Folders">
/// In key order. Each name ends with the first separator after the prefix. The last may continue in the next part.
/// </param>
internal sealed record SizesReply(ReadOnlyMemory<byte> Next, SizeRow Direct, IReadOnlyList<SizeRow> Folders, IReadOnlyList<SizeRow> Largest)
{
    public const int MaxFolders = 1_000;
    public const int MaxLargest = 10;

    /// <summary>The caller holds a part of each partition, and their folders share this much memory.</summary>
    public const int AllPartsBytes = 4 << 20;

    public void Encode(IBufferWriter<byte> output)
    {
        var writer = new WireWriter(output);
        writer.Bytes16(Next.Span);
        SizeRow.Encode(ref writer, Direct);
        writer.List(Folders, SizeRow.Encode);
        writer.List(Largest, SizeRow.Encode);
        writer.Complete();
    }

    /// <exception cref="WireException">Truncated or malformed.</exception>
    public static SizesReply Decode(ReadOnlySpan<byte> body)
    {
        var reader = WireReader.OpenAtEnd(body);
        return new SizesReply(
            reader.ReadBytes16().ToArray(), SizeRow.Decode(ref reader), reader.ReadList(SizeRow.Decode, MaxFolders),
            reader.ReadList(SizeRow.Decode, MaxLargest));
    }
}
