namespace KvStore.Core.Storage.Wal;

/// <summary>
/// Replays the log as the start found it, including the segments that the start skipped, while the log is in use. It verifies what a start verifies. The
/// log recycles nothing from the first step until <see cref="Dispose"/>, so the addresses stay valid. One thread at a time may use it.
/// </summary>
internal sealed class RetainedWal : IDisposable
{
    private readonly LogScan _scan;
    private readonly int _skipped;
    private readonly SegmentSet _segments;
    private readonly Action<ulong> _recycleThrough;
    private readonly SegmentScanner _scanner = new();
    private Segment? _held;
    private LogReplay? _replay;
    private int _next;
    private ulong _lastCorrupt;

    /// <param name="recycleThrough">Resumes recycling, and drops the segments up to a number even within the budget.</param>
    internal RetainedWal(LogScan scan, int skipped, SegmentSet segments, Action<ulong> recycleThrough) =>
        (_scan, _skipped, _segments, _recycleThrough) = (scan, skipped, segments, recycleThrough);

    public bool IsComplete => _next == _scan.Segments.Count;

    /// <summary>Replays the next segment. Returns its corruption, if it has any. What was replayed is then void, and the next step starts again.</summary>
    /// <param name="begin">Returns an empty receiver for this segment and the following ones.</param>
    /// <exception cref="Io.DiskException">The machine lacks a resource for the read.</exception>
    /// <exception cref="WalRefusedException">A newer release wrote the segment.</exception>
    public WalCorruption? Step(Func<IWalReplay> begin)
    {
        ArgumentNullException.ThrowIfNull(begin);
        if (_held is null && !TryHoldOldest())
        {
            _next = _scan.Segments.Count;
            return null;
        }

        var segment = _scan.Segments[_next++];
        _replay ??= new LogReplay(_scan, _scanner, begin(), new DurableGroupStates(), new SegmentSet());
        if (_replay.ReplaySegment(segment, tail: []) is not { } corruption) return null;
        (_replay, _lastCorrupt) = (null, segment.Header.Number);
        return corruption;
    }

    /// <summary>Lets the log recycle again. It drops a corrupt segment and all before it as soon as no partition needs them.</summary>
    public void Dispose()
    {
        _held?.Leave();
        _held = null;
        _recycleThrough(_lastCorrupt);
    }

    /// <summary>The log recycles from the oldest segment on, so holding that one holds all. False if all skipped segments are gone.</summary>
    private bool TryHoldOldest()
    {
        for (; _next < _skipped; _next++)
        {
            if (_segments.Find(_scan.Segments[_next].Header.Number) is not { } segment || !segment.TryEnter()) continue;
            _held = segment;
            return true;
        }

        return false;
    }
}
