using System.Buffers;
using System.Buffers.Binary;

namespace KvStore.Daemon.Listeners.Http;

/// <summary>A view of an HTTP/2 frame, or of its head (RFC 9113, section 4.1).</summary>
internal readonly ref struct Http2Frame(ReadOnlySpan<byte> bytes)
{
    public const int HeadBytes = 9;
    public const byte Data = 0, Headers = 1, Reset = 3, Settings = 4, Ping = 6, WindowUpdate = 8;
    public const byte EndStream = 1, EndHeaders = 4, Ack = 1;

    private readonly ReadOnlySpan<byte> _bytes = bytes;

    public int PayloadBytes => (int)(BinaryPrimitives.ReadUInt32BigEndian(_bytes) >> 8);

    public byte Type => _bytes[3];

    public byte Flags => _bytes[4];

    public int Stream => BinaryPrimitives.ReadInt32BigEndian(_bytes[5..]) & int.MaxValue;

    public static void Write(IBufferWriter<byte> output, byte type, byte flags, int stream, ReadOnlySpan<byte> payload)
    {
        var head = output.GetSpan(HeadBytes);
        BinaryPrimitives.WriteInt32BigEndian(head, (payload.Length << 8) | type);
        head[4] = flags;
        BinaryPrimitives.WriteInt32BigEndian(head[5..], stream);
        output.Advance(HeadBytes);
        output.Write(payload);
    }
}
