namespace KvStore.Core.Node.Runtime;

/// <summary>Tells a sustained overload from a burst, which the clients' retries absorb. Any thread.</summary>
internal sealed class OverloadPeriod
{
    private const long MinDurationNs = 1_000_000_000;
    private const long MaxGapNs = 2_000_000_000;

    private readonly Lock _gate = new();
    private long _firstNs;
    private long _lastNs = -MaxGapNs;

    public void OnRefusal(long nowNs)
    {
        lock (_gate)
        {
            if (nowNs - _lastNs >= MaxGapNs) _firstNs = nowNs;
            _lastNs = nowNs;
        }
    }

    public bool IsSustained(long nowNs)
    {
        lock (_gate) return nowNs - _lastNs < MaxGapNs && _lastNs - _firstNs >= MinDurationNs;
    }
}
