namespace KvStore.Core.WriteBack;

/// <summary>
/// The time that a slice of a <see cref="WriteBackWindow"/> may take. All writers to a disk wait in one queue, so a
/// shared target bounds the sum of their slices. Any thread.
/// </summary>
internal sealed class WriteBackTarget
{
    private const long MinNs = 4_000_000;

    private readonly Lock _lock = new();

    /// <summary>Estimates the disk's own latency, which smaller slices would not lower.</summary>
    private long _shortestNs = long.MaxValue;

    /// <summary>Learns from the time of a slice, and returns whether it was within the target.</summary>
    public bool Accepts(long durationNs)
    {
        lock (_lock)
        {
            _shortestNs = Math.Min(_shortestNs, durationNs);
            return durationNs <= Math.Max(MinNs, 2 * _shortestNs);
        }
    }
}
