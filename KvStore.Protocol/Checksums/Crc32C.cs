using System.Numerics;
using System.Runtime.InteropServices;

namespace KvStore.Protocol.Checksums;

/// <summary>
/// CRC-32C (Castagnoli; RFC 3720, appendix B.4): polynomial 0x1EDC6F41, reflected, initial value and final XOR all ones. Frames, the log and
/// snapshots carry it. Processors have an instruction for it, which the runtime uses where it can.
/// </summary>
internal static class Crc32C
{
    private const int StrandBytes = 4096;
    private static readonly uint[] Skipped = SkipEach();

    /// <summary>The checksum of <paramref name="bytes"/>.</summary>
    public static uint Of(ReadOnlySpan<byte> bytes) => Append(0, bytes);

    /// <summary>The checksum of the bytes that <paramref name="crc"/> covers, followed by <paramref name="bytes"/>. 0 covers nothing.</summary>
    public static uint Append(uint crc, ReadOnlySpan<byte> bytes)
    {
        crc = ~crc;
        for (; bytes.Length >= 3 * StrandBytes; bytes = bytes[(3 * StrandBytes)..])
            crc = AppendStrands(crc, MemoryMarshal.Cast<byte, ulong>(bytes[..(3 * StrandBytes)]));
        var words = MemoryMarshal.Cast<byte, ulong>(bytes);
        foreach (var word in words) crc = BitOperations.Crc32C(crc, word);
        foreach (var rest in bytes[(words.Length * sizeof(ulong))..]) crc = BitOperations.Crc32C(crc, rest);
        return ~crc;
    }

    /// <summary>As <see cref="Append(uint, ReadOnlySpan{byte})"/> with the eight little-endian bytes of a number.</summary>
    public static uint Append(uint crc, ulong value) => ~BitOperations.Crc32C(~crc, value);

    /// <summary>
    /// The instruction waits three cycles for its own result. So three strands are computed at once, and joined: a CRC is linear, and what bytes
    /// behind it do to it can be looked up (V. Gopal et al., "Fast CRC Computation for iSCSI Polynomial Using CRC32 Instruction", 2011).
    /// </summary>
    private static uint AppendStrands(uint first, ReadOnlySpan<ulong> words)
    {
        const int count = StrandBytes / sizeof(ulong);
        var a = words[..count];
        var b = words.Slice(count, count);
        var c = words.Slice(2 * count, count);
        var (second, third) = (0u, 0u);
        for (var i = 0; i < count; i++)
        {
            first = BitOperations.Crc32C(first, a[i]);
            second = BitOperations.Crc32C(second, b[i]);
            third = BitOperations.Crc32C(third, c[i]);
        }

        return SkipStrand(SkipStrand(first) ^ second) ^ third;
    }

    /// <summary>Returns the CRC after a strand of zeros.</summary>
    private static uint SkipStrand(uint value) =>
        Skipped[(byte)value] ^ Skipped[256 + (byte)(value >> 8)] ^ Skipped[512 + (byte)(value >> 16)] ^ Skipped[768 + (value >> 24)];

    /// <summary>Builds the tables of <see cref="SkipStrand"/>, for each value of each of the four bytes.</summary>
    private static uint[] SkipEach()
    {
        var skipped = new uint[4 * 256];
        for (var bit = 0; bit < 32; bit++)
        {
            var value = 1u << bit;
            for (var i = 0; i < StrandBytes; i += sizeof(ulong)) value = BitOperations.Crc32C(value, 0UL);
            var (table, lowest) = (bit / 8 * 256, 1 << (bit % 8));
            for (var known = 0; known < lowest; known++) skipped[table + lowest + known] = skipped[table + known] ^ value;
        }

        return skipped;
    }
}
