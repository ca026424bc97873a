using System.Buffers;
using System.Buffers.Binary;
using System.Runtime.CompilerServices;
using System.Text;

namespace KvStore.Protocol.Wire;

/// <summary>Writes one element of a list.</summary>
internal delegate void ElementWriter<in T>(ref WireWriter element, T value);

/// <summary>Writes the fields of a message body, little-endian, to a buffer writer. <see cref="Complete"/> must come last.</summary>
internal ref struct WireWriter(IBufferWriter<byte> output)
{
    private const int ChunkBytes = 256;
    private readonly IBufferWriter<byte> _output = output;
    private Span<byte> _chunk;
    private int _used;

    public void UInt8(byte value) => Take(1)[0] = value;

    public void Bool(bool value) => UInt8(value ? (byte)1 : (byte)0);

    public void UInt16(ushort value) => BinaryPrimitives.WriteUInt16LittleEndian(Take(sizeof(ushort)), value);

    public void UInt32(uint value) => BinaryPrimitives.WriteUInt32LittleEndian(Take(sizeof(uint)), value);

    public void Int32(int value) => BinaryPrimitives.WriteInt32LittleEndian(Take(sizeof(int)), value);

    public void UInt64(ulong value) => BinaryPrimitives.WriteUInt64LittleEndian(Take(sizeof(ulong)), value);

    public void UInt128(UInt128 value) => BinaryPrimitives.WriteUInt128LittleEndian(Take(16), value);

    /// <summary>The bytes alone.</summary>
    public void Bytes(ReadOnlySpan<byte> value)
    {
        while (true)
        {
            var free = _chunk.Length - _used;
            var part = Math.Min(free, value.Length);
            value[..part].CopyTo(_chunk[_used..]);
            _used += part;
            if (part == value.Length) return;
            value = value[part..];

            // The margin is for the following fields, because a buffer that has to grow for them copies everything.
            Refill(value.Length + ChunkBytes);
        }
    }

    /// <summary>u8 length, then the bytes: at most 255.</summary>
    public void Bytes8(ReadOnlySpan<byte> value)
    {
        UInt8(checked((byte)value.Length));
        Bytes(value);
    }

    /// <summary>u16 length, then the bytes: at most 65,535.</summary>
    public void Bytes16(ReadOnlySpan<byte> value)
    {
        UInt16(checked((ushort)value.Length));
        Bytes(value);
    }

    /// <summary>u32 length, then the bytes.</summary>
    public void Bytes32(ReadOnlySpan<byte> value)
    {
        UInt32((uint)value.Length);
        Bytes(value);
    }

    /// <summary>u16 length, then UTF-8: at most 65,535 bytes.</summary>
    public void String(string value)
    {
        var length = Encoding.UTF8.GetByteCount(value);
        UInt16(checked((ushort)length));
        Encoding.UTF8.GetBytes(value, Take(length));
    }

    /// <summary>A u16 count of elements.</summary>
    public void Count(int count) => UInt16(checked((ushort)count));

    /// <summary>A u16 count, then the elements, each with its u32 length in front, so that later releases can add fields.</summary>
    public void List<T>(IReadOnlyList<T> list, ElementWriter<T> write)
    {
        Count(list.Count);
        using var bytes = new FrameBuffer();
        foreach (var value in list)
        {
            bytes.Clear();
            var element = new WireWriter(bytes);
            write(ref element, value);
            element.Complete();
            Bytes32(bytes.Written);
        }
    }

    /// <summary>A u16 count, then that many u16.</summary>
    public void Numbers(IReadOnlyList<ushort> numbers)
    {
        Count(numbers.Count);
        foreach (var number in numbers) UInt16(number);
    }

    /// <summary>Hands everything written to the buffer writer. Nothing may be written afterwards.</summary>
    public void Complete()
    {
        _output.Advance(_used);
        _chunk = default;
        _used = 0;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private Span<byte> Take(int count)
    {
        if (_chunk.Length - _used < count) Refill(count);
        var result = _chunk.Slice(_used, count);
        _used += count;
        return result;
    }

    private void Refill(int count)
    {
        if (_used > 0) _output.Advance(_used);
        _used = 0;
        _chunk = _output.GetSpan(Math.Max(count, ChunkBytes));
    }
}
