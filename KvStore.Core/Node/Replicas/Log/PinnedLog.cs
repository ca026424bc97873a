using KvStore.Core.Node.Replicas.Replication;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Core.Storage.Wal;

namespace KvStore.Core.Node.Replicas.Log;

/// <summary>
/// Rewrites unapplied entries at the end of the WAL, so that they do not pin old segments (<see cref="RewritePace"/>). They stay unapplied if the replica has
/// halted or is installing a snapshot, or if no majority has committed them. They are in memory, and their size is bounded.
/// </summary>
internal sealed class PinnedLog(Shard shard, Replica replica, RaftNode raft, AppendFlowControl flowControl)
{
    /// <summary>
    /// More may not fit into one submission. With large memtables, a replica that halted before a crash can have more. The WAL keeps those until the replica
    /// is replaced.
    /// </summary>
    private const long MaxBytes = WalFormat.MaxSegmentBytes / 4;

    /// <summary>A replica that has applied nothing for so long waits for something, for example for a disk that hangs.</summary>
    private const long MaxMsPerEntry = 10_000;

    /// <summary>The bytes that an entry takes in a submission, beside its payload.</summary>
    private const long EntryOverhead = 64;

    private readonly RewritePace _pace = new(shard);
    private (LogIndex Applied, long SinceMs) _last = (LogIndex.Zero, shard.NowMs);

    /// <summary>Rewrites the entries if that is due. Callers may repeat this.</summary>
    public void WriteAgain()
    {
        var from = raft.Applied.Next;
        var bytes = replica.Log.MemoryBytes + ((long)(raft.Log.LastIndex.Value - raft.Applied.Value) * EntryOverhead);
        if (from > raft.Log.LastIndex || IsApplying() || bytes > MaxBytes || !_pace.IsDue || !shard.Log.HasCapacityFor(bytes)) return;
        _pace.Pause();
        _pace.Count(shard.Log.AddAgain(replica, from, raft.Log));
    }

    /// <summary>Committed entries will be applied in a moment, and need no rewrite. Just after a start, they may be most of the WAL.</summary>
    private bool IsApplying()
    {
        if (_last.Applied != raft.Applied) _last = (raft.Applied, shard.NowMs);
        return raft.Applied < raft.Commit && replica.Status.Halt is null && !flowControl.IsInstalling && shard.NowMs - _last.SinceMs < MaxMsPerEntry;
    }
}
