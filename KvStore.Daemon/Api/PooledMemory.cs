using System.Buffers;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Api;

/// <summary>
/// The pooled arrays of one request. Without them, each page of a listing would leave several large objects, which
/// only a full garbage collection frees. One thread at a time.
/// </summary>
internal sealed class PooledMemory
{
    private readonly List<FrameBuffer> _buffers = [];
    private readonly List<ArraySegment<ScanRecord>> _records = [];

    /// <summary>Returns an empty buffer, which the caller must not dispose.</summary>
    public FrameBuffer NewBuffer()
    {
        _buffers.Add(new FrameBuffer());
        return _buffers[^1];
    }

    /// <inheritdoc cref="ScanReply.Decode"/>
    public ScanPage DecodePage(ReadOnlySpan<byte> body)
    {
        var copy = NewBuffer();
        body.CopyTo(copy.GetSpan(body.Length));
        copy.Advance(body.Length);
        return ScanReply.DecodeInPlace(copy.WrittenMemory, count =>
        {
            _records.Add(new(ArrayPool<ScanRecord>.Shared.Rent(count), 0, count));
            return _records[^1];
        });
    }

    /// <summary>Returns the arrays to their pools. Nothing may use them afterwards.</summary>
    /// <param name="kept">The buffer with these bytes stays.</param>
    public void Return(ReadOnlySpan<byte> kept = default)
    {
        for (var i = _buffers.Count - 1; i >= 0; i--)
        {
            if (_buffers[i].Written.Overlaps(kept)) continue;
            _buffers[i].Dispose();
            _buffers.RemoveAt(i);
        }

        foreach (var records in _records)
        {
            records.AsSpan().Clear();
            ArrayPool<ScanRecord>.Shared.Return(records.Array!);
        }

        _records.Clear();
    }
}
