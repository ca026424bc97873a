using KvStore.Core.Node.Replicas.Writes;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;

namespace KvStore.Core.Node.Replicas.Admission;

/// <summary>
/// Counts a leader's entries in its shard's <see cref="LogWindow"/>, and in the node's uncommitted bytes. An entry
/// counts even if its client has an answer or has left: the disks must still write it.
/// </summary>
/// <remarks>
/// A partition that applies nothing would fill the window, and stop the shard's other partitions. So its entries leave
/// the window when this node has synced them, and its further strong writes wait (<see cref="IsStalled"/>).
/// </remarks>
internal sealed class WindowEntries(Shard shard, RaftNode raft)
{
    private readonly Queue<(LogIndex Index, bool IsFast, long Cost, long LoggedNs)> _entries = new();
    private (LogIndex Applied, long AtNs) _progress;

    /// <summary>The cost of the entries that have left the window since the last progress.</summary>
    private long _stalledCost;
    private long _stalledNs;
    private long _uncommittedReported;

    public bool IsStalled => _stalledCost > LogWindow.MinCost;

    /// <summary>Whether it has been stalled for longer than load explains, so that its queue is no overload.</summary>
    public bool IsHung => IsStalled && shard.NowNs - _stalledNs > 5 * shard.Admission.TargetNs();

    private LogWindow Window => shard.Admission.Window;

    public void Add(LogIndex index, PendingWrite write)
    {
        if (write.Flow is null) return;
        var cost = QueuedWrite.CostOf(write.EntryLength);
        Window.Add(cost);
        _entries.Enqueue((index, write.Fast, cost, shard.NowNs));
    }

    /// <summary>Completes the entries that are applied. A fast write also needs this node's sync.</summary>
    /// <param name="leadsQuorum">If not, no entry counts in the window, because its wait is no sign of overload.</param>
    public void Update(bool leadsQuorum)
    {
        if (!leadsQuorum) Clear();
        if (raft.Applied != _progress.Applied) (_progress, _stalledCost) = ((raft.Applied, shard.NowNs), 0);
        while (_entries.TryPeek(out var entry) && entry.Index <= raft.Applied
            && (!entry.IsFast || entry.Index <= raft.Durable))
            Window.Complete(_entries.Dequeue().Cost, shard.NowNs - entry.LoggedNs);
        RemoveStalled();
        ReportUncommitted(raft.UncommittedBytes);
    }

    public void OnStopped()
    {
        Clear();
        ReportUncommitted(0);
    }

    private void RemoveStalled()
    {
        while (_entries.TryPeek(out var entry) && entry.Index <= raft.Durable)
        {
            var silenceNs = shard.NowNs - Math.Max(entry.LoggedNs, _progress.AtNs);
            if (entry.IsFast && _stalledCost > 0) Window.Complete(entry.Cost, shard.NowNs - entry.LoggedNs);
            else if (silenceNs > 2 * shard.Admission.TargetNs(entry.Cost)) Window.Remove(entry.Cost);
            else return;
            if (_stalledCost == 0) _stalledNs = shard.NowNs;
            _stalledCost += _entries.Dequeue().Cost;
        }
    }

    private void Clear()
    {
        while (_entries.TryDequeue(out var entry)) Window.Remove(entry.Cost);
        _stalledCost = 0;
    }

    private void ReportUncommitted(long bytes)
    {
        if (bytes == _uncommittedReported) return;
        Interlocked.Add(ref shard.Context.UncommittedBytes, bytes - _uncommittedReported);
        _uncommittedReported = bytes;
    }
}
