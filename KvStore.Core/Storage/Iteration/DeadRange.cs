using KvStore.Core.Primitives;

namespace KvStore.Core.Storage.Iteration;

/// <summary>A range of user keys in which a scan found only tombstones and expired records. See <see cref="DeadRanges"/>.</summary>
/// <param name="Start">Inclusive.</param>
/// <param name="End">Exclusive.</param>
/// <param name="Records">How many records the scan passed in it.</param>
/// <param name="Since">The applied index that the scan read at. Older states may have live records here.</param>
/// <param name="ExpiredAtMs">The latest expiry of its records, in ms since the Unix epoch. 0 if all are tombstones.</param>
internal sealed record DeadRange(byte[] Start, byte[] End, int Records, LogIndex Since, long ExpiredAtMs)
{
    /// <summary>A scan ends a range after so many records, because a put into it makes the next scan read them again.</summary>
    public const int ShortRecords = 128;

    /// <summary>The object, its two arrays, and its place in the list.</summary>
    private const int OverheadBytes = 120;

    private volatile bool _isConfirmed;
    private volatile bool _isInvalidated;

    public long Bytes => OverheadBytes + Start.Length + End.Length;

    public bool IsInvalidated => _isInvalidated;

    public bool IsValid => _isConfirmed && !_isInvalidated;

    /// <summary>Whether it is too costly to find again, so that a put must split it.</summary>
    public bool IsLong => Records > ShortRecords;

    /// <summary>Returns one range for this one and the next. It is confirmed if this one is.</summary>
    public DeadRange JoinedWith(DeadRange next) => this with
    {
        End = next.End,
        Records = (int)Math.Min(int.MaxValue / 2, (long)Records + next.Records),
        Since = LogIndex.Max(Since, next.Since),
        ExpiredAtMs = Math.Max(ExpiredAtMs, next.ExpiredAtMs),
    };

    /// <summary>Whether a scan at this applied index and this time may skip the range.</summary>
    public bool HoldsAt(LogIndex index, long nowMs) => IsValid && Since <= index && ExpiredAtMs <= nowMs;

    /// <summary>No entry wrote into the range between <see cref="Since"/> and the moment from which the writer saw the range.</summary>
    public void Confirm() => _isConfirmed = true;

    public void Invalidate() => _isInvalidated = true;
}
