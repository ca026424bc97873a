namespace KvStore.Core.Node.Cluster.Health;

/// <summary>
/// Says whether loops that should run once per interval are late again and again. Lost time fills a bucket, and passing time empties it. One short
/// pause does not fill it.
/// </summary>
/// <param name="intervalNs">How often the loops run, and this is asked.</param>
internal sealed class LoopLagDetector(long intervalNs)
{
    /// <summary>The bucket holds this much lost time ...</summary>
    private const long MaxNs = 1_000_000_000;

    /// <summary>... and one part in this many of the passing time drains. Less lateness is normal on a busy host.</summary>
    private const long Leak = 5;

    private long _lastNs;
    private long _lostNs;

    /// <param name="nowNs">When the caller's own loop runs.</param>
    /// <param name="oldestTurnNs">When the latest of the other loops last ran.</param>
    public bool IsTooMuch(long nowNs, long oldestTurnNs)
    {
        var passed = _lastNs == 0 ? 0 : nowNs - _lastNs;
        _lastNs = nowNs;
        var late = oldestTurnNs == 0 ? passed : Math.Max(passed, nowNs - oldestTurnNs);
        var lost = Math.Clamp(late - (2 * intervalNs), 0, passed);
        _lostNs = Math.Clamp(_lostNs + lost - (passed / Leak), 0, MaxNs);
        return _lostNs == MaxNs;
    }
}
