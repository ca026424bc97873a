using System.Buffers;
using System.Buffers.Binary;
using KvStore.Protocol.Checksums;

namespace KvStore.Protocol.Wire;

/// <summary>
/// One frame that is read in fragments, because a large one would fill the connection's buffer. It is kept until it is complete. If there is no memory for it,
/// only its header is kept, which identifies the request. One owner, not thread-safe.
/// </summary>
internal sealed class PartialFrame : IDisposable
{
    private readonly byte[] _head = new byte[Frame.HeaderSize];
    private readonly int _size;
    private byte[]? _kept;
    private uint _droppedChecksum;
    private int _received;

    /// <param name="lengthField">The length field of the frame. The caller has checked it against the limits.</param>
    /// <param name="isKept">False if there is no memory for the frame from the beginning.</param>
    public PartialFrame(int lengthField, bool isKept)
    {
        _size = lengthField + Frame.LengthSize;
        if (isKept) _kept = FrameMemory.Rent(_size);
    }

    public bool IsKept => _kept is not null;

    public bool IsComplete => _received == _size;

    /// <summary>Takes what belongs to the frame.</summary>
    /// <returns>Where the next frame begins, or the end of <paramref name="bytes"/>.</returns>
    public SequencePosition Add(in ReadOnlySequence<byte> bytes)
    {
        var mine = bytes.Slice(0, Math.Min(bytes.Length, _size - _received));
        foreach (var fragment in mine) Add(fragment.Span);
        return mine.End;
    }

    /// <summary>Returns the memory. The rest of the frame must still be read.</summary>
    public void Drop()
    {
        if (_kept is not { } kept) return;
        _kept = null;
        CheckDropped(kept.AsSpan(0, _received), 0);
        FrameMemory.Return(kept);
    }

    /// <summary>The whole frame, valid until <see cref="Dispose"/>. If it was not kept, it has no body.</summary>
    /// <exception cref="WireException">The rest of the stream cannot be read.</exception>
    public Frame Read()
    {
        if (_kept is { } kept)
        {
            var whole = new ReadOnlySequence<byte>(kept, 0, _size);
            return FrameReader.TryRead(ref whole, _size, out var frame) ? frame : throw new InvalidOperationException("the frame is not complete");
        }

        if (BinaryPrimitives.ReadUInt32LittleEndian(_head.AsSpan(Frame.LengthSize)) != _droppedChecksum)
            throw new WireException(WireError.BadChecksum, "a frame's checksum is wrong");
        var requestId = BinaryPrimitives.ReadUInt64LittleEndian(_head.AsSpan(Frame.RequestIdAt));
        return new Frame((FrameType)_head[Frame.TypeAt], default, requestId, 0, default, default);
    }

    public void Dispose()
    {
        if (_kept is { } kept) FrameMemory.Return(kept);
        _kept = null;
    }

    private void Add(ReadOnlySpan<byte> fragment)
    {
        if (_received < _head.Length) fragment[..Math.Min(fragment.Length, _head.Length - _received)].CopyTo(_head.AsSpan(_received));
        if (_kept is { } kept) fragment.CopyTo(kept.AsSpan(_received));
        else CheckDropped(fragment, _received);
        _received += fragment.Length;
    }

    private void CheckDropped(ReadOnlySpan<byte> fragment, int at)
    {
        var covered = fragment[Math.Clamp(Frame.TypeAt - at, 0, fragment.Length)..];
        _droppedChecksum = Crc32C.Append(_droppedChecksum, covered);
    }
}
