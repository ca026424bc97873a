namespace KvStore.Core.Node.Cluster.Health;

/// <summary>
/// Tells a distant node from one whose link is full. Both measure a long round trip, and only an empty link shows the
/// difference. So a rise counts only if it outlasts a probe, during which admission lets the link drain, as BBR's
/// ProbeRTT does. It is a pure state machine.
/// </summary>
internal sealed class DistanceProbe
{
    /// <summary>A smaller rise moves no primary, and does not change the target wait.</summary>
    private const long NoiseNs = 100_000_000;

    /// <summary>A probe lasts at most this long, plus two round trips. The logs hold less than this time.</summary>
    private const long DrainNs = 1_000_000_000;

    /// <summary>A probe leaves a full link idle for about one heartbeat, so this interval costs about 1 %.</summary>
    private const long IntervalNs = 10_000_000_000;

    private long _provenNs;
    private long? _beganNs;
    private long _nextProbeNs;

    public bool IsProbing => _beganNs is not null;

    /// <summary>A longer round trip needs a probe.</summary>
    public long MaxPlausibleNs => (2 * _provenNs) + NoiseNs;

    /// <summary>Takes the shortest recent round trip, or 0, and returns the part that no queue explains.</summary>
    public long Next(long measuredNs, long nowNs)
    {
        if (measuredNs > 0 && (_provenNs == 0 || measuredNs < _provenNs)) _provenNs = measuredNs;
        if (nowNs - _beganNs > DrainNs + (2 * measuredNs) && measuredNs > 0) _provenNs = measuredNs;
        if (measuredNs > MaxPlausibleNs)
        {
            if (nowNs >= _nextProbeNs) _beganNs ??= nowNs;
            return _provenNs;
        }

        if (IsProbing) (_beganNs, _nextProbeNs) = (null, nowNs + IntervalNs);
        return measuredNs;
    }
}
