using KvStore.Protocol.Links;

namespace KvStore.Core.Node.Cluster.Leadership;

/// <summary>Delays the return of leadership to a preferred node. Each time the node fails to keep it, the wait doubles, up to ten minutes.</summary>
internal sealed class FailbackBackoff
{
    private Backoff _waits = new(TimeSpan.FromSeconds(20), TimeSpan.FromMinutes(10));
    private long _notBeforeNs;

    public bool IsOver(long nowNs) => nowNs >= _notBeforeNs;

    /// <summary>The node did not keep a partition. Several partitions that are lost during one wait count as one.</summary>
    public void OnLost(long nowNs)
    {
        if (IsOver(nowNs)) _notBeforeNs = nowNs + (long)_waits.Next().TotalNanoseconds;
    }

    public void OnKept() => _waits.Reset();
}
