using System.Buffers.Binary;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>The operations of an import from etcd.</summary>
internal static class EtcdImportOperations
{
    /// <summary>A put whose value begins with an <see cref="EtcdOrigin"/>: u64 create revision, u64 version.</summary>
    public const WriteKind Put = (WriteKind)129;

    /// <summary>
    /// Raises the etcd revision to at least the u64 in its value, and compacts the history before that. Its key is
    /// <see cref="EtcdKeys.Prefix"/>, so a token needs the whole keyspace, as for a Compact call.
    /// </summary>
    public const WriteKind Raise = (WriteKind)130;

    /// <summary>No write or forced recovery after such a revision or version can overflow it.</summary>
    public const long MaxNumber = 1L << 60;

    private const int OriginBytes = 2 * sizeof(long);

    /// <summary>Returns the put unchanged if its value leaves no room. etcd's values are far smaller.</summary>
    public static WriteOperation WithOrigin(in WriteOperation put, EtcdOrigin origin)
    {
        if (put.Value.Length > Limits.ValueBytes - OriginBytes) return put;
        var value = new byte[OriginBytes + put.Value.Length];
        BinaryPrimitives.WriteInt64LittleEndian(value, origin.CreateRevision);
        BinaryPrimitives.WriteInt64LittleEndian(value.AsSpan(sizeof(long)), origin.Version);
        put.Value.CopyTo(value.AsMemory(OriginBytes));
        return put with { Kind = Put, Value = value };
    }

    public static WriteOperation RaiseTo(long revision)
    {
        var value = new byte[sizeof(long)];
        BinaryPrimitives.WriteInt64LittleEndian(value, revision);
        return new WriteOperation(Raise, EtcdKeys.Prefix.ToArray(), value);
    }

    /// <summary>Returns the origin of a put of either kind.</summary>
    public static EtcdOrigin OriginOf(in WriteOperationView put) => put.Kind == Put
        ? new EtcdOrigin(put.Number, BinaryPrimitives.ReadInt64LittleEndian(put.Value[sizeof(long)..]))
        : default;

    /// <summary>Returns the value that a put of either kind stores.</summary>
    public static ReadOnlySpan<byte> StoredValue(WriteKind kind, ReadOnlySpan<byte> value) =>
        kind == Put ? value[OriginBytes..] : value;

    /// <inheritdoc cref="WriteOperationView.Fault"/>
    public static string? FaultOf(in WriteOperationView operation)
    {
        if (operation.Flags != OperationFlags.None) return "an operation of an import has no flag";
        if (operation.Kind == Raise)
        {
            var isValid = operation.Key.SequenceEqual(EtcdKeys.Prefix)
                && operation.Value.Length == sizeof(long) && operation.Number is > 1 and <= MaxNumber;
            return isValid ? null : "a raise has the key {etcd}, and a revision from 2 to 2^60";
        }

        return EtcdKeys.Contains(operation.Key) && operation.Value.Length >= OriginBytes
            && OriginOf(operation) is { CreateRevision: >= 0 and <= MaxNumber, Version: >= 0 and <= MaxNumber }
            ? null
            : "an imported put has a key under {etcd}, and a create revision and a version of at most 2^60";
    }
}

/// <summary>What an imported key had in etcd. 0 stands for an unknown number.</summary>
internal readonly record struct EtcdOrigin(long CreateRevision, long Version);
