using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>
/// One state of a key that has a history.
/// <code>revision, u64 create revision, u64 mod revision, u64 version, u64 lease, u8 1 = a value follows, bytes32 value</code>
/// </summary>
/// <param name="Revision">kvd's own revision of the write.</param>
/// <param name="CreateRevision">The etcd revision that created the key. 0 for a deletion.</param>
/// <param name="ModRevision">The etcd revision of the write.</param>
/// <param name="Version">The number of writes since the key was created. 0 for a deletion.</param>
/// <param name="Value">Null for a deletion, and for a previous value that was too large to keep.</param>
internal sealed record HistoryRecord(WireRevision Revision, long CreateRevision, long ModRevision, long Version, ulong Lease, byte[]? Value)
{
    internal const int FixedBytes = WireRevision.Size + (4 * sizeof(ulong)) + 1 + sizeof(uint);

    public bool IsDeletion => Version == 0;

    internal static HistoryRecord Decode(ref WireReader reader) => new(
        WireRevision.Read(ref reader), (long)reader.ReadUInt64(), (long)reader.ReadUInt64(), (long)reader.ReadUInt64(), reader.ReadUInt64(),
        reader.ReadBool() ? reader.ReadBytes32().ToArray() : null);

    internal static void Skip(ref WireReader reader)
    {
        reader.ReadBytes(WireRevision.Size + (4 * sizeof(ulong)));
        if (reader.ReadBool()) reader.ReadBytes32();
    }

    internal void Encode(ref WireWriter writer)
    {
        Revision.Write(ref writer);
        writer.UInt64((ulong)CreateRevision);
        writer.UInt64((ulong)ModRevision);
        writer.UInt64((ulong)Version);
        writer.UInt64(Lease);
        writer.Bool(Value is not null);
        if (Value is not null) writer.Bytes32(Value);
    }
}

/// <summary>
/// One change of a key that has a history. It has the same bytes in the store and in a <see cref="HistoryReply"/>.
/// <code>bytes16 key, u8 flags (1 a previous record follows, 2 deleted by the end of its lease), record, previous record</code>
/// </summary>
/// <param name="Previous">Null if the key did not exist.</param>
internal sealed record HistoryChange(byte[] Key, HistoryRecord Record, HistoryRecord? Previous, bool ByLease = false)
{
    /// <summary>An upper bound on its encoded size.</summary>
    public int Size => sizeof(ushort) + Key.Length + 1 + (2 * HistoryRecord.FixedBytes) + (Record.Value?.Length ?? 0) + (Previous?.Value?.Length ?? 0);

    /// <summary>Reads changes up to the end of the input.</summary>
    /// <exception cref="WireException">Truncated or malformed.</exception>
    public static List<HistoryChange> DecodeAll(ref WireReader reader) => DecodeWithin(ref reader, null);

    /// <summary>As <see cref="DecodeAll"/>, but it skips the changes outside a range.</summary>
    internal static List<HistoryChange> DecodeWithin(ref WireReader reader, KeyRange? keys)
    {
        var changes = new List<HistoryChange>();
        while (reader.Remaining > 0)
        {
            var key = reader.ReadBytes16();
            var flags = reader.ReadFlags(known: 3);
            var hasPrevious = (flags & 1) != 0;
            if (keys?.Contains(key) == false)
            {
                HistoryRecord.Skip(ref reader);
                if (hasPrevious) HistoryRecord.Skip(ref reader);
                continue;
            }

            var record = HistoryRecord.Decode(ref reader);
            changes.Add(new HistoryChange(key.ToArray(), record, hasPrevious ? HistoryRecord.Decode(ref reader) : null, (flags & 2) != 0));
        }

        return changes;
    }

    public void Encode(ref WireWriter writer)
    {
        writer.Bytes16(Key);
        writer.UInt8((byte)((Previous is null ? 0 : 1) | (ByLease ? 2 : 0)));
        Record.Encode(ref writer);
        Previous?.Encode(ref writer);
    }
}
