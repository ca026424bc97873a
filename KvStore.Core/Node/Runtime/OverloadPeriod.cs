namespace KvStore.Core.Node.Runtime;

/// <summary>Tells a sustained overload from a burst, which retries absorb. Any thread.</summary>
internal sealed class OverloadPeriod(long minDurationNs)
{
    private const long MaxGapNs = 2_000_000_000;

    private readonly Lock _gate = new();
    private long _firstNs;
    private long _lastNs = -MaxGapNs;

    /// <summary>A write was refused, or has waited too long.</summary>
    public void Note(long nowNs)
    {
        lock (_gate)
        {
            if (nowNs - _lastNs >= MaxGapNs) _firstNs = nowNs;
            _lastNs = nowNs;
        }
    }

    public bool IsSustained(long nowNs)
    {
        lock (_gate) return nowNs - _lastNs < MaxGapNs && _lastNs - _firstNs >= minDurationNs;
    }
}
