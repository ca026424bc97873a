using System.Buffers.Binary;
using KvStore.Core.Node.Transport;
using KvStore.Core.Storage;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.StateMachine;

/// <summary>A lease as it is stored.</summary>
/// <param name="Version">The entry that granted it, or renewed it last.</param>
internal sealed record Lease(ulong Id, byte[] Name, long TtlMs, Primitives.Version Version);

/// <summary>An entry has granted, renewed or revoked a lease.</summary>
/// <param name="Lease">Null if it is gone.</param>
internal sealed record LeaseChange(ulong Id, Lease? Lease);

/// <summary>
/// The system records of leases. 'l' and the id (big-endian) has the time to live in ms (u64) and the name. 'a' and the id lists the attached keys, each with
/// its length (u16). The list may name keys that have left, so that a plain write need not read it. A record's header says whether it is still attached.
/// </summary>
internal static class LeaseRecords
{
    private const byte LeasePrefix = (byte)'l';
    private const byte KeysPrefix = (byte)'a';

    public static byte[] KeyOf(ulong id) => KeyOf(LeasePrefix, id);

    public static byte[] ListKeyOf(ulong id) => KeyOf(KeysPrefix, id);

    public static byte[] ValueOf(Lease lease)
    {
        var value = new byte[sizeof(long) + lease.Name.Length];
        BinaryPrimitives.WriteInt64LittleEndian(value, lease.TtlMs);
        lease.Name.CopyTo(value, sizeof(long));
        return value;
    }

    public static Lease LeaseIn(ulong id, ReadOnlySpan<byte> value, Primitives.Version version) =>
        new(id, value[sizeof(long)..].ToArray(), BinaryPrimitives.ReadInt64LittleEndian(value), version);

    public static byte[] ValueOf(List<byte[]> keys)
    {
        var buffer = new ByteBuffer();
        var writer = new WireWriter(buffer);
        foreach (var key in keys) writer.Bytes16(key);
        writer.Complete();
        return buffer.Written.ToArray();
    }

    public static List<byte[]> KeysIn(ReadOnlySpan<byte> value)
    {
        var keys = new List<byte[]>();
        for (var reader = new WireReader(value); reader.Remaining > 0;) keys.Add(reader.ReadBytes16().ToArray());
        return keys;
    }

    /// <summary>Lists the leases of a partition. Blocks on the disk.</summary>
    /// <param name="system">A view of the system records.</param>
    public static List<Lease> All(in ReadView system)
    {
        var leases = new List<Lease>();
        for (var records = system.Scan([LeasePrefix], [LeasePrefix + 1], includeOverlay: false); records.MoveNext();)
        {
            if (!records.Info.IsTombstone)
                leases.Add(LeaseIn(BinaryPrimitives.ReadUInt64BigEndian(records.Key[1..]), records.Value, records.Info.Revision.Version));
        }

        return leases;
    }

    private static byte[] KeyOf(byte prefix, ulong id)
    {
        var key = new byte[1 + sizeof(ulong)];
        key[0] = prefix;
        BinaryPrimitives.WriteUInt64BigEndian(key.AsSpan(1), id);
        return key;
    }
}
