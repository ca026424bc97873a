namespace KvStore.Core.Node.Cluster.Leadership;

/// <summary>Delays the return of leadership to a preferred node. Each time the node fails to keep it, the wait doubles, up to ten minutes.</summary>
internal sealed class FailbackBackoff
{
    private const long FirstNs = 20_000_000_000;
    private const long LongestNs = 600_000_000_000;

    private long _waitNs = FirstNs;
    private long _notBeforeNs;

    public bool IsOver(long nowNs) => nowNs >= _notBeforeNs;

    /// <summary>The node did not keep a partition. Several partitions that are lost during one wait count as one.</summary>
    public void OnLost(long nowNs)
    {
        if (!IsOver(nowNs)) return;
        _notBeforeNs = nowNs + _waitNs;
        _waitNs = Math.Min(2 * _waitNs, LongestNs);
    }

    public void OnKept() => _waitNs = FirstNs;
}
