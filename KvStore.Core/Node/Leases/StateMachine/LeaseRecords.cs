using System.Buffers.Binary;
using System.Text;
using KvStore.Core.Node.Transport;
using KvStore.Core.Storage;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Leases.StateMachine;

/// <summary>A lease as it is stored.</summary>
/// <param name="Version">The entry that granted it, or renewed it last.</param>
internal sealed record Lease(ulong Id, byte[] Name, long TtlMs, Primitives.Version Version)
{
    /// <summary>The name of the token that granted it. Empty without a token, and below feature level 3.</summary>
    public string Owner { get; init; } = "";

    /// <summary>Whether the record under its name is a lock. False below feature level 8.</summary>
    public bool IsLock { get; init; }

    /// <summary>Whether its lock was evicted. It can then no longer be renewed.</summary>
    public bool IsEvicted { get; init; }
}

/// <summary>Who has attached a key to a lease.</summary>
internal enum Attacher
{
    /// <summary>The entry has named no <see cref="LeaseCaller"/>.</summary>
    Unknown = 0,
    Owner = 1,

    /// <summary>Another token that may renew and revoke the lease.</summary>
    Other = 2,

    /// <summary>A token without the right to the lease's name. Its key neither gives nor takes any right.</summary>
    Guest = 3,
}

/// <summary>A key in a list of a lease.</summary>
internal readonly record struct ListedKey(byte[] Key, Attacher By = Attacher.Unknown);

/// <summary>An entry has granted, renewed, evicted or revoked a lease.</summary>
/// <param name="Lease">Null if it is gone.</param>
internal sealed record LeaseChange(ulong Id, Lease? Lease, bool IsGrant)
{
    /// <summary>False if the lease keeps its remaining time.</summary>
    public bool IsRenewed { get; init; } = true;
}

/// <summary>
/// The system records of leases. 'l' and the id (big-endian) has the time to live in ms (u48), flags (u8),
/// the owner with its length (u8), and the name. 'a' and the id lists the attached keys, each with
/// its length (14 bits of a u16, below the <see cref="Attacher"/>).
/// The list may name keys that have left, so that a plain write need not read it.
/// A record's header says whether it is still attached.
/// </summary>
/// <remarks>
/// Each attachment rewrites its list. So at feature level 3, a lease with many etcd keys has further lists, the buckets, and the
/// hash of a key chooses one. An empty key at the end of the first list says that there are buckets.
/// </remarks>
internal static class LeaseRecords
{
    public const int Buckets = 256;

    private const byte LeasePrefix = (byte)'l';
    private const byte KeysPrefix = (byte)'a';
    private const int FlagsAt = 6;
    private const int OwnerLengthAt = 7;
    private const int LockFlag = 1;
    private const int EvictedFlag = 2;
    private const int LengthBits = 14;

    public static byte[] KeyOf(ulong id) => KeyOf(LeasePrefix, id);

    public static byte[] ListKeyOf(ulong id) => KeyOf(KeysPrefix, id);

    public static byte[] BucketKeyOf(ulong id, int bucket) => [.. ListKeyOf(id), (byte)bucket];

    public static bool HasBuckets(List<ListedKey> first) => first is [.., { Key: [] }];

    /// <summary>Returns the keys of all lists of a lease, each once. Blocks on the disk.</summary>
    public static List<ListedKey> ListedKeys(in ReadView system, ulong id)
    {
        var keys = KeysAt(system, ListKeyOf(id));
        if (!HasBuckets(keys)) return keys;
        keys.RemoveAt(keys.Count - 1);
        for (var bucket = 0; bucket < Buckets; bucket++) keys.AddRange(KeysAt(system, BucketKeyOf(id, bucket)));
        return keys;
    }

    public static byte[] ValueOf(Lease lease)
    {
        byte[] value = [.. new byte[sizeof(long)], .. Encoding.ASCII.GetBytes(lease.Owner), .. lease.Name];
        BinaryPrimitives.WriteInt64LittleEndian(value, lease.TtlMs);
        value[FlagsAt] = (byte)((lease.IsLock ? LockFlag : 0) | (lease.IsEvicted ? EvictedFlag : 0));
        value[OwnerLengthAt] = (byte)lease.Owner.Length;
        return value;
    }

