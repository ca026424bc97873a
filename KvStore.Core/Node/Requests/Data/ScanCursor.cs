using System.Buffers.Binary;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Node.Requests.Data;

/// <summary>
/// Where the next page of a scan begins: a fingerprint of the options and the last key. It names no node and no partition, so it outlives both.
/// </summary>
internal static class ScanCursor
{
    private const int HeadSize = 8;

    public static byte[] After(ScanRequest scan, ReadOnlySpan<byte> lastKey)
    {
        var cursor = new byte[HeadSize + lastKey.Length];
        BinaryPrimitives.WriteUInt64LittleEndian(cursor, FingerprintOf(scan));
        lastKey.CopyTo(cursor.AsSpan(HeadSize));
        return cursor;
    }

    /// <summary>Where the page begins; false if the cursor belongs to a scan with other options.</summary>
    public static bool TryResume(ScanRequest scan, out byte[] start)
    {
        start = [];
        var cursor = scan.Cursor.Span;
        if (cursor.IsEmpty) return true;
        if (cursor.Length < HeadSize || BinaryPrimitives.ReadUInt64LittleEndian(cursor) != FingerprintOf(scan)) return false;
        start = [.. cursor[HeadSize..], 0];
        return true;
    }

    private static ulong FingerprintOf(ScanRequest scan)
    {
        var bytes = new ByteBuffer();
        (scan with { Cursor = default, LimitRecords = 1, LimitBytes = 1 }).Encode(bytes);
        return StableHash.Of(bytes.Written);
    }
}
