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

    /// <summary>Ignores a sample without a new sync.</summary>
    public void Add(in LoadSample sample, bool isOverloaded)
    {
        if (!sample.HasSynced || sample.MinSyncNs == 0) return;
        var limitsNs = sample.LivePeers.Where(peer => peer.SyncNs > 0).Select(LimitBeside).Order().ToArray();

        // If only one peer is faster, a quorum needs a slow disk anyway.
        var isComparable = limitsNs.Length >= 2;
        if (isComparable) _limitNs = limitsNs[limitsNs.Length / 2];
        if (sample.MinSyncNs <= (IsSlower ? _limitNs / 2 : _limitNs))
        {
            (IsSlower, _samples) = (false, 0);
        }
        else if (isComparable && !IsSlower)
        {
            if (_samples++ == 0) _sinceNs = sample.NowNs;
            var minDurationNs = isOverloaded ? MinDurationUnderOverloadNs : MinDurationNs;
            IsSlower = _samples >= MinSamples && sample.NowNs - _sinceNs >= minDurationNs;
        }
    }

    /// <summary>Returns the sync time above which a peer would be the better primary, even a distant one.</summary>
    private static long LimitBeside(PeerLoad peer) => (4 * peer.SyncNs) + (2 * peer.RoundTripNs) + MarginNs;
}
