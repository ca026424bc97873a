using System.Buffers.Binary;
using System.IO.Hashing;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Storage;

namespace KvStore.Core.Node.Scrub;

/// <summary>
/// A replica's content in 16 bytes: the sum of the hashes of all records and a hash of its other state. Replicas with the same digest are equal.
/// </summary>
/// <remarks>
/// A sum does not depend on the order of the records. It omits what replicas may drop at different times: the values of expired records, and tombstones and
/// expired records at or below the GC horizon. Log time decides what has expired.
/// </remarks>
internal sealed class ReplicaDigest
{
    /// <summary>A buffer for the key and header of a record.</summary>
    private readonly byte[] _head = new byte[1 + StorageKey.MaxKeyBytes + RecordHeader.MaxBytes];

    /// <summary>Starts the digest with the state that is not a record.</summary>
    public ReplicaDigest(PinnedState state, LogIndex gcHorizon)
    {
        var rest = new ByteBuffer();
        BinaryPrimitives.WriteUInt64LittleEndian(rest.Take(8), state.State.LogTime);
        BinaryPrimitives.WriteUInt64LittleEndian(rest.Take(8), gcHorizon.Value);
        rest.Append(state.Configuration);
        Value = XxHash128.HashToUInt128(rest.Written);
    }

    public UInt128 Value { get; private set; }

    /// <summary>Adds the record that a reader has reached. Returns how many bytes were read.</summary>
    public long Add(PinnedRecords records)
    {
        var cursor = records.Cursor;
        var (info, index) = (cursor.Info, cursor.Index);
        var key = cursor.Key[(StorageKey.PrefixBytes - 1)..]; // This keeps the key space byte.
        if (records.IsGone) return key.Length;
        var value = !info.IsDead(HybridTime.MsOf(records.State.LogTime)) ? cursor.Value : default;
        key.CopyTo(_head);
        var length = key.Length + RecordHeader.Write(_head.AsSpan(key.Length), index, info);
        Value += XxHash128.HashToUInt128(value, unchecked((long)StableHash.Of(_head.AsSpan(0, length))));
        return length + value.Length;
    }
}
