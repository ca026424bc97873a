using System.Buffers.Binary;
using KvStore.Core.Primitives;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Etcd.StateMachine;

/// <summary>
/// The system record 'h' at feature level 3. Its presence also enables the larger limits of that level, so replicas agree
/// on them without the topology.
/// <code>u64 recoveries, u8 2, u64 revision, u64 floor</code>
/// </summary>
/// <param name="Floor">Where a restore, import or forced recovery has jumped, or 0. It has no row.</param>
/// <param name="Recoveries">The number of the partition's last forced recovery.</param>
internal readonly record struct RevisionState(long Revision, long Floor, ulong Recoveries)
{
    public const int Size = (3 * sizeof(long)) + 1;

    /// <summary>It stands where a row has its flag "complete".</summary>
    private const byte Marker = 2;

    /// <summary>More revisions than the lost replicas can have had beyond the surviving one.</summary>
    private const long SkippedRevisions = 1_000_000_000;

    /// <summary>Returns the state after a forced recovery as well, so that no entry has to precede the first read.</summary>
    /// <param name="value">The value of 'h'. Below feature level 3 it is a row, and the result is null.</param>
    public static RevisionState? Of(ReadOnlySpan<byte> value, LogIndex applied)
    {
        if (value.Length != Size || value[sizeof(ulong)] != Marker) return null;
        var reader = new WireReader(value);
        var (recoveries, _, revision, floor) = (reader.ReadUInt64(), reader.ReadUInt8(), (long)reader.ReadUInt64(), (long)reader.ReadUInt64());
        var missed = (long)applied.Recoveries - (long)recoveries;
        return missed > 0 ? At(revision + (missed * SkippedRevisions), applied) : new RevisionState(revision, floor, recoveries);
    }

    /// <summary>Returns a state that continues at a revision, and has compacted all before it.</summary>
    public static RevisionState At(long revision, LogIndex applied) => new(revision, Floor: revision, applied.Recoveries);

    public byte[] Encode()
    {
        var value = new byte[Size];
        BinaryPrimitives.WriteUInt64LittleEndian(value, Recoveries);
        value[sizeof(ulong)] = Marker;
        BinaryPrimitives.WriteInt64LittleEndian(value.AsSpan(sizeof(ulong) + 1), Revision);
        BinaryPrimitives.WriteInt64LittleEndian(value.AsSpan((2 * sizeof(ulong)) + 1), Floor);
        return value;
    }
}
