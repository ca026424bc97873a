namespace KvStore.Core.Node.Runtime;

/// <summary>
/// The least value of the last one to two seconds. Something that always takes long is slow. Something that sometimes takes long is only busy. Any
/// thread.
/// </summary>
internal sealed class WindowedMinimum
{
    private const long WindowNs = 1_000_000_000;

    private readonly Lock _gate = new();
    private long _windowEndNs;
    private long _now = long.MaxValue;
    private long _before = long.MaxValue;

    public void Add(long value, long nowNs)
    {
        lock (_gate)
        {
            Turn(nowNs);
            _now = Math.Min(_now, value);
        }
    }

    /// <summary>0 if nothing was measured.</summary>
    public long Read(long nowNs)
    {
        lock (_gate)
        {
            Turn(nowNs);
            return Math.Min(_now, _before) is var least and not long.MaxValue ? least : 0;
        }
    }

    private void Turn(long nowNs)
    {
        if (nowNs < _windowEndNs) return;
        _before = nowNs < _windowEndNs + WindowNs ? _now : long.MaxValue;
        _now = long.MaxValue;
        _windowEndNs = nowNs + WindowNs;
    }
}
