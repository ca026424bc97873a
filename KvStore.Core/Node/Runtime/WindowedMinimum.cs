namespace KvStore.Core.Node.Runtime;

/// <summary>
/// The minimum over the last one to two seconds. It tells a slow disk or link, which always takes long, from a busy one, which only sometimes does. Any thread.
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
            Rotate(nowNs);
            _now = Math.Min(_now, value);
        }
    }

    /// <summary>Returns the minimum, or 0 if nothing was measured.</summary>
    public long Read(long nowNs)
    {
        lock (_gate)
        {
            Rotate(nowNs);
            return Math.Min(_now, _before) is var least and not long.MaxValue ? least : 0;
        }
    }

    private void Rotate(long nowNs)
    {
        if (nowNs < _windowEndNs) return;
        _before = nowNs < _windowEndNs + WindowNs ? _now : long.MaxValue;
        _now = long.MaxValue;
        _windowEndNs = nowNs + WindowNs;
    }
}
