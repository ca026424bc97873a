using KvStore.Core.Node.Replicas.Detached;
using KvStore.Core.Node.Replicas.Replication;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.StateMachine;
using KvStore.Core.Raft;
using KvStore.Core.Storage;

namespace KvStore.Core.Node.Replicas.Writes;

/// <summary>Decides whether a primary takes a write. What it refuses has no index, and never has an effect.</summary>
internal sealed class WriteAdmission(Shard shard, RaftNode raft, ApplyQueue applies, FollowerTracker followers, AppendFlowControl flowControl, DetachedWrites detached)
{
    /// <summary>How much memory a node takes for writes without a primary, for all partitions together. Reads need them.</summary>
    private const long MaxDetachedBytes = 256L << 20;

    /// <summary>What each of them takes beside its keys and values.</summary>
    private const long DetachedOverhead = 300;

    private NodeContext Context => shard.Context;

    /// <summary>Whether detached writes can have an index now. Their nodes keep them, and ask again.</summary>
    public bool TakesMerges => raft.Role == RaftRole.Leader && !applies.IsHalted && !applies.IsFull && !followers.IsUndecided && Context.Clock.IsKnown
        && Context.Storage().Pressure is not (WritePressure.DiskFull or WritePressure.Stall)
        && Volatile.Read(ref Context.UncommittedBytes) <= Context.Options.MaxNodeUncommittedBytes;

    /// <summary>Null if the write can have an index now.</summary>
    public WriteVerdict? RefusalOf(PendingWrite operation)
    {
        if (operation.IsDetached) return DetachedRefusalOf(operation);
        if (raft.Role != RaftRole.Leader || applies.IsHalted || !Context.Clock.IsKnown) return WriteVerdict.NotPrimary;
        if (shard.NowNs >= operation.DeadlineNs) return WriteVerdict.Expired;
        if (!operation.Fast && (followers.IsUndecided || (followers.IsAlone && !operation.IsSystem))) return WriteVerdict.NoMajority;
        if (operation.Records?.Corruption is not null) return WriteVerdict.Corrupt;
        if (applies.IsFull || operation.Records is { MustReadAgain: true }) return WriteVerdict.Overloaded;
        var pressure = Context.Storage().Pressure;
        if (pressure == WritePressure.DiskFull && !MakesSpace(operation)) return WriteVerdict.DiskFull;
        if (pressure == WritePressure.Stall || Volatile.Read(ref Context.UncommittedBytes) > Context.Options.MaxNodeUncommittedBytes)
            return WriteVerdict.Overloaded;
        return null;
    }

    /// <summary>A replica that leads, or is about to be replaced by a copy, takes no detached writes. Others may, also if there is a primary.</summary>
    private WriteVerdict? DetachedRefusalOf(PendingWrite operation)
    {
        if (shard.NowNs >= operation.DeadlineNs) return WriteVerdict.Expired;
        if (raft.Role == RaftRole.Leader || !raft.Configuration.IsVoter(raft.Self) || applies.IsHalted || flowControl.IsInstalling || !detached.ShowsAll) return WriteVerdict.NotPrimary;
        if (!Context.Clock.IsAgreed && Expires(operation)) return WriteVerdict.TimeUnknown; // With a clock that is behind, it would vanish at its merge.
        if (raft.Applied < raft.Commit) return WriteVerdict.Overloaded; // What is decided, and not shown here yet, must not count as unseen.
        if (operation.Records?.Corruption is not null) return WriteVerdict.Corrupt;
        if (Context.Storage().Pressure == WritePressure.DiskFull || !shard.Log.HasCapacityFor(operation.EntryLength)) return WriteVerdict.DiskFull;
        var bytes = (Context.Counters.DetachedBytes * 5 / 4) + (Context.Counters.DetachedWrites * DetachedOverhead); // A quarter may be replaced ones.
        return bytes > MaxDetachedBytes || operation.Records is { MustReadAgain: true } ? WriteVerdict.Overloaded : null;
    }

    private static bool Expires(PendingWrite write)
    {
        foreach (var operation in EntryOperations.Of(write.Payload))
            if (operation.ExpiryMs != 0) return true;
        return false;
    }

    /// <summary>
    /// On a full disk, deletions are still accepted, as long as tables and log have some reserve. So is a new topology, because another node may be the
    /// only help.
    /// </summary>
    private bool MakesSpace(PendingWrite operation) =>
        (operation.IsSystem || WriteEntry.OnlyDeletes(operation.Payload)) && Context.Storage().TakesDeletions && shard.Log.HasCapacityFor(operation.EntryLength);
}
