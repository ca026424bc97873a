using KvStore.Core.Node.Etcd.StateMachine;
using KvStore.Core.Node.FastWrites.Replicas;
using KvStore.Core.Node.Leases.Replicas;
using KvStore.Core.Node.Replicas.Replication;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.StateMachine;
using KvStore.Core.Raft;
using KvStore.Core.Storage;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Replicas.Writes;

/// <summary>Decides whether a replica can log a write. A refused write has no index, and never has an effect.</summary>
internal sealed class WriteChecks(
    Shard shard, RaftNode raft, PartitionStore store, SystemUsage usage, ApplyQueue applies, FollowerTracker followers,
    AppendFlowControl flowControl, DetachedWrites detached)
{
    /// <summary>The memory limit for the detached writes of all partitions. They are in memory because local reads must see them.</summary>
    private const long MaxDetachedBytes = 256L << 20;

    /// <summary>The memory that a detached write takes beside its keys and values.</summary>
    private const long DetachedOverhead = 300;

    private NodeContext Context => shard.Context;

    /// <summary>A write takes memory until it is committed, and until this node's WAL has it. Either can be later.</summary>
    private bool IsMemoryFull =>
        Math.Max(Volatile.Read(ref Context.UncommittedBytes), shard.Log.Wal.PendingBytes) > Context.Options.MaxNodeUncommittedBytes;

    /// <summary>Whether the leader can log Merge entries now. If not, the senders keep their writes and retry.</summary>
    public bool TakesMerges => raft.Role == RaftRole.Leader && !applies.IsHalted && !applies.IsFull && !followers.IsUndecided && Context.Clock.IsKnown
        && Context.Storage().Pressure is not (WritePressure.DiskFull or WritePressure.Stall) && !IsMemoryFull;

    /// <summary>Whether the leader can commit the renewal of a lease now.</summary>
    public bool TakesRenewals => raft.Role == RaftRole.Leader && raft.Log.TermAt(raft.Applied) == raft.Term && Context.Clock.IsKnown
        && !applies.IsHalted && !applies.IsFull && !followers.IsUndecided && !followers.IsAlone
        && (Context.Storage().Pressure != WritePressure.DiskFull || FitsRenewal(0));

    /// <summary>Returns why a write is refused, or null if it may enter the log.</summary>
    public WriteEnd? RefusalOf(PendingWrite write, LeaseTimers leases)
    {
        if ((FaultOf(write) ?? leases.RefusalOf(write)) is { } verdict) return WriteEnd.Refused(verdict);
        if (leases.BreachOf(write) is { } breach) return breach;
        var cause = write.Records is { MustReadAgain: true } ? OverloadCause.DiskReads
            : write.IsDetached ? DetachedLimit()
            : !write.IsRenewal ? LimitOf(write.EntryLength, hasHistory: write.NoteBytes > 0)
            : applies.IsFull ? OverloadCause.ApplyQueue
            : null;
        return cause is null ? null : WriteEnd.Overloaded(cause);
    }

    /// <summary>Returns the limit in bytes that an entry would exceed now, or null.</summary>
    public OverloadCause? LimitOf(int bytes, bool hasHistory)
    {
        if (Context.Storage().Pressure == WritePressure.Stall) return OverloadCause.WriteStall;
        if (applies.IsFull) return OverloadCause.ApplyQueue;
        if (IsMemoryFull) return OverloadCause.Uncommitted;
        if (raft.UncommittedBytes > 0 && raft.UncommittedBytes + bytes > Context.Options.MaxGroupUncommittedBytes)
            return OverloadCause.UncommittedPerPartition;

        // Bulk writers could otherwise outrun the trimming.
        var isHistoryFull = hasHistory
            && usage.KeyHistoryBytes + usage.LargeValueBytes - usage.ReturnedBytes > 2 * Context.Options.HistoryBytes;
        return isHistoryFull ? OverloadCause.HistorySize : null;
    }

    private WriteVerdict? FaultOf(PendingWrite write)
    {
        // If its handover is slow, a stopping node would take such a write along, and hide it until its next start.
        if (write.Fast && Context.Leaving) return WriteVerdict.NotPrimary;
        if (write.Fast && ExpiresInHistory(write)) return WriteVerdict.ExpiryInHistory;
        if (Context.Clock.IsTtlInDoubt(Context.TicksAtStart) && Context.Clock is { IsKnown: true, IsAgreed: true } && Expires(write))
            return WriteVerdict.ClocksDisagree;
        if (write.IsDetached) return DetachedRefusalOf(write);
        if (raft.Role != RaftRole.Leader || applies.IsHalted || !Context.Clock.IsKnown) return WriteVerdict.NotPrimary;
        if (shard.NowNs >= write.DeadlineNs) return WriteVerdict.Expired;
        if (!write.Fast && (followers.IsUndecided || (followers.IsAlone && !write.IsSystem))) return WriteVerdict.NoMajority;
        if (write.Records?.Corruption is not null) return WriteVerdict.Corrupt;
        var pressure = Context.Storage().Pressure;
        if (pressure == WritePressure.DiskFull && !(write.IsRenewal ? FitsRenewal(write.EntryLength) : MakesSpace(write))) return WriteVerdict.DiskFull;
        if (write.IsRenewal) return null;
        if (usage.IdBytes > Context.Options.IdBytes && IdempotencyTable.IsLongLived(write.Payload, (long)Context.TimeMs))
            return WriteVerdict.TooManyIds;
        return null;
    }

    /// <summary>A replica that leads, or is about to be replaced by a snapshot, takes no detached writes. Others may, also if there is a leader.</summary>
    private WriteVerdict? DetachedRefusalOf(PendingWrite write)
    {
        if (shard.NowNs >= write.DeadlineNs) return WriteVerdict.Expired;
        if (raft.Role == RaftRole.Leader || !raft.Configuration.IsVoter(raft.Self) || applies.IsHalted || flowControl.IsInstalling || !detached.ShowsAll)
            return WriteVerdict.NotPrimary;
        if (!Context.Clock.IsAgreed && Expires(write)) return WriteVerdict.TimeUnknown; // With a clock that is behind, it would vanish at its merge.
        if (write.Records?.Corruption is not null) return WriteVerdict.Corrupt;
        if (Context.Storage().Pressure == WritePressure.DiskFull || !shard.Log.HasCapacityFor(write.EntryLength)) return WriteVerdict.DiskFull;
        return null;
    }

    private OverloadCause? DetachedLimit()
    {
        // Committed entries must be applied first, or the write would count as not having seen them.
        if (raft.Applied < raft.Commit) return OverloadCause.DetachedWrites;

        // The extra quarter allows for replaced writes.
        var bytes = (Context.Counters.DetachedBytes * 5 / 4) + (Context.Counters.DetachedWrites * DetachedOverhead);
        return bytes > Context.Options.QueueBytes(MaxDetachedBytes) ? OverloadCause.DetachedWrites : null;
    }

    private static bool Expires(PendingWrite write)
    {
        foreach (var operation in EntryOperations.Of(write.Payload))
            if (operation.ExpiryMs != 0) return true;
        return false;
    }

    /// <summary>It misses a write if the newest row is not in memory. etcd's clients then take the record for absent.</summary>
    private bool ExpiresInHistory(PendingWrite write)
    {
        foreach (var operation in EntryOperations.Of(write.Payload))
        {
            if (operation.ExpiryMs == 0 || !EtcdKeys.Contains(operation.Key)) continue;
            using var system = store.PinSystem();
            return system.FindInMemory(EtcdHistoryRow.NewestKey, includeOverlay: false, out _) == Lookup.Found;
        }

        return false;
    }

    /// <summary>A renewal adds no key, so it passes even without free space, while memory and the WAL's existing files have room.</summary>
    private bool FitsRenewal(int bytes) => !Context.Storage().IsFull && shard.Log.HasCapacityFor(bytes);

    /// <summary>
    /// On a full disk, deletions and revocations are still accepted, as long as tables and WAL have some reserve. So is a new topology, because adding a node
    /// may be the only remedy.
    /// </summary>
    private bool MakesSpace(PendingWrite write) =>
        (write.IsSystem || !WriteEntry.TakesSpace(write.Payload)) && Context.Storage().TakesDeletions && shard.Log.HasCapacityFor(write.EntryLength);
}
