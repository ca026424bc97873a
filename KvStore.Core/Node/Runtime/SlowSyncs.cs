namespace KvStore.Core.Node.Runtime;

/// <summary>Tracks whether more than one in twenty WAL syncs was slow in the last one to two seconds. Any thread.</summary>
internal sealed class SlowSyncs
{
    private const long SlowNs = 20_000_000;
    private const long WindowNs = 1_000_000_000;

    private readonly Lock _gate = new();
    private long _windowEndNs;
    private (int All, int Slow) _now;
    private (int All, int Slow) _before;

    public void Add(long durationNs, long nowNs)
    {
        lock (_gate)
        {
            Rotate(nowNs);
            _now = (_now.All + 1, _now.Slow + (durationNs > SlowNs ? 1 : 0));
        }
    }

    public bool AreCommon(long nowNs)
    {
        lock (_gate)
        {
            Rotate(nowNs);
            return (_now.Slow + _before.Slow) * 20 > _now.All + _before.All;
        }
    }

    private void Rotate(long nowNs)
    {
        if (nowNs < _windowEndNs) return;
        _before = nowNs < _windowEndNs + WindowNs ? _now : default;
        _now = default;
        _windowEndNs = nowNs + WindowNs;
    }
}
