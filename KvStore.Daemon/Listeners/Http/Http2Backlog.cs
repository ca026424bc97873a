using System.Buffers;
using KvStore.Core.Node.Runtime;
using static KvStore.Daemon.Listeners.Http.Http2Frame;

namespace KvStore.Daemon.Listeners.Http;

/// <summary>
/// The frames of an HTTP/2 connection that Kestrel has not seen yet. A call that waits here takes about as much memory
/// as on the wire. In Kestrel it takes 16 KiB, and with thousands of those, garbage collection takes most CPU time.
/// </summary>
/// <remarks>
/// Flow control delays only DATA, so a busy client's HEADERS run ahead by thousands of streams. Therefore a HEADERS
/// frame that opens a stream waits until a later frame needs it. The header blocks keep their order, as HPACK demands,
/// and so do the frames of each stream. Kestrel validates all frames, except those of <see cref="EarlyRefusals"/>.
/// </remarks>
internal sealed class Http2Backlog
{
    /// <summary>Kestrel pools 100 streams, so the refusals of one round can reuse those of the last.</summary>
    public const int CallsPerRound = 32;

    /// <summary>Half of the streams that a client may open. Beyond those, its calls would queue unseen.</summary>
    public const int MaxCalls = 6 << 10;

    /// <summary>An early refusal costs so little that a round takes many, and a backlog of them drains at once.</summary>
    private const int RefusalsPerRound = 256;

    private const int PrefaceBytes = 24, MaxPayloadBytes = 16 << 10, OverheadBytes = 64;

    private readonly Queue<Frame> _openings = new();
    private readonly Queue<Frame> _others = new();
    private StandingQueue _standing;
    private long _unparsedBytes = PrefaceBytes;
    private int _lastOpened;
    private int _lastNeeded;
    private int _lastReleased;
    private int _lastRefused;

    public EarlyRefusals Refusals { get; } = new();

    /// <summary>The memory of the waiting frames.</summary>
    public long Bytes { get; private set; }

    /// <summary>Whether another round would release frames.</summary>
    public bool HasReady => _others.Count > 0;

    /// <summary>Whether the last round has applied backpressure. It has then begun only a few calls that have no data yet.</summary>
    public bool IsPaused { get; private set; }

    /// <summary>Whether the writes among the calls of the last round must be refused. Any thread.</summary>
    public bool MustShed { get => Volatile.Read(ref field); private set => Volatile.Write(ref field, value); }

    /// <summary>Whether the connection was overloaded in the last round. Any thread.</summary>
    public bool IsOverloaded { get => Volatile.Read(ref field); private set => Volatile.Write(ref field, value); }

    /// <summary>Takes the complete frames, and returns their end.</summary>
    public SequencePosition Add(ReadOnlySequence<byte> input, long nowNs)
    {
        Span<byte> head = stackalloc byte[HeadBytes];
        while (input.Length >= (_unparsedBytes > 0 ? 1 : HeadBytes))
        {
            var (queue, stream, length) = (_others, _lastOpened, Math.Min(_unparsedBytes, input.Length));
            var isFrame = length == 0;
            _unparsedBytes -= length;
            if (isFrame)
            {
                input.Slice(0, HeadBytes).CopyTo(head);
                length = HeadBytes + new Http2Frame(head).PayloadBytes;

                // Kestrel ends the connection as soon as it sees such a head.
                if (length > HeadBytes + MaxPayloadBytes) (_unparsedBytes, length) = (long.MaxValue, HeadBytes);
                else if (length > input.Length) break;
                else (queue, stream) = Classify(new Http2Frame(head));
            }

            isFrame &= _unparsedBytes == 0;
            queue.Enqueue(new Frame(input.Slice(0, length).ToArray(), stream, nowNs, isFrame));
            Bytes += length + OverheadBytes;
            input = input.Slice(length);
        }

        return input.Start;
    }

