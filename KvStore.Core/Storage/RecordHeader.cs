using System.Buffers.Binary;
using KvStore.Core.Primitives;

namespace KvStore.Core.Storage;

/// <summary>
/// What is stored in front of a value, in tables and in snapshot chunks (docs/reference/storage-format.md, 'Record header'):
/// flags (1 byte), index (varint), term (varint), ticks (8 bytes), node (varint), [expiry in ms (varint)], [base (varint)], [extension]. A later release
/// may add a second byte of flags behind the first, and more fields to the extension.
/// </summary>
internal static class RecordHeader
{
    public const int MaxBytes = 1 + (5 * Varint.MaxBytes) + sizeof(ulong) + 1 + LeaseFieldBytes + 2 + (3 * Varint.MaxBytes);

    private const byte Tombstone = 1;
    private const byte Expires = 2;
    private const byte Merged = 4;
    private const byte Fast = 8;

    // More fields follow the rest of the header. Fields with a tag below this one change what the record means.
    private const byte Extension = 16;
    private const byte FirstOptionalTag = 128;
    private const byte RevisionsTag = 1;
    private const byte LeaseTag = 3;
    private const byte LeaseFieldBytes = 2 + sizeof(ulong);

    // Only in tables: the address of the value follows, not the value.
    private const byte ValueApart = 32;

    // A second byte of flags follows the first.
    private const byte MoreFlags = 128;
    private const byte Known = Tombstone | Expires | Merged | Fast | Extension | ValueApart | MoreFlags;

    /// <summary>Writes to the start of <paramref name="destination"/>; returns the number of bytes.</summary>
    public static int Write(Span<byte> destination, LogIndex index, in RecordInfo info)
    {
        var version = info.Revision.Version;
        Invariant.Check(version.Index == index);
        var flags = info.IsTombstone ? Tombstone : (byte)0;
        if (info.ExpiresAtMs != 0) flags |= Expires;
        if (info.IsFast) flags |= Fast;
        if (info.IsMerged) flags |= Merged;
        if (info.Lease != 0 || !info.Revisions.IsNone) flags |= Extension;
        destination[0] = flags;
        var at = 1;
        at += Varint.Write(destination[at..], index.Value);
        at += Varint.Write(destination[at..], version.Term.Value);
        BinaryPrimitives.WriteUInt64LittleEndian(destination[at..], info.Revision.Timestamp.Ticks);
        at += sizeof(ulong);
        at += Varint.Write(destination[at..], info.Revision.Timestamp.Node.Value);
        if (info.ExpiresAtMs != 0) at += Varint.Write(destination[at..], (ulong)info.ExpiresAtMs);
        if (info.IsMerged) at += Varint.Write(destination[at..], info.Base.Value);
        return (flags & Extension) == 0 ? at : at + WriteExtension(destination[at..], info);
    }

    /// <summary>Changes a written header: the address of the value follows, not the value.</summary>
    public static void SetValueApart(Span<byte> header) => header[0] |= ValueApart;

    /// <summary>Reads the header of a record whose value follows, and moves <paramref name="at"/> behind it. False if this is not a header.</summary>
    public static bool TryRead(ReadOnlySpan<byte> bytes, ref int at, out LogIndex index, out RecordInfo info) =>
        TryRead(bytes, ref at, out index, out info, out var isApart) && !isApart;

    /// <summary>The same for a record whose value may be stored elsewhere.</summary>
    public static bool TryRead(ReadOnlySpan<byte> bytes, ref int at, out LogIndex index, out RecordInfo info, out bool isValueApart)
    {
        index = default;
        info = default;
        isValueApart = false;
        if ((uint)at >= (uint)bytes.Length) return false;
        var flags = bytes[at++];
        if ((flags & ~Known) != 0 || ((flags & MoreFlags) != 0 && (at == bytes.Length || bytes[at++] != 0))) return false;
        isValueApart = (flags & ValueApart) != 0;
        if (!Varint.TryRead(bytes, ref at, out var entry) || !Varint.TryRead(bytes, ref at, out var term)) return false;
        if (at + sizeof(ulong) > bytes.Length) return false;
        var ticks = BinaryPrimitives.ReadUInt64LittleEndian(bytes[at..]);
        at += sizeof(ulong);
        if (!Varint.TryRead(bytes, ref at, out var node) || node > ushort.MaxValue) return false;
        ulong expiry = 0;
        if ((flags & Expires) != 0 && !Varint.TryRead(bytes, ref at, out expiry)) return false;
        ulong beneath = 0;
        if ((flags & Merged) != 0 && !Varint.TryRead(bytes, ref at, out beneath)) return false;
        index = new LogIndex(entry);
        var revision = new Revision(new Primitives.Version(new Term(term), index), new HybridTimestamp(ticks, new NodeId((ushort)node)));
        info = new RecordInfo(revision, (long)expiry, (flags & Tombstone) != 0) { IsFast = (flags & Fast) != 0 };
        if ((flags & Merged) != 0) info = info.MergedOver(new LogIndex(beneath));
        return (flags & Extension) == 0 || TryReadExtension(bytes, ref at, ref info);
    }

    /// <summary>All lengths are below 128, so each takes one byte.</summary>
    private static int WriteExtension(Span<byte> destination, in RecordInfo info)
    {
        var at = 1;
        if (!info.Revisions.IsNone)
        {
            at += 2;
            at += Varint.Write(destination[at..], (ulong)info.Revisions.Create);
            at += Varint.Write(destination[at..], (ulong)info.Revisions.Mod);
            at += Varint.Write(destination[at..], (ulong)info.Revisions.Version);
            (destination[1], destination[2]) = (RevisionsTag, (byte)(at - 3));
        }

        if (info.Lease != 0)
        {
            (destination[at], destination[at + 1]) = (LeaseTag, sizeof(ulong));
            BinaryPrimitives.WriteUInt64LittleEndian(destination[(at + 2)..], info.Lease);
            at += LeaseFieldBytes;
        }

        destination[0] = (byte)(at - 1);
        return at;
    }

    private static bool TryReadRevisions(ReadOnlySpan<byte> field, out KeyRevisions revisions)
    {
        var at = 0;
        revisions = Varint.TryRead(field, ref at, out var create) && Varint.TryRead(field, ref at, out var mod)
            && Varint.TryRead(field, ref at, out var version)
            ? new KeyRevisions((long)create, (long)mod, (long)version)
            : default;
        return at == field.Length && !revisions.IsNone;
    }

    /// <summary>Reads the known fields, and skips fields that need not be understood. False if there is another one.</summary>
    private static bool TryReadExtension(ReadOnlySpan<byte> bytes, ref int at, ref RecordInfo info)
    {
        if (!Varint.TryReadLength(bytes, ref at, bytes.Length, out var length) || at + length > bytes.Length) return false;
        var fields = bytes.Slice(at, length);
        at += length;
        for (var field = 0; field < fields.Length;)
        {
            var tag = fields[field++];
            if (!Varint.TryReadLength(fields, ref field, fields.Length, out var size) || field + size > fields.Length) return false;
            if (tag == LeaseTag && size == sizeof(ulong)) info = info with { Lease = BinaryPrimitives.ReadUInt64LittleEndian(fields[field..]) };
            else if (tag == RevisionsTag && TryReadRevisions(fields.Slice(field, size), out var revisions)) info = info with { Revisions = revisions };
            else if (tag < FirstOptionalTag) return false;
            field += size;
        }

        return true;
    }
}
