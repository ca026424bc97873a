using System.Buffers;
using System.Buffers.Binary;
using KvStore.Core.Node.Runtime;

namespace KvStore.Daemon.Listeners.Http;

/// <summary>
/// The frames of an HTTP/2 connection that Kestrel has not seen yet. A call that waits here takes about as much memory
/// as on the wire. In Kestrel it takes 16 KiB, and with thousands of those, garbage collection takes most CPU time.
/// </summary>
/// <remarks>
/// Flow control delays only DATA, so a busy client's HEADERS run ahead by thousands of streams. Therefore a HEADERS
/// frame that opens a stream waits until a later frame needs it. The header blocks keep their order, as HPACK demands,
/// and so do the frames of each stream. Kestrel validates all frames.
/// </remarks>
internal sealed class Http2Backlog
{
    /// <summary>Kestrel pools 100 streams, so the refusals of one round can reuse those of the last.</summary>
    public const int CallsPerRound = 32;

    /// <summary>Half of the streams that a client may open. Beyond those, its calls would queue unseen.</summary>
    public const int MaxCalls = 6 << 10;

    private const int PrefaceBytes = 24, HeadBytes = 9, MaxPayloadBytes = 16 << 10, OverheadBytes = 64;
    private const byte Data = 0, Headers = 1, Reset = 3, Ping = 6, WindowUpdate = 8;
    private const byte EndStream = 1, EndHeaders = 4;

    private readonly Queue<Frame> _openings = new();
    private readonly Queue<Frame> _others = new();
    private StandingQueue _standing;
    private long _unparsedBytes = PrefaceBytes;
    private int _lastOpened;
    private int _lastNeeded;

    /// <summary>The memory of the waiting frames.</summary>
    public long Bytes { get; private set; }

    /// <summary>Whether another round would release frames.</summary>
    public bool HasReady => _others.Count > 0;

    /// <summary>Whether the writes among the calls of the last round must be refused. Any thread.</summary>
    public bool MustShed { get => Volatile.Read(ref field); private set => Volatile.Write(ref field, value); }

    /// <summary>Takes the complete frames, and returns their end.</summary>
    public SequencePosition Add(ReadOnlySequence<byte> input, long nowNs)
    {
        Span<byte> head = stackalloc byte[HeadBytes];
        while (input.Length >= (_unparsedBytes > 0 ? 1 : HeadBytes))
        {
            var (queue, stream, length) = (_others, _lastOpened, Math.Min(_unparsedBytes, input.Length));
            _unparsedBytes -= length;
            if (length == 0)
            {
                input.Slice(0, HeadBytes).CopyTo(head);
                length = HeadBytes + (BinaryPrimitives.ReadUInt32BigEndian(head) >> 8);

                // Kestrel ends the connection as soon as it sees such a head.
                if (length > HeadBytes + MaxPayloadBytes) (_unparsedBytes, length) = (long.MaxValue, HeadBytes);
                else if (length > input.Length) break;
                else (queue, stream) = Classify(head);
            }

            queue.Enqueue(new Frame(input.Slice(0, length).ToArray(), stream, nowNs));
            Bytes += length + OverheadBytes;
            input = input.Slice(length);
        }

        return input.Start;
    }

    /// <summary>Releases the frames of the next <see cref="CallsPerRound"/> calls.</summary>
    public void ReleaseRound(IBufferWriter<byte> output, long nowNs)
    {
        MustShed = TryShed(nowNs);
        Release(output, CallsPerRound);

        // A few calls begin without their data, because a client may wait for the response's headers first.
        while (!HasReady && _openings.TryPeek(out var next) && next.Stream - _lastNeeded <= 2 * CallsPerRound)
            ReleaseFirst(_openings, output);
        if (Bytes == 0) _standing.OnDrained();
    }

    public void ReleaseAll(IBufferWriter<byte> output)
    {
        Release(output, int.MaxValue);
        while (_openings.Count > 0) ReleaseFirst(_openings, output);
        _standing.OnDrained();
    }

    private (Queue<Frame> Queue, int Stream) Classify(ReadOnlySpan<byte> head)
    {
        var (type, flags, stream) = (head[3], head[4], BinaryPrimitives.ReadInt32BigEndian(head[5..]) & int.MaxValue);
        if (type is Data or Reset or Ping or WindowUpdate) return (_others, Math.Min(stream, _lastOpened));
        if (type != Headers || stream <= _lastOpened) return (_others, _lastOpened);
        _lastOpened = stream;
        return ((flags & (EndHeaders | EndStream)) == EndHeaders ? _openings : _others, stream);
    }

    private bool TryShed(long nowNs)
    {
        if (!_openings.TryPeek(out var oldest)) return false;
        var targetNs = StandingQueue.TargetNs(baseWriteNs: 0);

        // Only the time since its data arrived can begin an overload. Before that, a call waited for the client's link.
        _standing.OnWait(_others.TryPeek(out var ready) ? nowNs - ready.ArrivedNs : 0, targetNs, nowNs);
        var isLate = _standing.IsOverloaded(nowNs) && nowNs - oldest.ArrivedNs > targetNs;
        if (!isLate && _openings.Count <= MaxCalls) return false;
        _standing.OnExcess(nowNs);
        return _standing.IsOverloaded(nowNs);
    }

    private void Release(IBufferWriter<byte> output, int calls)
    {
        while (_others.TryPeek(out var next))
        {
            var needsOpening = _openings.TryPeek(out var opening) && opening.Stream <= next.Stream;
            if (needsOpening && calls-- == 0) return;
            _lastNeeded = Math.Max(_lastNeeded, next.Stream);
            ReleaseFirst(needsOpening ? _openings : _others, output);
        }
    }

    private void ReleaseFirst(Queue<Frame> queue, IBufferWriter<byte> output)
    {
        var frame = queue.Dequeue().Bytes;
        Bytes -= frame.Length + OverheadBytes;
        output.Write(frame);
        if (queue.Count == 0 && queue.Capacity > 4 * CallsPerRound) queue.TrimExcess();
    }

    /// <param name="Stream">The stream that it opens, or the last one that must be opened before it.</param>
    private readonly record struct Frame(byte[] Bytes, int Stream, long ArrivedNs);
}
