using System.Buffers;
using System.Buffers.Binary;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Transport;

/// <summary>
/// A growing array for building frame bodies. One owner reuses it for one frame after the other. A small array is not rented, unlike that of a
/// <see cref="FrameBuffer"/>, and a large one need not be returned. So the owner can keep it forever, or give it away.
/// </summary>
internal sealed class ByteBuffer : IBufferWriter<byte>
{
    private byte[] _bytes = [];

    public int Length { get; private set; }

    public ReadOnlySpan<byte> Written => _bytes.AsSpan(0, Length);

    private bool IsLarge => _bytes.Length > FrameMemory.MostPooledBytes;

    /// <summary>Reserves <paramref name="count"/> bytes, which already count as written.</summary>
    public Span<byte> Take(int count)
    {
        Reserve(count);
        var span = _bytes.AsSpan(Length, count);
        Length += count;
        return span;
    }

    /// <summary>The bytes that were written from a position on, to change them.</summary>
    internal Span<byte> From(int position) => _bytes.AsSpan(position..Length);

    public void Append(ReadOnlySpan<byte> bytes) => bytes.CopyTo(Take(bytes.Length));

    /// <summary>Overwrites four bytes at <paramref name="position"/>, for a length that is known only at the end.</summary>
    public void PatchUInt32(int position, uint value) => BinaryPrimitives.WriteUInt32LittleEndian(_bytes.AsSpan(position), value);

    /// <summary>Empties the buffer. A very large array is returned.</summary>
    public void Clear()
    {
        Length = 0;
        if (!IsLarge) return;
        FrameMemory.Return(_bytes);
        _bytes = [];
    }

    /// <summary>Gives the written bytes to the caller, which must release them. They are copied only if the buffer would keep their array.</summary>
    public PooledBytes HandOver()
    {
        var written = IsLarge ? PooledBytes.Rented(_bytes, Length) : PooledBytes.CopyOf(Written);
        if (IsLarge) _bytes = [];
        Length = 0;
        return written;
    }

    /// <summary>Gives away the written bytes, and starts with a new array.</summary>
    public ReadOnlyMemory<byte> Detach()
    {
        var written = _bytes.AsMemory(0, Length);
        _bytes = [];
        Length = 0;
        return written;
    }

    public void Advance(int count) => Length += count;

    public Memory<byte> GetMemory(int sizeHint = 0)
    {
        Reserve(Math.Max(sizeHint, 256));
        return _bytes.AsMemory(Length);
    }

    public Span<byte> GetSpan(int sizeHint = 0)
    {
        Reserve(Math.Max(sizeHint, 256));
        return _bytes.AsSpan(Length);
    }

    private void Reserve(int count)
    {
        if (_bytes.Length - Length >= count) return;

        // The bytes after the written part are never read, so a large array need not be cleared first.
        var size = Math.Max(Length + count, Math.Max(4096, _bytes.Length * 2));
        var larger = size > FrameMemory.MostPooledBytes ? FrameMemory.Rent(size) : GC.AllocateUninitializedArray<byte>(size);
        Written.CopyTo(larger);
        if (IsLarge) FrameMemory.Return(_bytes);
        _bytes = larger;
    }
}