    public static Lease LeaseIn(ulong id, ReadOnlySpan<byte> value, Primitives.Version version)
    {
        var nameAt = sizeof(long) + value[OwnerLengthAt];
        var ttlMs = BinaryPrimitives.ReadInt64LittleEndian(value) & ((1L << (8 * FlagsAt)) - 1);
        return new Lease(id, value[nameAt..].ToArray(), ttlMs, version)
        {
            Owner = Encoding.ASCII.GetString(value[sizeof(long)..nameAt]),
            IsLock = (value[FlagsAt] & LockFlag) != 0,
            IsEvicted = (value[FlagsAt] & EvictedFlag) != 0,
        };
    }

    /// <summary>Returns a write's operations with the owner in each grant.</summary>
    public static ReadOnlySpan<byte> WithOwner(scoped in WriteRequestView write, string owner)
    {
        if (owner.Length == 0) return write.Operations;
        var operations = new ByteBuffer();
        var writer = new WireWriter(operations);
        foreach (var operation in write)
        {
            if (operation.Kind != WriteKind.Grant)
            {
                writer.Bytes(operation.Encoded);
                continue;
            }

            byte[] value = [.. operation.Value, .. Encoding.ASCII.GetBytes(owner)];
            WriteOperationView.Write(ref writer, WriteKind.Grant, operation.Key, value, 0, WriteCondition.None, lease: operation.Lease);
        }

        writer.Complete();
        return operations.Written;
    }

    public static byte[] ValueOf(List<ListedKey> keys)
    {
        var buffer = new ByteBuffer();
        var writer = new WireWriter(buffer);
        foreach (var (key, by) in keys)
        {
            writer.UInt16((ushort)(key.Length | ((int)by << LengthBits)));
            writer.Bytes(key);
        }

        writer.Complete();
        return buffer.Written.ToArray();
    }

    public static List<ListedKey> KeysIn(ReadOnlySpan<byte> value)
    {
        var keys = new List<ListedKey>();
        while (!value.IsEmpty)
        {
            var head = BinaryPrimitives.ReadUInt16LittleEndian(value);
            var end = sizeof(ushort) + (head & ((1 << LengthBits) - 1));
            keys.Add(new ListedKey(value[sizeof(ushort)..end].ToArray(), (Attacher)(head >> LengthBits)));
            value = value[end..];
        }

        return keys;
    }

    /// <summary>Lists the leases of a partition. Blocks on the disk.</summary>
    /// <param name="system">A view of the system records.</param>
    public static List<Lease> All(in ReadView system)
    {
        var leases = new List<Lease>();
        for (var scan = new LeaseScan(system); scan.MoveNext();) leases.Add(scan.Current);
        return leases;
    }

    public static RecordIterator Scan(ReadView system, ulong from) => system.Scan(KeyOf(from), [LeasePrefix + 1], includeOverlay: false);

    private static List<ListedKey> KeysAt(in ReadView system, byte[] key) =>
        KeysIn(system.TryGet(key, includeOverlay: false, out var list, out var value) && !list.IsTombstone ? value : default);

    private static byte[] KeyOf(byte prefix, ulong id)
    {
        var key = new byte[1 + sizeof(ulong)];
        key[0] = prefix;
        BinaryPrimitives.WriteUInt64BigEndian(key.AsSpan(1), id);
        return key;
    }
}

/// <summary>Reads the leases of a partition in the order of their ids. It blocks on the disk.</summary>
internal ref struct LeaseScan(ReadView system, ulong from = 0)
{
    private RecordIterator _records = LeaseRecords.Scan(system, from);

    public Lease Current { get; private set; } = null!;

    public bool MoveNext()
    {
        while (_records.MoveNext())
        {
            if (_records.Info.IsTombstone) continue;
            Current = LeaseRecords.LeaseIn(BinaryPrimitives.ReadUInt64BigEndian(_records.Key[1..]), _records.Value, _records.Info.Revision.Version);
            return true;
        }

        return false;
    }
}