    /// <summary>Releases the frames of the next <see cref="CallsPerRound"/> calls.</summary>
    /// <param name="needsBackpressure">Whether calls must wait here. An overload refuses them instead.</param>
    public void ReleaseRound(IBufferWriter<byte> output, long nowNs, bool needsBackpressure = false)
    {
        MustShed = TryShed(nowNs, needsBackpressure);
        IsOverloaded = _standing.IsOverloaded(nowNs);
        IsPaused = needsBackpressure && !IsOverloaded;
        var lastRefused = _lastRefused;
        Release(output, IsPaused ? 0 : CallsPerRound, RefusalsPerRound);

        // An early refusal means that the listener's queue has not drained for 5 s. The calls here are as old.
        if (_lastRefused != lastRefused) _standing.OnOverload(nowNs);

        // A few calls begin without their data, because a client may wait for the response's headers first.
        while (!HasReady && _openings.TryPeek(out var next) && next.Stream - _lastNeeded <= 2 * CallsPerRound)
        {
            if (Refusals.MayRefuse(next.Bytes)) break;
            ReleaseFirst(_openings, output);
        }

        if (Bytes == 0) _standing.OnDrained();
    }

    public void ReleaseAll(IBufferWriter<byte> output)
    {
        Release(output, int.MaxValue, int.MaxValue);
        while (_openings.Count > 0) ReleaseFirst(_openings, output);
        _standing.OnDrained();
    }

    private (Queue<Frame> Queue, int Stream) Classify(Http2Frame head)
    {
        var (type, flags, stream) = (head.Type, head.Flags, head.Stream);
        if (type is Data or Reset or Ping or WindowUpdate || (type, flags) == (Settings, Ack))
            return (_others, Math.Min(stream, _lastOpened));
        if (type != Headers || stream <= _lastOpened) return (_others, _lastOpened);
        _lastOpened = stream;
        return ((flags & (EndHeaders | EndStream)) == EndHeaders ? _openings : _others, stream);
    }

    private bool TryShed(long nowNs, bool needsBackpressure)
    {
        if (!_openings.TryPeek(out var oldest)) return false;
        var targetNs = StandingQueue.TargetNs(baseWriteNs: 0);

        // Only the time since its data arrived can begin an overload. Before that, a call waited for the client's link.
        // Under backpressure, the data waits for the listener's flow control instead.
        var sinceNs = _others.TryPeek(out var ready) ? (needsBackpressure ? oldest : ready).ArrivedNs : nowNs;
        _standing.OnWait(nowNs - sinceNs, targetNs, nowNs);
        var isLate = _standing.IsOverloaded(nowNs) && nowNs - oldest.ArrivedNs > targetNs;
        if (!isLate && _openings.Count <= MaxCalls) return false;
        _standing.OnExcess(nowNs);
        return _standing.IsOverloaded(nowNs);
    }

    private void Release(IBufferWriter<byte> output, int calls, int refusals)
    {
        while (refusals > 0 && _others.TryPeek(out var next))
        {
            var needsOpening = _openings.TryPeek(out var opening) && opening.Stream <= next.Stream;
            if (needsOpening && calls == 0) return;
            _lastNeeded = Math.Max(_lastNeeded, next.Stream);
            if (needsOpening && next.IsWhole && Refusals.TryRefuse(opening.Bytes, next.Head))
            {
                _lastRefused = Dequeue(_openings).Stream;
                Dequeue(_others);
                refusals--;
            }
            else
            {
                if (needsOpening) calls--;
                ReleaseFirst(needsOpening ? _openings : _others, output);
            }
        }
    }

    private void ReleaseFirst(Queue<Frame> queue, IBufferWriter<byte> output)
    {
        var frame = Dequeue(queue);
        if (queue == _openings) Refusals.OnOpened(frame.Bytes);
        if (frame.IsWhole && frame.Head.Type == Headers) _lastReleased = Math.Max(_lastReleased, frame.Head.Stream);
        if (!frame.IsWhole || !FollowsRefusal(frame.Head)) output.Write(frame.Bytes);
    }

    /// <summary>Kestrel ignores such a frame for a closed stream, but fails if it has not opened a later stream yet.</summary>
    private bool FollowsRefusal(Http2Frame frame) =>
        frame.Type is Reset or WindowUpdate && frame.Stream > _lastReleased && frame.Stream <= _lastRefused;

    private Frame Dequeue(Queue<Frame> queue)
    {
        var frame = queue.Dequeue();
        Bytes -= frame.Bytes.Length + OverheadBytes;
        if (queue.Count == 0 && queue.Capacity > 4 * CallsPerRound) queue.TrimExcess();
        return frame;
    }

    /// <param name="Stream">The stream that it opens, or the last one that must be opened before it.</param>
    /// <param name="IsWhole">False for the preface, and for the parts of an oversized frame.</param>
    private readonly record struct Frame(byte[] Bytes, int Stream, long ArrivedNs, bool IsWhole)
    {
        public Http2Frame Head => new(Bytes);
    }
}
