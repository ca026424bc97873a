using Google.Protobuf;
using KvStore.Core.Node.Etcd.Messages;
using KvStore.Core.Storage;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Etcd;

/// <summary>A live record during a scan. It allocates nothing, because most scans only count.</summary>
/// <param name="value">Empty unless it was asked for.</param>
internal readonly ref struct RecordView(ReadOnlySpan<byte> key, KeyRevisions revisions, ulong lease, ReadOnlySpan<byte> value, int valueBytes)
{
    public RecordView(ReadOnlySpan<byte> key, HistoryRecord record)
        : this(key, new KeyRevisions(record.CreateRevision, record.ModRevision, record.Version), record.Lease, record.Value, record.Value?.Length ?? 0)
    {
    }

    /// <summary>The stored key.</summary>
    public ReadOnlySpan<byte> Key { get; } = key;

    public ReadOnlySpan<byte> Value { get; } = value;

    public KeyRevisions Revisions => revisions;

    public long Lease => (long)lease;

    public KeyValue ToKeyValue() => new()
    {
        Key = KeyValues.KeyOf(Key),
        CreateRevision = revisions.Create,
        ModRevision = revisions.Mod,
        Version = revisions.Version,
        Value = ByteString.CopyFrom(Value),
        Lease = Lease,
    };

    /// <summary>Returns exactly how many bytes the record adds to an encoded RangeResponse.</summary>
    public int EncodedBytes(bool withValue) => FieldBytes(
        FieldBytes(Key.Length - EtcdKeys.Prefix.Length) + FieldBytes(withValue ? valueBytes : 0)
        + NumberBytes(revisions.Create) + NumberBytes(revisions.Mod) + NumberBytes(revisions.Version) + NumberBytes(Lease));

    private static int FieldBytes(int length) => length == 0 ? 0 : 1 + CodedOutputStream.ComputeLengthSize(length) + length;

    private static int NumberBytes(long number) => number == 0 ? 0 : 1 + CodedOutputStream.ComputeInt64Size(number);
}
