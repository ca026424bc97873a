namespace KvStore.Core.Node.Runtime;

/// <summary>Whether more than one in twenty syncs of the log took long, in the last one to two seconds. Any thread.</summary>
internal sealed class SlowSyncs
{
    private const long LongNs = 20_000_000;
    private const long WindowNs = 1_000_000_000;

    private readonly Lock _gate = new();
    private long _windowEndNs;
    private (int All, int Long) _now;
    private (int All, int Long) _before;

    public void Add(long durationNs, long nowNs)
    {
        lock (_gate)
        {
            Turn(nowNs);
            _now = (_now.All + 1, _now.Long + (durationNs > LongNs ? 1 : 0));
        }
    }

    public bool AreCommon(long nowNs)
    {
        lock (_gate)
        {
            Turn(nowNs);
            return (_now.Long + _before.Long) * 20 > _now.All + _before.All;
        }
    }

    private void Turn(long nowNs)
    {
        if (nowNs < _windowEndNs) return;
        _before = nowNs < _windowEndNs + WindowNs ? _now : default;
        _now = default;
        _windowEndNs = nowNs + WindowNs;
    }
}
