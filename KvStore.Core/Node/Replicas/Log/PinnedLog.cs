using KvStore.Core.Node.Replicas.Replication;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Core.Storage.Wal;

namespace KvStore.Core.Node.Replicas.Log;

/// <summary>
/// Writes entries again that a replica cannot apply for now, because it has halted or is being replaced, or because no majority has decided them
/// (<see cref="RewritePace"/>). They are in memory, and bounded.
/// </summary>
internal sealed class PinnedLog(Shard shard, Replica partition, RaftNode raft, AppendFlowControl flowControl)
{
    /// <summary>
    /// More may not fit into one submission. With large memtables, a replica that halted before a crash can have more. The log keeps it until the replica is
    /// replaced.
    /// </summary>
    private const long MaxBytes = WalFormat.MaxSegmentBytes / 4;

    /// <summary>A replica that has applied nothing for so long waits for something, for example for a disk that hangs.</summary>
    private const long MaxMsPerEntry = 10_000;

    /// <summary>Of each entry in a submission, beside its payload.</summary>
    private const long EntryOverhead = 64;

    private readonly RewritePace _pace = new(shard);
    private (LogIndex Applied, long SinceMs) _last = (LogIndex.Zero, shard.NowMs);

    /// <summary>Callers may repeat this.</summary>
    public void WriteAgain()
    {
        var from = raft.Applied.Next;
        var bytes = partition.Log.MemoryBytes + ((long)(raft.Log.LastIndex.Value - raft.Applied.Value) * EntryOverhead);
        if (from > raft.Log.LastIndex || IsApplying() || bytes > MaxBytes || !_pace.IsDue || !shard.Log.HasCapacityFor(bytes)) return;
        _pace.Pause();
        _pace.Count(shard.Log.AddAgain(partition, from, raft.Log));
    }

    /// <summary>Decided entries are applied in a moment. Just after a start, they may be most of the log.</summary>
    private bool IsApplying()
    {
        if (_last.Applied != raft.Applied) _last = (raft.Applied, shard.NowMs);
        return raft.Applied < raft.Commit && partition.Status.Halt is null && !flowControl.IsInstalling && shard.NowMs - _last.SinceMs < MaxMsPerEntry;
    }
}
