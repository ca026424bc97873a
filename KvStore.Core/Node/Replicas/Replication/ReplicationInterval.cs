namespace KvStore.Core.Node.Replicas.Replication;

/// <summary>
/// Decides when a shard's fast writes go to the followers. No client waits for that, so under load they leave at the next multiple of
/// <see cref="IntervalMs"/>. All partitions then share a frame, a sync on the follower and its response. The first write after a pause leaves at once.
/// </summary>
internal sealed class ReplicationInterval
{
    public const int IntervalMs = 10;

    private long _lastWriteMs = long.MinValue;
    private bool _isDisabled;

    /// <summary>Notes a fast write, and returns the time until which its entry may wait.</summary>
    public long SendAtMs(long nowMs)
    {
        var isAfterPause = _lastWriteMs <= nowMs - IntervalMs;
        _lastWriteMs = nowMs;
        return isAfterPause || _isDisabled ? 0 : ((nowMs / IntervalMs) + 1) * IntervalMs;
    }

    /// <summary>The node is about to stop, so later entries leave at once.</summary>
    public void Disable() => _isDisabled = true;
}
