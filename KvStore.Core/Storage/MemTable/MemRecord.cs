using System.Numerics;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using KvStore.Core.Primitives;

namespace KvStore.Core.Storage.MemTable;

/// <summary>
/// A record of a key in an arena: this header, what only some records have (8 bytes each, in the order of their flags), its
/// <see cref="KeyRevisions"/> if it has any, the value. It is immutable.
/// </summary>
[StructLayout(LayoutKind.Sequential, Pack = 1)]
internal unsafe struct MemRecord
{
    /// <summary>Detached writes have no place in the log. Here they have one behind all others, in the order in which they came.</summary>
    public const ulong FirstDetached = 1UL << 62;

    // What only some records have: the record before, what a merge has replaced, the expiry, the address of a value that stands elsewhere, the lease.
    private const byte OlderFlag = 1;
    private const byte BaseFlag = 2;
    private const byte ExpiryFlag = 4;
    private const byte AddressFlag = 8;
    private const byte LeaseFlag = 16;

    private const byte TombstoneFlag = 32;
    private const byte FastFlag = 64;
    private const byte RevisionsFlag = 128;

    /// <summary>The log entry that wrote it.</summary>
    public ulong Index;
    private ulong _term;
    private ulong _ticks;
    private int _valueLength;
    private ushort _node;
    private byte _flags;

    /// <summary>The record of the same key before this one, or null.</summary>
    public static MemRecord* Older(MemRecord* record) => (MemRecord*)Get(record, OlderFlag);

    public static ReadOnlySpan<byte> Value(MemRecord* record)
    {
        var address = Get(record, AddressFlag);
        return new(address == 0 ? EndOf(record) : (byte*)address, record->_valueLength);
    }

    public static RecordInfo Info(MemRecord* record)
    {
        var info = new RecordInfo(
            new Revision(
                new Primitives.Version(new Term(record->_term), new LogIndex(record->Index < FirstDetached ? record->Index : 0)),
                new HybridTimestamp(record->_ticks, new NodeId(record->_node))),
            (long)Get(record, ExpiryFlag), (record->_flags & TombstoneFlag) != 0)
        { IsFast = (record->_flags & FastFlag) != 0, Lease = Get(record, LeaseFlag) };
        if ((record->_flags & RevisionsFlag) != 0) info = info with { Revisions = Unsafe.ReadUnaligned<KeyRevisions>(Place(record, TombstoneFlag)) };
        return (record->_flags & BaseFlag) == 0 ? info : info.MergedOver(new LogIndex(Get(record, BaseFlag)));
    }

    /// <summary>Takes memory from the arena, and fills it in.</summary>
    /// <param name="arena">The writer's arena.</param>
    /// <param name="before">So many bytes in front of the record are left to the caller.</param>
    /// <param name="older">The record of the same key before this one, or null.</param>
    /// <param name="index">The log entry.</param>
    /// <param name="value">Copied, unless it stands in an array that was lent.</param>
    /// <param name="info">The metadata of the record.</param>
    public static MemRecord* Create(Arena arena, int before, MemRecord* older, ulong index, ReadOnlySpan<byte> value, in RecordInfo info)
    {
        var lent = arena.Find(value);
        var header = new MemRecord
        {
            Index = index,
            _term = info.Revision.Version.Term.Value,
            _ticks = info.Revision.Timestamp.Ticks,
            _valueLength = value.Length,
            _node = info.Revision.Timestamp.Node.Value,
            _flags = (byte)((older == null ? 0 : OlderFlag) | (info.IsMerged ? BaseFlag : 0) | (info.ExpiresAtMs == 0 ? 0 : ExpiryFlag)
                | (lent == null ? 0 : AddressFlag) | (info.Lease == 0 ? 0 : LeaseFlag) | (info.IsTombstone ? TombstoneFlag : 0)
                | (info.IsFast ? FastFlag : 0) | (info.Revisions.IsNone ? 0 : RevisionsFlag)),
        };
        var size = (int)(EndOf(&header) - (byte*)&header);
        var record = (MemRecord*)(arena.Allocate(before + size + (lent == null ? value.Length : 0)) + before);
        *record = header;
        Set(record, OlderFlag, (ulong)older);
        Set(record, BaseFlag, info.Base.Value);
        Set(record, ExpiryFlag, (ulong)info.ExpiresAtMs);
        Set(record, AddressFlag, (ulong)lent);
        Set(record, LeaseFlag, info.Lease);
        if (!info.Revisions.IsNone) Unsafe.WriteUnaligned(Place(record, TombstoneFlag), info.Revisions);
        if (lent == null) value.CopyTo(new Span<byte>(EndOf(record), value.Length));
        return record;
    }

    private static ulong Get(MemRecord* record, byte flag) => (record->_flags & flag) == 0 ? 0 : Unsafe.ReadUnaligned<ulong>(Place(record, flag));

    private static void Set(MemRecord* record, byte flag, ulong content)
    {
        if ((record->_flags & flag) != 0) Unsafe.WriteUnaligned(Place(record, flag), content);
    }

    /// <summary>Where the value begins.</summary>
    private static byte* EndOf(MemRecord* record) => Place(record, TombstoneFlag) + ((record->_flags & RevisionsFlag) == 0 ? 0 : sizeof(KeyRevisions));

    /// <summary>Behind the header and what belongs to lower flags.</summary>
    private static byte* Place(MemRecord* record, byte flag) =>
        (byte*)(record + 1) + (sizeof(ulong) * BitOperations.PopCount((uint)record->_flags & (flag - 1u)));
}
