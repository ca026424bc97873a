using System.Diagnostics.CodeAnalysis;
using KvStore.Core.Node.Replicas.Writes;

namespace KvStore.Core.Node.Leases.Replicas;

/// <summary>
/// Holds the renewals of one shard until the next quarter of a second, so that they share a sync. Each sync writes at least a page of the WAL, so lone
/// renewals would wear the disk of an idle cluster. They keep their place in the shard's queue. Only the shard uses this.
/// </summary>
internal sealed class HeldRenewals
{
    private const long IntervalMs = 250;

    private readonly Queue<PendingWrite> _queue = new();

    /// <summary>When the renewals go to their replicas, in ms since boot. All shards of a node choose the same time.</summary>
    public long DueMs { get; private set; } = long.MaxValue;

    public void Add(PendingWrite renewal, long nowMs)
    {
        _queue.Enqueue(renewal);
        DueMs = Math.Min(DueMs, ((nowMs / IntervalMs) + 1) * IntervalMs);
    }

    public bool TryTake(long nowMs, [NotNullWhen(true)] out PendingWrite? renewal)
    {
        renewal = null;
        if (nowMs < DueMs) return false;
        if (_queue.TryDequeue(out renewal)) return true;
        DueMs = long.MaxValue;
        return false;
    }
}
