namespace KvStore.Core.Node.Cluster.Health;

/// <summary>
/// Decides whether this node's disk is steadily slower than those of its peers. It compares the shortest recent syncs,
/// so stalls and bursts do not count. The verdict stays until a sync refutes it, also while the cluster is idle.
/// </summary>
internal sealed class SlowerDiskDetector
{
    private const long MarginNs = 5_000_000;
    private const int MinSamples = 10;
    private const long MinDurationNs = 2_000_000_000;

    /// <summary>Under overload, a flush or a compaction keeps even a healthy disk busy for seconds.</summary>
    private const long MinDurationUnderOverloadNs = 30_000_000_000;

    private long _limitNs;
    private long _sinceNs;
    private int _samples;

    public bool IsSlower { get; private set; }

    /// <summary>Returns the sync time above which a peer would be the better primary, although it may be distant.</summary>
    public static long LimitBeside(long syncNs, long roundTripNs) => (4 * syncNs) + (2 * roundTripNs) + MarginNs;

    /// <summary>Takes a sample after the WAL has synced.</summary>
    /// <param name="limitsNs">One for each peer that has synced lately. This method sorts them.</param>
    public void Add(long syncNs, Span<long> limitsNs, bool isOverloaded, long nowNs)
    {
        // If only one peer is faster, a quorum needs a slow disk anyway.
        var isComparable = limitsNs.Length >= 2;
        limitsNs.Sort();
        if (isComparable) _limitNs = limitsNs[limitsNs.Length / 2];
        if (syncNs <= (IsSlower ? _limitNs / 2 : _limitNs))
        {
            (IsSlower, _samples) = (false, 0);
        }
        else if (isComparable && !IsSlower)
        {
            if (_samples++ == 0) _sinceNs = nowNs;
            IsSlower = _samples >= MinSamples && nowNs - _sinceNs >= (isOverloaded ? MinDurationUnderOverloadNs : MinDurationNs);
        }
    }
}
