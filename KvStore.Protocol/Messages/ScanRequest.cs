using System.Buffers;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>
/// Asks for one page of records in key order, across partitions.
/// <code>
/// u8 consistency, u8 flags (1 keys only, 2 listing), u32 limit of records, u32 limit of bytes,
/// u16 n + n bytes prefix, start, end, cursor (each); for a listing, also delimiter and part
/// </code>
/// </summary>
public sealed partial record ScanRequest
{
    public ReadConsistency Consistency { get; init; }

    /// <summary>Whether values are left out (empty).</summary>
    public bool KeysOnly { get; init; }

    /// <summary>The maximum number of records in the page, 1 to <see cref="Limits.ScanRecords"/>.</summary>
    public uint LimitRecords { get; init; } = 1000;

    /// <summary>The maximum size of keys and values, 1 to <see cref="Limits.ReplyBytes"/>. A page may exceed this with its first record.</summary>
    public uint LimitBytes { get; init; } = 1 << 20;

    /// <summary>Only keys with this prefix appear. Empty = all keys.</summary>
    public ReadOnlyMemory<byte> Prefix { get; init; }

    /// <summary>The first key that may appear; empty = from the beginning.</summary>
    public ReadOnlyMemory<byte> Start { get; init; }

    /// <summary>The first key that may not appear; empty = to the end.</summary>
    public ReadOnlyMemory<byte> End { get; init; }

    /// <summary>The cursor of the last page. Empty = the first page. Opaque, and only valid with the same other fields.</summary>
    public ReadOnlyMemory<byte> Cursor { get; init; }

    /// <summary>
    /// Makes the scan a listing, whose page ends early only if it would take long. So its caller need not join pages,
    /// which would show a partition at several moments.
    /// </summary>
    internal ListingFilter? Listing { get; init; }

    /// <summary>Whether a key lies between <see cref="Start"/> and <see cref="End"/>.</summary>
    internal bool Bounds(ReadOnlySpan<byte> key) =>
        key.SequenceCompareTo(Start.Span) >= 0 && (End.IsEmpty || key.SequenceCompareTo(End.Span) < 0);

    internal void Encode(IBufferWriter<byte> output)
    {
        var writer = new WireWriter(output);
        writer.UInt8((byte)Consistency);
        writer.UInt8((byte)((KeysOnly ? 1 : 0) | (Listing is null ? 0 : 2)));
        writer.UInt32(LimitRecords);
        writer.UInt32(LimitBytes);
        writer.Bytes16(Prefix.Span);
        writer.Bytes16(Start.Span);
        writer.Bytes16(End.Span);
        writer.Bytes16(Cursor.Span);
        if (Listing is not null)
        {
            writer.Bytes16(Listing.Delimiter.Span);
            writer.Bytes16(Listing.Part.Span);
        }

        writer.Complete();
    }

    /// <exception cref="WireException">Truncated or malformed. <see cref="Check()"/> checks the limits.</exception>
    internal static ScanRequest Decode(ReadOnlySpan<byte> body)
    {
        var reader = new WireReader(body);
        var (consistency, flags) = (reader.ReadReadConsistency(), reader.ReadFlags(known: 3));
        var request = new ScanRequest
        {
            Consistency = consistency,
            KeysOnly = (flags & 1) != 0,
            LimitRecords = reader.ReadUInt32(),
            LimitBytes = reader.ReadUInt32(),
            Prefix = reader.ReadBytes16().ToArray(),
            Start = reader.ReadBytes16().ToArray(),
            End = reader.ReadBytes16().ToArray(),
            Cursor = reader.ReadBytes16().ToArray(),
            Listing = (flags & 2) == 0 ? null : new(reader.ReadBytes16().ToArray(), reader.ReadBytes16().ToArray()),
        };
        reader.End();
        return request;
    }

    /// <summary>Reads only the prefix of an encoded request, and allocates nothing.</summary>
    /// <exception cref="WireException">Truncated.</exception>
    internal static ReadOnlySpan<byte> PrefixIn(ReadOnlySpan<byte> body, out bool keysOnly)
    {
        var reader = new WireReader(body);
        keysOnly = (reader.ReadBytes(2 + (2 * sizeof(uint)))[1] & 1) != 0;
        return reader.ReadBytes16();
    }

    /// <summary>Checks the request against the contract's limits. Null if nothing is wrong.</summary>
    internal RequestFault? Check()
    {
        if (LimitRecords == 0 || LimitBytes == 0) return RequestFault.Invalid("the limits of a scan page are at least 1");
        if (LimitRecords > Limits.ScanRecords) return RequestFault.TooLarge($"a page of {LimitRecords} records is above {Limits.ScanRecords}");
        if (LimitBytes > Limits.ReplyBytes) return RequestFault.TooLarge($"a page of {LimitBytes} bytes is above {Limits.ReplyBytes}");

        // The first key after the longest one has a byte more.
        if (Math.Max(Prefix.Length, Math.Max(Start.Length, End.Length)) > Limits.KeyBytes + 1)
            return RequestFault.TooLarge($"a bound is longer than {Limits.KeyBytes + 1} bytes");
        return Cursor.Length > Limits.CursorBytes ? RequestFault.TooLarge("the cursor is too long to be one of ours") : null;
    }
}
