using System.Buffers.Binary;
using KvStore.Core.Primitives;
using KvStore.Protocol.Wire;
using Version = KvStore.Core.Primitives.Version;

namespace KvStore.Core.Conversion;

/// <summary>The condition of an operation, by its number in format 0.</summary>
internal enum Format0Condition : byte
{
    None = 0,
    IfAbsent = 1,
    IfVersion = 2,
    IfRevision = 3,
}

/// <summary>A put or a delete.</summary>
/// <param name="ExpiresAtMs">Milliseconds since the Unix epoch; 0 for never.</param>
internal sealed record Format0Operation(bool IsDelete, Format0Condition Condition, Revision Expected, long ExpiresAtMs, byte[] Key, byte[] Value)
{
    /// <param name="current">The revision of the key's live record. Null if there is none.</param>
    public bool Holds(Revision? current) => Condition switch
    {
        Format0Condition.IfAbsent => current is null,
        Format0Condition.IfVersion => current?.Version == Expected.Version,
        Format0Condition.IfRevision => current == Expected,
        _ => true,
    };
}

/// <summary>A log entry of format 0. Only writes have operations.</summary>
internal sealed record Format0Entry(HybridTimestamp Timestamp, IReadOnlyList<Format0Operation> Operations)
{
    private const byte WriteKind = 1;
    private const byte ConfigurationKind = 2;
    private const byte Put = 1;
    private const byte Delete = 2;

    public static bool IsFastWriteOf(ReadOnlySpan<byte> data, NodeId node) =>
        data is [WriteKind, 1, _, _, ..] && BinaryPrimitives.ReadUInt16LittleEndian(data[2..]) == node.Value;

    /// <exception cref="WireException">The bytes are not an entry.</exception>
    public static Format0Entry Decode(ReadOnlySpan<byte> data)
    {
        var reader = new WireReader(data);
        var kind = reader.ReadUInt8();
        if (kind > ConfigurationKind) throw new WireException(WireError.Malformed, $"an entry has the unknown kind {kind}");
        reader.ReadUInt8(); // whether it is a fast write
        var origin = new NodeId(reader.ReadUInt16());
        var timestamp = new HybridTimestamp(reader.ReadUInt64(), origin);
        var operations = new List<Format0Operation>();
        for (var left = kind == WriteKind ? reader.ReadUInt16() : 0; left > 0; left--) operations.Add(ReadOperation(ref reader));
        return new Format0Entry(timestamp, operations);
    }

    private static Format0Operation ReadOperation(ref WireReader reader)
    {
        var (kind, condition) = (reader.ReadUInt8(), (Format0Condition)reader.ReadUInt8());
        var (keyBytes, valueBytes, expiresAtMs) = (reader.ReadUInt16(), reader.ReadUInt32(), (long)reader.ReadUInt64());
        if (kind is not (Put or Delete) || condition > Format0Condition.IfRevision || keyBytes is 0 or > Limits.KeyBytes || valueBytes > Limits.ValueBytes)
            throw new WireException(WireError.Malformed, "an operation of an entry is malformed");
        var expected = condition < Format0Condition.IfVersion ? Revision.None : new Revision(
            new Version(new Term(reader.ReadUInt64()), new LogIndex(reader.ReadUInt64())),
            new HybridTimestamp(reader.ReadUInt64(), new NodeId(reader.ReadUInt16())));
        return new Format0Operation(
            kind == Delete, condition, expected, expiresAtMs, reader.ReadBytes(keyBytes).ToArray(), reader.ReadBytes((int)valueBytes).ToArray());
    }
}
