namespace KvStore.Core.Node.Cluster.Health;

/// <summary>
/// Detects loops that should run once per interval but are repeatedly late. It is a leaky bucket that lost time fills, so one short pause does not trigger it.
/// </summary>
/// <param name="intervalNs">How often the loops run, and how often the caller asks.</param>
internal sealed class LoopLagDetector(long intervalNs)
{
    /// <summary>The lost time that fills the bucket.</summary>
    private const long MaxNs = 1_000_000_000;

    /// <summary>The bucket drains by the elapsed time divided by this. Less lateness is normal on a busy host.</summary>
    private const long Leak = 5;

    private long _lastNs;
    private long _lostNs;

    /// <param name="nowNs">When the caller's own loop runs.</param>
    /// <param name="oldestIterationNs">When the latest of the other loops last ran.</param>
    public bool IsTooMuch(long nowNs, long oldestIterationNs)
    {
        var passed = _lastNs == 0 ? 0 : nowNs - _lastNs;
        _lastNs = nowNs;
        var late = oldestIterationNs == 0 ? passed : Math.Max(passed, nowNs - oldestIterationNs);
        var lost = Math.Clamp(late - (2 * intervalNs), 0, passed);
        _lostNs = Math.Clamp(_lostNs + lost - (passed / Leak), 0, MaxNs);
        return _lostNs == MaxNs;
    }
}
