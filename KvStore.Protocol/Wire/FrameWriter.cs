using System.Buffers;
using System.Buffers.Binary;
using K4os.Compression.LZ4;
using KvStore.Protocol.Checksums;

namespace KvStore.Protocol.Wire;

/// <summary>What a frame has in addition to its body.</summary>
/// <param name="DeadlineMs">How many milliseconds the sender waits. 0 = not stated.</param>
/// <param name="Compress">
/// Compresses a body above <see cref="FrameWriter.CompressFromBytes"/> if that saves an eighth. Only for receivers that declared
/// <see cref="Features.AcceptsLz4"/>.
/// </param>
internal readonly record struct FrameOptions(uint DeadlineMs = 0, TraceContext Trace = default, bool Compress = false);

/// <summary>Writes frames; the layout is at <see cref="Frame.HeaderSize"/>.</summary>
internal static class FrameWriter
{
    /// <summary>Bodies below this size are never compressed.</summary>
    public const int CompressFromBytes = 1024;

    private const int ContiguousBytes = 32 << 10;

    /// <summary>
    /// Starts a frame in the buffer. The caller then writes the body to <paramref name="buffer"/>, and calls <see cref="End"/> with the returned
    /// value.
    /// </summary>
    public static int Begin(FrameBuffer buffer, FrameType type, ulong requestId, in FrameOptions options = default)
    {
        var start = buffer.Length;
        WriteHeader(buffer, type, requestId, options, FlagsOf(options));
        return start;
    }

    /// <summary>Ends the frame that <see cref="Begin"/> started. Compresses the body if requested, and fills in length and checksum.</summary>
    /// <exception cref="WireException">The frame is larger than <see cref="Limits.FrameBytes"/>, and was removed.</exception>
    public static void End(FrameBuffer buffer, int start, in FrameOptions options = default)
    {
        var bodyStart = start + Frame.HeaderSize + OptionalBytes(options);
        if (options.Compress && buffer.Length - bodyStart >= CompressFromBytes) CompressInPlace(buffer, start, bodyStart);
        var frame = buffer.From(start);
        var length = frame.Length - Frame.LengthSize;
        if (length > Limits.FrameBytes)
        {
            buffer.Truncate(start);
            throw TooLarge(length);
        }

        BinaryPrimitives.WriteUInt32LittleEndian(frame, (uint)length);
        BinaryPrimitives.WriteUInt32LittleEndian(frame[4..], Crc32C.Of(frame[8..]));
    }

    /// <summary>Writes a whole frame with a body that is already encoded.</summary>
    /// <exception cref="WireException">The frame is larger than <see cref="Limits.FrameBytes"/>. Nothing was written.</exception>
    public static void Write(IBufferWriter<byte> output, FrameType type, ulong requestId, ReadOnlySpan<byte> body, in FrameOptions options = default) =>
        Append(output, WriteStart(output, type, requestId, body, options));

    /// <summary>As <see cref="Write"/>, but it does not copy a large body. It returns the bytes that the caller must send next.</summary>
    internal static ReadOnlySpan<byte> WriteStart(
        IBufferWriter<byte> output, FrameType type, ulong requestId, ReadOnlySpan<byte> body, scoped in FrameOptions options)
    {
        if (options.Compress && body.Length >= CompressFromBytes)
        {
            var packed = FrameMemory.Rent(LargestUseful(body.Length));
            var length = Pack(body, packed);
            if (length > 0) Append(output, WriteParts(output, type, requestId, packed.AsSpan(0, length), options, FlagsOf(options) | FrameFlags.Compressed));
            FrameMemory.Return(packed);
            if (length > 0) return [];
        }

        return WriteParts(output, type, requestId, body, options, FlagsOf(options));
    }

    private static void Append(IBufferWriter<byte> output, ReadOnlySpan<byte> bytes)
    {
        if (!bytes.IsEmpty) output.Write(bytes);
    }

