using System.Buffers.Binary;
using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using System.Text;

namespace KvStore.Protocol.Wire;

/// <summary>Reads one element of a list.</summary>
internal delegate T ElementReader<out T>(ref WireReader element);

/// <summary>Reads the fields of a message body, little-endian, never past its end.</summary>
/// <remarks>
/// A request must have all its fields, and nothing else (<see cref="End"/>). A reply may come from an older or a newer release. So missing fields at
/// its end are 0, and anything behind the last known field is ignored. Every method throws <see cref="WireException"/> if a field is cut off. No
/// length gets memory before that many bytes have arrived.
/// </remarks>
internal ref struct WireReader
{
    private readonly ReadOnlySpan<byte> _bytes;
    private readonly bool _isOpenAtEnd;

    /// <summary>Reads a request.</summary>
    public WireReader(ReadOnlySpan<byte> bytes) => _bytes = bytes;

    private WireReader(ReadOnlySpan<byte> bytes, bool isOpenAtEnd)
    {
        _bytes = bytes;
        _isOpenAtEnd = isOpenAtEnd;
    }

    private static ReadOnlySpan<byte> Zeros => [0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0];

    public int Position { get; private set; }

    public readonly int Remaining => _bytes.Length - Position;

    /// <summary>Reads a message that may be shorter or longer than this release expects: a reply, or the handshake.</summary>
    public static WireReader OpenAtEnd(ReadOnlySpan<byte> bytes) => new(bytes, isOpenAtEnd: true);

    /// <summary>Checks that nothing is left. Unknown fields of a request could change the meaning of the others.</summary>
    public readonly void End()
    {
        if (Remaining > 0) throw new WireException(WireError.Malformed, $"the request has {Remaining} bytes behind the last field that this node knows");
    }

    public byte ReadUInt8() => ReadNumber(1)[0];

    /// <summary>One byte of flags.</summary>
    /// <param name="known">All others are ignored in a reply, and refused in a request.</param>
    public byte ReadFlags(byte known)
    {
        var flags = ReadUInt8();
        return (flags & ~known) == 0 || _isOpenAtEnd
            ? (byte)(flags & known)
            : throw new WireException(WireError.Malformed, $"the request has flags that this node does not know: 0x{flags & ~known:x2}");
    }

    /// <summary>The only flag of a byte.</summary>
    public bool ReadBool() => ReadFlags(known: 1) != 0;

    public ushort ReadUInt16() => BinaryPrimitives.ReadUInt16LittleEndian(ReadNumber(sizeof(ushort)));

    public uint ReadUInt32() => BinaryPrimitives.ReadUInt32LittleEndian(ReadNumber(sizeof(uint)));

    public int ReadInt32() => BinaryPrimitives.ReadInt32LittleEndian(ReadNumber(sizeof(int)));

    public ulong ReadUInt64() => BinaryPrimitives.ReadUInt64LittleEndian(ReadNumber(sizeof(ulong)));

    public UInt128 ReadUInt128() => BinaryPrimitives.ReadUInt128LittleEndian(ReadNumber(16));

    /// <summary>The next <paramref name="count"/> bytes, in place.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public ReadOnlySpan<byte> ReadBytes(int count)
    {
        if ((uint)count > (uint)Remaining) ThrowTruncated();
        var result = _bytes.Slice(Position, count);
        Position += count;
        return result;
    }

    /// <summary>u8 length, then the bytes, in place.</summary>
    public ReadOnlySpan<byte> ReadBytes8() => ReadBytes(ReadUInt8());

    /// <summary>u16 length, then the bytes, in place.</summary>
    public ReadOnlySpan<byte> ReadBytes16() => ReadBytes(ReadUInt16());

    /// <summary>u32 length, then the bytes, in place.</summary>
    public ReadOnlySpan<byte> ReadBytes32()
    {
        var length = ReadUInt32();
        if (length > (uint)Remaining) ThrowTruncated();
        return ReadBytes((int)length);
    }

    /// <summary>u16 length, then UTF-8. Invalid sequences become U+FFFD.</summary>
    public string ReadString() => Encoding.UTF8.GetString(ReadBytes16());

    /// <summary>
    /// A u16 count of elements with at least <paramref name="minElementBytes"/> each. It is refused if the message is too short for them.
    /// </summary>
    public int ReadCount(int minElementBytes, int max = ushort.MaxValue)
    {
        var count = ReadUInt16();
        if (count > max) throw new WireException(WireError.Malformed, $"a list of {count} is above the limit of {max}");
        if ((long)count * minElementBytes > Remaining) ThrowTruncated();
        return count;
    }

    /// <summary>One element of a list in a reply: u32 length, then its fields. Like the reply, it may end earlier or later than expected.</summary>
    public WireReader ReadElement() => new(ReadBytes32(), _isOpenAtEnd);

    /// <summary>A u16 count, then the elements. In a request, each element is exact, as the request is.</summary>
    public T[] ReadList<T>(ElementReader<T> read, int max)
    {
        var list = new T[ReadCount(sizeof(uint), max)];
        for (var i = 0; i < list.Length; i++)
        {
            var element = ReadElement();
            list[i] = read(ref element);
            if (!_isOpenAtEnd) element.End();
        }

        return list;
    }

    /// <summary>A u16 count, then that many u16: the one kind of list whose elements do not grow.</summary>
    public ushort[] ReadNumbers(int max)
    {
        var numbers = new ushort[ReadCount(sizeof(ushort), max)];
        for (var i = 0; i < numbers.Length; i++) numbers[i] = ReadUInt16();
        return numbers;
    }

    public TraceContext ReadTraceContext()
    {
        var bytes = ReadBytes(TraceContext.Size);
        return new TraceContext(BinaryPrimitives.ReadUInt128BigEndian(bytes), BinaryPrimitives.ReadUInt64BigEndian(bytes[16..]), bytes[24]);
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private ReadOnlySpan<byte> ReadNumber(int size) => _isOpenAtEnd && Remaining == 0 ? Zeros[..size] : ReadBytes(size);

    [DoesNotReturn]
    private static void ThrowTruncated() => throw new WireException(WireError.Truncated, "a message ends before its fields do");
}
