namespace KvStore.Daemon.Listeners.Http;

/// <summary>
/// The encoded headers of a gRPC call, without its timeout. Calls with equal headers have the same method and token.
/// </summary>
/// <remarks>It reads only the structure of the header block (RFC 7541, section 6), and decodes no text.</remarks>
internal readonly record struct CallHeaders(ReadOnlyMemory<byte> BeforeTimeout, ReadOnlyMemory<byte> AfterTimeout)
{
    private const int LastStaticIndex = 61;

    /// <summary>The name grpc-timeout with its length, in Huffman code.</summary>
    private static ReadOnlySpan<byte> HuffmanTimeout => [0x89, 0x9a, 0xca, 0xc8, 0xb2, 0x4d, 0x49, 0x4f, 0x6a, 0x7f];

    private static ReadOnlySpan<byte> PlainTimeout => "\u000cgrpc-timeout"u8;

    /// <summary>Returns null if the block is malformed, or if it reads or changes HPACK's dynamic table.</summary>
    public static CallHeaders? Of(ReadOnlyMemory<byte> block)
    {
        var headers = new CallHeaders(block, default);
        for (var rest = block.Span; !rest.IsEmpty;)
        {
            var start = block.Length - rest.Length;
            if (!TrySkipField(ref rest, out var isTimeout)) return null;
            if (isTimeout) headers = new CallHeaders(block[..start], block[^rest.Length..]);
        }

        return headers;
    }

    public bool Matches(in CallHeaders other) =>
        BeforeTimeout.Span.SequenceEqual(other.BeforeTimeout.Span)
        && AfterTimeout.Span.SequenceEqual(other.AfterTimeout.Span);

    private static bool TrySkipField(ref ReadOnlySpan<byte> rest, out bool isTimeout)
    {
        isTimeout = false;
        if (rest[0] >= 0x80) return ReadInteger(ref rest, prefixBits: 7) is > 0 and <= LastStaticIndex;

        // These patterns add an entry to the dynamic table, or change its size.
        if (rest[0] >= 0x20) return false;
        if (ReadInteger(ref rest, prefixBits: 4) is not (>= 0 and <= LastStaticIndex and var name)) return false;
        isTimeout = name == 0 && (rest.StartsWith(HuffmanTimeout) || rest.StartsWith(PlainTimeout));
        return (name != 0 || TrySkipString(ref rest)) && TrySkipString(ref rest);
    }

    private static bool TrySkipString(ref ReadOnlySpan<byte> rest)
    {
        var length = ReadInteger(ref rest, prefixBits: 7);
        if (length < 0 || length > rest.Length) return false;
        rest = rest[length..];
        return true;
    }

    /// <summary>Returns -1 if the integer is incomplete, or larger than any in a frame can be.</summary>
    private static int ReadInteger(ref ReadOnlySpan<byte> rest, int prefixBits)
    {
        if (rest.IsEmpty) return -1;
        var mask = (1 << prefixBits) - 1;
        var (value, length) = (rest[0] & mask, 1);
        for (var hasMore = value == mask; hasMore; length++)
        {
            if (length == rest.Length || length > 2) return -1;
            value += (rest[length] & 0x7f) << (7 * (length - 1));
            hasMore = rest[length] >= 0x80;
        }

        rest = rest[length..];
        return value;
    }
}
