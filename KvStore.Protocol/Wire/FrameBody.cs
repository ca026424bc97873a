using System.Buffers;
using System.Buffers.Binary;

namespace KvStore.Protocol.Wire;

/// <summary>
/// The body of a frame as one span. If the body is contiguous, the span points into the frame. Otherwise it points into a rented array, which Dispose returns.
/// </summary>
internal ref struct FrameBody
{
    private byte[]? _rented;

    private FrameBody(ReadOnlySpan<byte> span, byte[]? rented)
    {
        Span = span;
        _rented = rented;
    }

    /// <summary>Valid until Dispose, and not longer than the frame.</summary>
    public ReadOnlySpan<byte> Span { get; private set; }

    /// <summary>Joins and decompresses the body of <paramref name="frame"/>.</summary>
    /// <param name="frame">A frame whose buffer has not been advanced.</param>
    /// <param name="limitBytes">The largest size after decompression. It is checked before memory is taken.</param>
    /// <exception cref="WireException">The body is larger than the limit, or corrupt.</exception>
    public static FrameBody Open(in Frame frame, int limitBytes = Limits.FrameBytes)
    {
        var body = frame.Body;
        if (body.IsSingleSegment) return frame.IsCompressed ? Decompress(body.FirstSpan, limitBytes) : new FrameBody(body.FirstSpan, null);
        var length = (int)body.Length;
        var joined = FrameMemory.Rent(length);
        body.CopyTo(joined);
        if (!frame.IsCompressed) return new FrameBody(joined.AsSpan(0, length), joined);
        try
        {
            return Decompress(joined.AsSpan(0, length), limitBytes);
        }
        finally
        {
            FrameMemory.Return(joined);
        }
    }

    public void Dispose()
    {
        Span = default;
        if (_rented is not { } rented) return;
        _rented = null;
        FrameMemory.Return(rented);
    }

    private static FrameBody Decompress(ReadOnlySpan<byte> bytes, int limitBytes)
    {
        if (bytes.Length < sizeof(uint)) throw new WireException(WireError.Truncated, "a compressed body is shorter than its length field");
        var rawLength = BinaryPrimitives.ReadUInt32LittleEndian(bytes);
        if (rawLength > (uint)limitBytes)
            throw new WireException(WireError.FrameTooLarge, $"a compressed body of {rawLength} bytes is above the limit of {limitBytes}");
        // LZ4 cannot shrink by more than a factor of 255. A greater claim is refused before memory is taken.
        var block = bytes[sizeof(uint)..];
        if (rawLength == 0 || rawLength / 255 > (uint)block.Length) throw BadCompression();
        var raw = FrameMemory.Rent((int)rawLength);
        if (Lz4Block.TryDecode(block, raw.AsSpan(0, (int)rawLength))) return new FrameBody(raw.AsSpan(0, (int)rawLength), raw);
        FrameMemory.Return(raw);
        throw BadCompression();
    }

    private static WireException BadCompression() => new(WireError.BadCompression, "a compressed body is not an LZ4 block of its stated size");
}
