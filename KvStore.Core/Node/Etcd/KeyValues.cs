using Google.Protobuf;
using KvStore.Core.Node.Etcd.Messages;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Etcd;

/// <summary>Turns stored keys and records into etcd's.</summary>
internal static class KeyValues
{
    public static ByteString KeyOf(ReadOnlySpan<byte> stored) => ByteString.CopyFrom(stored[EtcdKeys.Prefix.Length..]);

    /// <summary>The result shares the record's value.</summary>
    public static KeyValue Of(ReadOnlySpan<byte> storedKey, HistoryRecord record) => new()
    {
        Key = KeyOf(storedKey),
        CreateRevision = record.CreateRevision,
        ModRevision = record.ModRevision,
        Version = record.Version,
        Value = record.Value is { } value ? UnsafeByteOperations.UnsafeWrap(value) : ByteString.Empty,
        Lease = record.IsDeletion ? 0 : (long)record.Lease,
    };
}
