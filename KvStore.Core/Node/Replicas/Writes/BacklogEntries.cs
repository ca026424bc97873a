using KvStore.Core.Primitives;
using KvStore.Core.Raft;

namespace KvStore.Core.Node.Replicas.Writes;

/// <summary>
/// Counts a leader's entries in its shard's <see cref="WriteBacklog"/>, and in the node's uncommitted bytes. An entry
/// counts even if its client has an answer or has left: the disks must still write it.
/// </summary>
internal sealed class BacklogEntries(Shard shard, RaftNode raft)
{
    private readonly Queue<(LogIndex Index, bool IsFast, WriteBacklog.Ticket Ticket)> _entries = new();
    private long _uncommittedReported;

    public void Add(LogIndex index, PendingWrite write)
    {
        if (write.Ticket is not { } ticket) return;
        shard.Backlog.Add(ticket);
        _entries.Enqueue((index, write.Fast, ticket));
    }

    /// <summary>Completes the entries that are applied. A fast write also needs this node's sync.</summary>
    /// <param name="leadsQuorum">If not, no entry counts in the backlog, because its wait is no sign of overload.</param>
    public void Update(bool leadsQuorum)
    {
        if (!leadsQuorum) Clear();
        while (_entries.TryPeek(out var entry) && entry.Index <= raft.Applied && (!entry.IsFast || entry.Index <= raft.Durable))
            shard.Backlog.Complete(_entries.Dequeue().Ticket, shard.NowNs);
        ReportUncommitted(raft.UncommittedBytes);
    }

    public void OnStopped()
    {
        Clear();
        ReportUncommitted(0);
    }

    private void Clear()
    {
        while (_entries.TryDequeue(out var entry)) shard.Backlog.Remove(entry.Ticket);
    }

    private void ReportUncommitted(long bytes)
    {
        if (bytes == _uncommittedReported) return;
        Interlocked.Add(ref shard.Context.UncommittedBytes, bytes - _uncommittedReported);
        _uncommittedReported = bytes;
    }
}
