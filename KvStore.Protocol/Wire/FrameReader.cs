using System.Buffers;
using System.Buffers.Binary;
using KvStore.Protocol.Checksums;

namespace KvStore.Protocol.Wire;

/// <summary>Cuts frames from received bytes. Stateless; the layout is at <see cref="Frame.HeaderSize"/>.</summary>
internal static class FrameReader
{
    private const FrameFlags KnownFlags = FrameFlags.Compressed | FrameFlags.Deadline | FrameFlags.Trace;

    /// <summary>
    /// Takes the first frame off <paramref name="buffer"/>, if all of it is there. Otherwise leaves the buffer unchanged, and returns false.
    /// </summary>
    /// <param name="buffer">The received bytes. Afterwards this begins behind the frame.</param>
    /// <param name="limitBytes">The largest accepted length field. It is checked as soon as its four bytes have arrived.</param>
    /// <param name="frame">Points into the buffer's memory.</param>
    /// <exception cref="WireException">The rest of the stream cannot be read. Close the connection.</exception>
    public static bool TryRead(ref ReadOnlySequence<byte> buffer, int limitBytes, out Frame frame)
    {
        frame = default;
        if (buffer.Length < Frame.LengthSize) return false;
        var length = LengthOf(buffer);
        if (length > (uint)limitBytes)
            throw new WireException(WireError.FrameTooLarge, $"a frame of {length} bytes is above the limit of {limitBytes}");
        if (length < Frame.MinLength) throw new WireException(WireError.FrameTooSmall, $"a frame of {length} bytes is too short for its header");
        if (buffer.Length - Frame.LengthSize < length) return false;

        var content = buffer.Slice(Frame.LengthSize, length);
        buffer = buffer.Slice(content.End);
        frame = Parse(content);
        return true;
    }

    /// <summary>
    /// The size of the first frame, or of its decompressed body if that is larger. This is only what the frame claims. 0 while too little of the
    /// frame has arrived.
    /// </summary>
    public static long ClaimOf(in ReadOnlySequence<byte> buffer)
    {
        Span<byte> copy = stackalloc byte[Frame.HeaderSize + sizeof(uint) + TraceContext.Size + sizeof(uint)];
        scoped var head = buffer.FirstSpan;
        if (head.Length < copy.Length && !buffer.IsSingleSegment)
        {
            copy = copy[..(int)Math.Min(copy.Length, buffer.Length)];
            buffer.Slice(0, copy.Length).CopyTo(copy);
            head = copy;
        }

        if (head.Length < Frame.LengthSize) return 0;
        long length = BinaryPrimitives.ReadUInt32LittleEndian(head);
        if (length < Frame.MinLength || head.Length < Frame.HeaderSize || ((FrameFlags)head[Frame.FlagsAt] & FrameFlags.Compressed) == 0) return length;
        var flags = (FrameFlags)head[Frame.FlagsAt];
        var body = Frame.HeaderSize + ((flags & FrameFlags.Deadline) != 0 ? sizeof(uint) : 0) + ((flags & FrameFlags.Trace) != 0 ? TraceContext.Size : 0);
        return head.Length < body + sizeof(uint) ? length : Math.Max(length, BinaryPrimitives.ReadUInt32LittleEndian(head[body..]));
    }

    /// <summary>The length field of the first frame, whose four bytes are here.</summary>
    public static uint LengthOf(in ReadOnlySequence<byte> buffer)
    {
        if (buffer.FirstSpan.Length >= Frame.LengthSize) return BinaryPrimitives.ReadUInt32LittleEndian(buffer.FirstSpan);
        Span<byte> bytes = stackalloc byte[Frame.LengthSize];
        buffer.Slice(0, Frame.LengthSize).CopyTo(bytes);
        return BinaryPrimitives.ReadUInt32LittleEndian(bytes);
    }

    private static Frame Parse(in ReadOnlySequence<byte> content)
    {
        Span<byte> copy = stackalloc byte[Frame.MinLength + sizeof(uint) + TraceContext.Size];
        scoped var first = content.FirstSpan;
        if (first.Length < copy.Length && !content.IsSingleSegment)
        {
            copy = copy[..(int)Math.Min(copy.Length, content.Length)];
            content.Slice(0, copy.Length).CopyTo(copy);
            first = copy;
        }

        var reader = new WireReader(first);
        if (reader.ReadUInt32() != ChecksumOf(content.Slice(Frame.ChecksumSize)))
            throw new WireException(WireError.BadChecksum, "a frame's checksum is wrong");
        var type = (FrameType)reader.ReadUInt8();
        var flags = (FrameFlags)reader.ReadUInt8();
        if ((flags & ~KnownFlags) != 0 || reader.ReadUInt16() != 0)
            throw new WireException(WireError.Malformed, "a frame has flags that this version does not know");
        var requestId = reader.ReadUInt64();
        var deadlineMs = (flags & FrameFlags.Deadline) != 0 ? reader.ReadUInt32() : 0;
        var trace = (flags & FrameFlags.Trace) != 0 ? reader.ReadTraceContext() : default;
        return new Frame(type, flags, requestId, deadlineMs, trace, content.Slice(reader.Position));
    }

    private static uint ChecksumOf(in ReadOnlySequence<byte> bytes)
    {
        if (bytes.IsSingleSegment) return Crc32C.Of(bytes.FirstSpan);
        var checksum = 0u;
        foreach (var segment in bytes) checksum = Crc32C.Append(checksum, segment.Span);
        return checksum;
    }
}
