using System.Buffers;
using System.Buffers.Binary;
using System.ComponentModel;
using System.IO.Hashing;

namespace KvStore.Protocol.Wire;

/// <summary>The algorithm of a frame's checksum field. A connection uses the same one in both directions.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public enum FrameChecksum : byte
{
    Crc32C = 0,

    /// <summary>The low 32 bits of XXH3-64, which commit f1293fbd used. Its frames are otherwise the same.</summary>
    Xxh3 = 1,
}

/// <summary>Computes <see cref="FrameChecksum.Xxh3"/>.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public static class LegacyChecksum
{
    /// <summary>Whether a whole frame has a valid checksum of this kind, and no valid CRC.</summary>
    public static bool IsUsedBy(in ReadOnlySequence<byte> frame)
    {
        if (frame.Length < Frame.HeaderSize) return false;
        Span<byte> field = stackalloc byte[Frame.ChecksumSize];
        frame.Slice(Frame.LengthSize, Frame.ChecksumSize).CopyTo(field);
        var stored = BinaryPrimitives.ReadUInt32LittleEndian(field);
        var covered = frame.Slice(Frame.TypeAt);
        return stored != FrameReader.ChecksumOf(covered, FrameChecksum.Crc32C) && stored == Of(covered);
    }

    /// <summary>Overwrites the checksum field of a whole frame.</summary>
    internal static void Seal(Span<byte> frame) =>
        BinaryPrimitives.WriteUInt32LittleEndian(frame[Frame.LengthSize..], (uint)XxHash3.HashToUInt64(frame[Frame.TypeAt..]));

    internal static uint Of(in ReadOnlySequence<byte> bytes)
    {
        if (bytes.IsSingleSegment) return (uint)XxHash3.HashToUInt64(bytes.FirstSpan);
        var hash = new XxHash3();
        foreach (var segment in bytes) hash.Append(segment.Span);
        return (uint)hash.GetCurrentHashAsUInt64();
    }
}
