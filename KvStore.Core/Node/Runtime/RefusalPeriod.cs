namespace KvStore.Core.Node.Runtime;

/// <summary>Whether refusals have lasted long enough for the status to report them. Any thread.</summary>
internal sealed class RefusalPeriod
{
    /// <summary>An overload ends this long after its last refusal.</summary>
    public const long MaxGapNs = 2_000_000_000;

    private const long MinDurationNs = 1_000_000_000;

    private readonly Lock _gate = new();
    private long _firstNs;
    private long _lastNs = -MaxGapNs;

    /// <summary>A write was refused.</summary>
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
        lock (_gate) return nowNs - _lastNs < MaxGapNs && _lastNs - _firstNs >= MinDurationNs;
    }
}
