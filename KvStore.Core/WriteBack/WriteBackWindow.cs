namespace KvStore.Core.WriteBack;

/// <summary>
/// Divides a large file into slices, of which one is in flight while the writer prepares the next. A sync of a WAL on
/// the same disk waits for that slice, so slices grow only while they are quick. Nodes and kvctl both use this
/// (docs/decisions/047-background-writes.md). One owner.
/// </summary>
internal sealed class WriteBackWindow(WriteBackTarget target)
{
    public const int MinBytes = 256 << 10;
    public const int MaxBytes = 4 << 20;

    /// <summary>Slices are multiples of this, so that they consist of whole pages.</summary>
    private const int UnitBytes = 64 << 10;

    /// <summary>A volume may exceed its bandwidth for some megabytes. Slow growth keeps that from misleading.</summary>
    private const int GrowthDivisor = 32;

    private const int ShrinkDivisor = 8;

    /// <summary>Debt makes no slice longer than this. A write waits for a few slices, and must not time out.</summary>
    private const double MaxOwedNs = 750_000_000;

    private int _bytes = MinBytes;
    private int _preparedBytes = MinBytes;
    private int _inFlightBytes;
    private long? _begunNs;

    /// <summary>How many bytes the present slice still takes.</summary>
    public int RoomBytes { get; private set; } = MinBytes;

    /// <summary>Counts written bytes. True if the slice is full, and the caller must write it back.</summary>
    public bool Add(int bytes) => (RoomBytes -= bytes) <= 0;

    /// <summary>The disk has finished the previous slice, and has begun the full one.</summary>
    /// <param name="nowNs">The time on a monotonic clock.</param>
    /// <param name="owedBytes">The size that the next slice needs to keep up.</param>
    public void OnWrittenBack(long nowNs, long owedBytes = 0)
    {
        if (_begunNs is { } begunNs)
        {
            var change = target.Accepts(nowNs - begunNs) ? _bytes / GrowthDivisor : -_bytes / ShrinkDivisor;
            _bytes = Math.Clamp(_bytes + change, MinBytes, MaxBytes);
            owedBytes = Math.Min(owedBytes, (long)(_inFlightBytes * MaxOwedNs / Math.Max(1, nowNs - begunNs)));
        }

        _begunNs = nowNs;
        _inFlightBytes = _preparedBytes;
        RoomBytes = _preparedBytes = (int)Math.Clamp(owedBytes, _bytes, MaxBytes) & -UnitBytes;
    }
}
