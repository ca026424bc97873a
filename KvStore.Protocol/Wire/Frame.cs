using System.Buffers;

namespace KvStore.Protocol.Wire;

/// <summary>
/// One frame in the receive buffer. <see cref="Body"/> may still be compressed, so open it with <see cref="FrameBody.Open"/>. It is valid only until
/// the buffer moves on.
/// </summary>
/// <param name="DeadlineMs">How many milliseconds the sender waits, counted from when it sent the frame. 0 = it did not say.</param>
internal readonly partial record struct Frame(
    FrameType Type, FrameFlags Flags, ulong RequestId, uint DeadlineMs, TraceContext Trace, ReadOnlySequence<byte> Body)
{
    /// <summary>
    /// Length field, checksum, type, flags, reserved, request id. Layout (little-endian):
    /// <code>
    /// u32 length    bytes after this field
    /// u32 checksum  CRC-32C of everything after this field
    /// u8  type
    /// u8  flags
    /// u16 reserved  0
    /// u64 request id
    /// [u32 deadline ms] [25 bytes trace context] body
    /// </code>
    /// </summary>
    public const int HeaderSize = LengthSize + MinLength;

    /// <summary>Deadline and trace context.</summary>
    public const int MostOptionalBytes = sizeof(uint) + TraceContext.Size;

    internal const int LengthSize = 4;
    internal const int ChecksumSize = 4;
    internal const int TypeAt = 8;
    internal const int FlagsAt = 9;
    internal const int RequestIdAt = 12;

    /// <summary>The length field of a frame without optional parts and body.</summary>
    internal const int MinLength = ChecksumSize + 12;

    /// <summary>For how many milliseconds the frame waited for the receiver's memory.</summary>
    public int WaitedMs { get; init; }

    public bool IsCompressed => (Flags & FrameFlags.Compressed) != 0;
}
