using KvStore.Core.Storage.Wal;

namespace KvStore.Core.Node.Runtime;

/// <summary>
/// Tracks whether more than one in twenty WAL syncs of the last one to two seconds was slow for this disk. Any thread.
/// </summary>
internal sealed class SlowSyncs
{
    /// <summary>A sync is slow if it takes so much longer than <see cref="UsualSyncs"/> usual ones.</summary>
    private const long MarginNs = 20_000_000;

    /// <summary>A sync may wait for that of a table, which takes two flushes of the disk's cache.</summary>
    private const int UsualSyncs = 3;

    /// <summary>The usual time falls fast and rises slowly, so it stays near that of an undisturbed sync.</summary>
    private const int FallDivisor = 8;

    private const int RiseDivisor = 1024;
    private const long WindowNs = 1_000_000_000;

    private readonly Lock _gate = new();
    private long _windowEndNs;
    private long? _usualNs;
    private (int All, int Slow) _now;
    private (int All, int Slow) _before;

    public void Add(long durationNs, int bytes, long nowNs)
    {
        lock (_gate)
        {
            Rotate(nowNs);
            if (bytes <= WalFormat.SmallBatchBytes) Learn(durationNs);
            var isSlow = durationNs > MarginNs + (UsualSyncs * (_usualNs ?? 0));
            _now = (_now.All + 1, _now.Slow + (isSlow ? 1 : 0));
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

    private void Learn(long durationNs)
    {
        var usualNs = _usualNs ?? durationNs;
        var excessNs = Math.Min(durationNs - usualNs, MarginNs);
        _usualNs = usualNs + (excessNs / (excessNs < 0 ? FallDivisor : RiseDivisor));
    }

    private void Rotate(long nowNs)
    {
        if (nowNs < _windowEndNs) return;
        _before = nowNs < _windowEndNs + WindowNs ? _now : default;
        _now = default;
        _windowEndNs = nowNs + WindowNs;
    }
}
