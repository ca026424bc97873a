using K4os.Compression.LZ4;

namespace KvStore.Protocol.Wire;

/// <summary>Decompresses untrusted LZ4 blocks.</summary>
internal static class Lz4Block
{
    private const int OffsetBytes = 2;

    /// <summary>In each half of a token, this says that the length continues in the next bytes.</summary>
    private const int Continues = 15;

    /// <summary>False if the block is not valid, or does not fill the destination exactly.</summary>
    public static bool TryDecode(ReadOnlySpan<byte> block, Span<byte> destination) =>
        HasSoundSequences(block) && LZ4Codec.Decode(block, destination) == destination.Length;

    /// <summary>
    /// The decoder accepts a match with offset 0, and fills it with what was in memory before: perhaps with the data of another client. It also counts lengths
    /// in 32 bits, so it would find further sequences behind literals that seem to reach far beyond the block.
    /// </summary>
    private static bool HasSoundSequences(ReadOnlySpan<byte> block)
    {
        while (!block.IsEmpty)
        {
            var token = block[0];
            block = block[1..];
            var literals = TakeLength(ref block, token >> 4);
            if (literals > block.Length - OffsetBytes) return literals == block.Length; // The last sequence has no match.
            block = block[(int)literals..];
            if ((block[0] | block[1]) == 0) return false;
            block = block[OffsetBytes..];
            TakeLength(ref block, token & Continues);
        }

        return false;
    }

    private static long TakeLength(ref ReadOnlySpan<byte> block, int inToken)
    {
        long length = inToken;
        for (var continues = inToken == Continues; continues && !block.IsEmpty; block = block[1..])
        {
            length += block[0];
            continues = block[0] == byte.MaxValue;
        }

        return length;
    }
}
