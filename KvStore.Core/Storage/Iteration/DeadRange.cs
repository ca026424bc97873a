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
    /// <summary>The object, its two arrays, and its place in the list.</summary>
    private const int OverheadBytes = 120;

    private volatile bool _isConfirmed;
    private volatile bool _isInvalidated;

    public long Bytes => OverheadBytes + Start.Length + End.Length;

    public bool IsInvalidated => _isInvalidated;

    /// <summary>Whether a scan at this applied index and this time may skip the range.</summary>
    public bool HoldsAt(LogIndex index, long nowMs) => _isConfirmed && !_isInvalidated && Since <= index && ExpiredAtMs <= nowMs;

    /// <summary>No entry wrote into the range between <see cref="Since"/> and the moment from which the writer saw the range.</summary>
    public void Confirm() => _isConfirmed = true;

    public void Invalidate() => _isInvalidated = true;
}
