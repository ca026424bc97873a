using System.Diagnostics.CodeAnalysis;

namespace KvStore.Core.Node.Replicas.Writes;

/// <summary>
/// The writes of one shard that wait because flush or compaction is behind, in order. They keep their place in the shard's queue, so their number and
/// bytes are bounded. Only the shard uses this.
/// </summary>
internal sealed class ThrottledWrites(WriteBacklog backlog)
{
    /// <summary>Shorter pauses are skipped. They add up, and a later write waits for all of them.</summary>
    private const long ShortestPauseNs = NsPerMs;

    private const long RecheckNs = 5 * NsPerMs;
    private const long LongestOverdueNs = 1_000 * NsPerMs;
    private const long LongestOverdueIfLightNs = 3_000 * NsPerMs;
    private const long NsPerMs = 1_000_000;

    private readonly Queue<(long DueNs, PendingWrite Write)> _queue = new();

    /// <summary>When to check again, in ms since boot, rounded up. The largest value if nothing waits.</summary>
    public long NextCheckMs(long nowNs) =>
        _queue.TryPeek(out var next) ? ((next.DueNs > nowNs ? next.DueNs : nowNs + RecheckNs) / NsPerMs) + 1 : long.MaxValue;

    /// <summary>Whether a write must wait: because the storage engine wants a pause, because the memtables are full, or because others already wait.</summary>
    public bool MustWait(long pauseNs, bool isFull) => isFull || pauseNs >= ShortestPauseNs || _queue.Count > 0;

    /// <param name="dueNs">The time at which the write may proceed, in ns since boot.</param>
    public void Add(PendingWrite write, long dueNs)
    {
        _queue.Enqueue((dueNs, write));
        if (write.Ticket is { } ticket) backlog.Add(ticket);
    }

    /// <summary>
    /// Takes the first write if its pause is over. While the engine is full, a write waits up to a second longer, and then the replica refuses it.
    /// </summary>
    /// <param name="isStalled">Whether the disk has space, so that the running flush will end the wait. Light flows then wait longer.</param>
    public bool TryTake(long nowNs, bool isFull, bool isStalled, [NotNullWhen(true)] out PendingWrite? write)
    {
        write = null;
        if (!_queue.TryPeek(out var next) || next.DueNs > nowNs - (isFull ? LongestOverdueNs : 0)) return false;
        if (isStalled && next.Write.Flow is { } flow && !backlog.IsExcess(flow)
            && nowNs < Math.Min(next.DueNs + LongestOverdueIfLightNs, next.Write.DeadlineNs - LongestOverdueNs)) return false;
        write = _queue.Dequeue().Write;

        // It counts again if its replica logs it.
        if (write.Ticket is { } ticket) backlog.Remove(ticket);
        return true;
    }
}
