using System.Buffers.Binary;

namespace KvStore.Protocol.Hosting;

/// <summary>
/// The value of a cache entry's record. The record's own expiry ends the entry; the header says how a read may move that expiry.
/// <code>u8 0xfe, u8 version (1), u64 sliding expiry in milliseconds, u64 latest expiry in milliseconds since the Unix epoch, the value</code>
/// </summary>
/// <param name="SlidingMs">0 = the expiry does not slide.</param>
/// <param name="LatestMs"><see cref="ulong.MaxValue"/> = no limit.</param>
internal readonly record struct CacheEntry(ulong SlidingMs, ulong LatestMs, ReadOnlyMemory<byte> Value)
{
    private const int SlidingAt = 2;
    private const int LatestAt = SlidingAt + sizeof(ulong);
    private const int ValueAt = LatestAt + sizeof(ulong);
    private const ulong LongestSlackMs = 1_000;

    /// <summary>No UTF-8 text begins like this.</summary>
    private static ReadOnlySpan<byte> Magic => [0xfe, 1];

    /// <summary>The time to live after an access. Moving an expiry rewrites the value, so a slack lets the next reads go without a write.</summary>
    public ulong WindowMs => SlidingMs + Math.Min(SlidingMs / 10, LongestSlackMs);

    /// <summary>Returns null if the record is not a cache entry.</summary>
    public static CacheEntry? Decode(ReadOnlyMemory<byte> record) => record.Length >= ValueAt && record.Span.StartsWith(Magic)
        ? new CacheEntry(
            BinaryPrimitives.ReadUInt64LittleEndian(record.Span[SlidingAt..]), BinaryPrimitives.ReadUInt64LittleEndian(record.Span[LatestAt..]),
            record[ValueAt..])
        : null;

    public byte[] Encode()
    {
        var record = new byte[ValueAt + Value.Length];
        Magic.CopyTo(record);
        BinaryPrimitives.WriteUInt64LittleEndian(record.AsSpan(SlidingAt), SlidingMs);
        BinaryPrimitives.WriteUInt64LittleEndian(record.AsSpan(LatestAt), LatestMs);
        Value.Span.CopyTo(record.AsSpan(ValueAt));
        return record;
    }

    /// <summary>Returns the expiry that the record needs after an access, or null if its present one is late enough.</summary>
    public ulong? ExpiryAfterAccess(ulong nowMs, ulong expiresAtMs) =>
        SlidingMs > 0 && expiresAtMs < Math.Min(nowMs + SlidingMs, LatestMs) ? Math.Min(nowMs + WindowMs, LatestMs) : null;
}
