using KvStore.Core.Io;

namespace KvStore.Core.Node.Replicas;

/// <summary>
/// Elections and deferred entries need exact milliseconds, not ticks. So a shard has one timer, for the nearest deadline of all its partitions and waiting
/// writes. Times are since boot.
/// </summary>
/// <param name="expired">Runs when a deadline has come.</param>
internal sealed class ShardTimer(IScheduler scheduler, IWorkItem expired)
{
    private IDisposable? _timer;
    private long _armedMs = long.MaxValue;
    private long _nearestMs = long.MaxValue;

    public void Add(long deadlineMs) => _nearestMs = Math.Min(_nearestMs, deadlineMs);

    /// <summary>Forgets all deadlines. The caller adds again those that still exist.</summary>
    public void Reset(long nowMs)
    {
        _nearestMs = long.MaxValue;
        if (_armedMs <= nowMs) _armedMs = long.MaxValue;
    }

    /// <summary>Sets the timer, if a deadline is nearer than the one for which it is set.</summary>
    public void Arm(long nowNs)
    {
        if (_nearestMs >= _armedMs) return;
        _timer?.Dispose();
        _armedMs = _nearestMs;
        _timer = scheduler.PostShardAfter(Math.Max(1_000_000, (_armedMs * 1_000_000) - nowNs), expired);
    }
}
