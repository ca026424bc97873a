using System.Buffers.Binary;
using System.IO.Hashing;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Protocol.Services;

/// <summary>
/// Identifies a set of records by their keys and revisions. It says nothing about values, which may be secrets.
/// It is a sum of hashes, so the order does not matter, and a change updates it without a pass over all records.
/// </summary>
internal readonly record struct RecordDigest(UInt128 Value)
{
    /// <summary>The digest of a service that has no records from the cluster. It differs from every real digest.</summary>
    public static RecordDigest Unknown => default;

    /// <param name="records">All records of a source, as a scan or a watch gives them.</param>
    public static RecordDigest Of(IEnumerable<ScanRecord> records) => new RecordDigest(UInt128.One).With(records);

    /// <summary>Adds records whose keys the set lacks, such as the next page of a scan.</summary>
    public RecordDigest With(IEnumerable<ScanRecord> records) =>
        new(records.Aggregate(Value, (sum, record) => sum + HashOf(record)));

    public RecordDigest After(WatchEvent change) => new(Value - HashOf(change.Previous) + HashOf(change.Record));

    private static UInt128 HashOf(ScanRecord? record)
    {
        if (record is not { Key: var key, Revision: var revision }) return 0;
        Span<byte> bytes = stackalloc byte[16 + WireRevision.Size];
        BinaryPrimitives.WriteUInt128LittleEndian(bytes, XxHash128.HashToUInt128(key.Span));
        BinaryPrimitives.WriteUInt64LittleEndian(bytes[16..], revision.Term);
        BinaryPrimitives.WriteUInt64LittleEndian(bytes[24..], revision.Index);
        BinaryPrimitives.WriteUInt64LittleEndian(bytes[32..], revision.Ticks);
        BinaryPrimitives.WriteUInt16LittleEndian(bytes[40..], revision.Node);
        return XxHash128.HashToUInt128(bytes);
    }
}
