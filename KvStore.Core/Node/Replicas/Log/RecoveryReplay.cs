using KvStore.Core.Node.FastWrites.Replicas;
using KvStore.Core.Primitives;
using KvStore.Core.Storage.Wal;

namespace KvStore.Core.Node.Replicas.Log;

/// <summary>Dispatches each record of the WAL to the recovery of its replica.</summary>
internal sealed class RecoveryReplay(Dictionary<PartitionId, ReplicaRecovery> partitions) : IWalReplay
{
    private readonly HashSet<PartitionId> _abandoned = [];

    public DetachedRecovery Detached { get; } = new();

    /// <summary>
    /// The partitions that are in the WAL, but have no replica on this node. The node crashed while it closed them, or only an orphaned replica is left.
    /// </summary>
    public IReadOnlyCollection<PartitionId> Abandoned => _abandoned;

    public void OnRecycled(PartitionId partition, LogIndex through)
    {
        if (partitions.TryGetValue(partition, out var recovery)) recovery.OnRecycled(through);
    }

    public void OnSurplus(PartitionId partition, LogIndex through)
    {
        if (partitions.TryGetValue(partition, out var recovery)) recovery.OnSurplus(through);
    }

    public void OnHardState(PartitionId partition, Lsn lsn, HardStateRecord state)
    {
        Detached.OnHardState(partition, state);
        if (partitions.TryGetValue(partition, out var recovery)) recovery.OnHardState(state);
        else _abandoned.Add(partition);
    }

    public void OnEntry(PartitionId partition, Term term, LogIndex index, Lsn lsn, WalAddress address, ReadOnlySpan<byte> payload)
    {
        Detached.OnEntry(partition, index);
        if (partitions.TryGetValue(partition, out var recovery))
        {
            recovery.OnEntry(term, index, address, payload);
            return;
        }

        _abandoned.Add(partition);
        Detached.OnLeftEntry(partition, index, lsn, address, payload);
    }

    public void OnTruncate(PartitionId partition, Lsn lsn, LogIndex from)
    {
        Detached.OnCut(partition, from.Previous);
        if (partitions.TryGetValue(partition, out var recovery)) recovery.OnTruncate(from);
    }

    public void OnAppliedSnapshot(PartitionId partition, Lsn lsn, LogIndex index, Term term)
    {
        Detached.OnLogGone(partition);
        if (partitions.TryGetValue(partition, out var recovery)) recovery.OnAppliedSnapshot(index, term);
    }

    public void OnRecord(WalRecordType type, PartitionId partition, Lsn lsn, WalAddress address, ReadOnlySpan<byte> payload)
    {
        if (type == WalRecordType.DetachedWrite) Detached.OnWrite(partition, lsn, address, payload);
        else if (type == WalRecordType.DetachedRelease) Detached.OnRelease(partition, new Lsn(RecordPayload.Number(payload, 0)));
        if (type != WalRecordType.PartitionDropped) return;
        Detached.OnLogGone(partition);
        if (partitions.TryGetValue(partition, out var recovery)) recovery.OnDropped();
        else _abandoned.Remove(partition);
    }
}
