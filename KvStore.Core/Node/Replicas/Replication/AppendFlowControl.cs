using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.StateMachine;
using KvStore.Core.Raft;

namespace KvStore.Core.Node.Replicas.Replication;

/// <summary>
/// Decides how much of an append this follower accepts. While a snapshot replaces the state, it accepts nothing, because the snapshot will reset the log.
/// When memory or the WAL is full, or the disk is behind, it accepts only entries that a new leader needs (<see cref="EntryHandler.BypassesFlowControl"/>),
/// with all that precede them. It tells the leader when it has capacity again (docs/decisions/006-follower-backpressure.md).
/// </summary>
internal sealed class AppendFlowControl(Shard shard, RaftNode raft, ApplyQueue applies)
{
    private const long CapacityPollMs = 5;
    private const int None = -1;

    /// <summary>The size of the last refused append, or <see cref="None"/> once there is capacity again.</summary>
    private int _refusedBytes = None;

    /// <summary>Whether a snapshot is replacing the state.</summary>
    public bool IsInstalling { get; set; }

    /// <summary>When to call <see cref="HasCapacityAgain"/>, in the shard's ms; long.MaxValue if nothing waits for capacity.</summary>
    public long NextCheckMs => _refusedBytes != None || (applies.WaitsForCapacity && !IsInstalling) ? shard.NowMs + CapacityPollMs : long.MaxValue;

    private bool IsEngineFull => shard.Context.Storage().IsFull;

    /// <summary>
    /// Whether the disk hangs or is far behind. Pending WAL writes of all partitions pile up in memory, because the other nodes commit without this one.
    /// This node's fast writes would wait behind them. The limit in time spares a follower that the quorum needs.
    /// </summary>
    private bool IsDiskBehind => shard.Log.Wal.PendingBytes > shard.Context.Options.MaxNodeUncommittedBytes
        || (raft.Commit > raft.Durable && shard.Log.Wal.QueueWaitNs > 2 * shard.Admission.TargetNs());

    private bool HasCapacityFor(int bytes) => !IsInstalling && !applies.IsFull && !IsEngineFull && !IsDiskBehind
        && shard.Log.HasCapacityFor(bytes) && HeapLimit.AdmitsReplication(bytes);

    /// <summary>Reads what Raft needs to know about the entries of an append.</summary>
    /// <param name="entries">The encoded entries.</param>
    /// <param name="count">The number of entries according to the message.</param>
    /// <param name="capacity">How many entries, from the first on, can be accepted.</param>
    /// <returns>False if they are not well-formed.</returns>
    public bool TryRead(ReadOnlySpan<byte> entries, int count, out ReadOnlySpan<EntryMeta> meta, out int capacity)
    {
        capacity = IsInstalling ? 0 : int.MaxValue;
        var size = entries.Length;
        var isFull = count > 0 && !HasCapacityFor(size);
        if (shard.MetaScratch.Length < count) shard.MetaScratch = new EntryMeta[Math.Max(count, shard.MetaScratch.Length * 2)];
        var scratch = shard.MetaScratch;
        meta = scratch.AsSpan(0, count);
        for (var i = 0; i < count; i++)
        {
            if (!RaftBatch.TryTakeEntry(ref entries, out var term, out var payload) || !EntryCheck.IsWellFormed(payload)) return false;
            if (isFull && !IsInstalling) capacity = EntryKinds.Find(payload) is { BypassesFlowControl: true } ? int.MaxValue : Math.Min(capacity, i);
            scratch[i] = new EntryMeta(term, payload.Length, ConfigurationEntry.Is(payload));
        }

        if (capacity < count) _refusedBytes = size;
        return true;
    }

    /// <summary>Tells the leader when there is capacity again. Returns true if an append or a committed entry has waited for it.</summary>
    public bool HasCapacityAgain()
    {
        var wasRefused = _refusedBytes != None && HasCapacityFor(_refusedBytes);
        if (wasRefused)
        {
            _refusedBytes = None;
            raft.ReportCapacity();
        }

        return wasRefused || (applies.WaitsForCapacity && !IsInstalling && !IsEngineFull);
    }
}