    private static ReadOnlySpan<byte> WriteParts(
        IBufferWriter<byte> output, FrameType type, ulong requestId, ReadOnlySpan<byte> body, scoped in FrameOptions options, FrameFlags flags)
    {
        var headSize = Frame.HeaderSize + OptionalBytes(options);
        var length = headSize - Frame.LengthSize + body.Length;
        if (length > Limits.FrameBytes) throw TooLarge(length);
        var contiguous = body.Length <= ContiguousBytes;
        var span = output.GetSpan(contiguous ? headSize + body.Length : headSize);
        var head = span[..headSize];
        FillHeader(head, type, requestId, options, flags);
        BinaryPrimitives.WriteUInt32LittleEndian(head, (uint)length);
        if (contiguous)
        {
            body.CopyTo(span[headSize..]);
            BinaryPrimitives.WriteUInt32LittleEndian(head[4..], Crc32C.Of(span[8..(headSize + body.Length)]));
            output.Advance(headSize + body.Length);
            return [];
        }

        BinaryPrimitives.WriteUInt32LittleEndian(head[4..], Crc32C.Append(Crc32C.Of(head[8..]), body));
        output.Advance(headSize);
        return body;
    }

    private static void WriteHeader(IBufferWriter<byte> output, FrameType type, ulong requestId, in FrameOptions options, FrameFlags flags)
    {
        var size = Frame.HeaderSize + OptionalBytes(options);
        FillHeader(output.GetSpan(size)[..size], type, requestId, options, flags);
        output.Advance(size);
    }

    private static void FillHeader(Span<byte> head, FrameType type, ulong requestId, in FrameOptions options, FrameFlags flags)
    {
        head[..8].Clear();
        head[8] = (byte)type;
        head[9] = (byte)flags;
        BinaryPrimitives.WriteUInt16LittleEndian(head[10..], 0);
        BinaryPrimitives.WriteUInt64LittleEndian(head[12..], requestId);
        var rest = head[Frame.HeaderSize..];
        if (options.DeadlineMs != 0)
        {
            BinaryPrimitives.WriteUInt32LittleEndian(rest, options.DeadlineMs);
            rest = rest[sizeof(uint)..];
        }

        if (options.Trace.IsNone) return;
        BinaryPrimitives.WriteUInt128BigEndian(rest, options.Trace.TraceId);
        BinaryPrimitives.WriteUInt64BigEndian(rest[16..], options.Trace.SpanId);
        rest[24] = options.Trace.Flags;
    }

    private static void CompressInPlace(FrameBuffer buffer, int start, int bodyStart)
    {
        var body = buffer.From(bodyStart);
        var packed = FrameMemory.Rent(LargestUseful(body.Length));
        var packedLength = Pack(body, packed);
        if (packedLength > 0)
        {
            packed.AsSpan(0, packedLength).CopyTo(body);
            buffer.Truncate(bodyStart + packedLength);
            buffer.From(start)[9] |= (byte)FrameFlags.Compressed;
        }

        FrameMemory.Return(packed);
    }

    /// <summary>Writes the length field and the LZ4 block. 0 if that does not save an eighth.</summary>
    private static int Pack(ReadOnlySpan<byte> body, Span<byte> destination)
    {
        BinaryPrimitives.WriteUInt32LittleEndian(destination, (uint)body.Length);
        var written = LZ4Codec.Encode(body, destination[sizeof(uint)..LargestUseful(body.Length)]);
        return written <= 0 ? 0 : written + sizeof(uint);
    }

    private static int LargestUseful(int rawLength) => rawLength - (rawLength / 8);

    private static FrameFlags FlagsOf(in FrameOptions options) =>
        (options.DeadlineMs != 0 ? FrameFlags.Deadline : 0) | (options.Trace.IsNone ? 0 : FrameFlags.Trace);

    private static int OptionalBytes(in FrameOptions options) =>
        (options.DeadlineMs != 0 ? sizeof(uint) : 0) + (options.Trace.IsNone ? 0 : TraceContext.Size);

    private static WireException TooLarge(int length) =>
        new(WireError.FrameTooLarge, $"a frame of {length} bytes is above the limit of {Limits.FrameBytes}");
}
