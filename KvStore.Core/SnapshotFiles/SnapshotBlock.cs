using System.Buffers.Binary;
using System.IO.Hashing;

namespace KvStore.Core.SnapshotFiles;

/// <summary>What a block of a snapshot file holds.</summary>
internal enum SnapshotBlockKind : byte
{
    Head = 1,
    Records = 2,
    End = 3,

    /// <summary>Follows the head of an increment. Older releases refuse it, so they never take one for a snapshot.</summary>
    Previous = 4,

    /// <summary>Kinds from here on can be passed over by a release that does not know them.</summary>
    FirstOptional = 128,

    Tokens = FirstOptional,
}

/// <summary>
/// A snapshot file is the word KVDSNAP1, then blocks up to the end of the file (docs/reference/storage-format.md, 'User snapshot'):
/// <code>u64 checksum, u32 length of the body, u8 kind, body</code>
/// The checksum is the XXH3-64 of everything behind it in the block. Its seed is the checksum of the block before. So the last one covers the whole file.
/// </summary>
internal static class SnapshotBlock
{
    public const int HeadBytes = 8 + 4 + 1;

    /// <summary>More than the largest record and the description of all partitions need.</summary>
    public const int MaxBodyBytes = 18 << 20;

    public static ReadOnlySpan<byte> Magic => "KVDSNAP1"u8;

    /// <summary>Fills in the head, for which the block has space at its start. Returns the checksum.</summary>
    public static ulong Seal(Span<byte> block, SnapshotBlockKind kind, ulong previousChecksum)
    {
        BinaryPrimitives.WriteUInt32LittleEndian(block[8..], (uint)(block.Length - HeadBytes));
        block[12] = (byte)kind;
        var checksum = ChecksumOf(block, previousChecksum);
        BinaryPrimitives.WriteUInt64LittleEndian(block, checksum);
        return checksum;
    }

    public static ulong ChecksumOf(ReadOnlySpan<byte> block, ulong previousChecksum) => XxHash3.HashToUInt64(block[8..], unchecked((long)previousChecksum));
}
