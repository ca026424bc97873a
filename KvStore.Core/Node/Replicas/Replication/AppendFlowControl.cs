using KvStore.Core.Node.StateMachine;
using KvStore.Core.Raft;

namespace KvStore.Core.Node.Replicas.Replication;

/// <summary>
/// Decides how much of an append this replica accepts. While a snapshot replaces the state, it accepts nothing, because the snapshot will reset the log.
/// When memory or the log is full, or the disk is behind, it accepts no entries with records. Entries without records are accepted with all that comes before them, because
/// a new primary needs them.
/// The leader is told when there is room again (docs/decisions/006-room.md).
/// </summary>
internal sealed class AppendFlowControl(Shard shard, RaftNode raft, ApplyQueue applies)
{
    private const long CapacityPollMs = 5;
    private const int None = -1;

    /// <summary>The size of the last refused append. None if there is room again.</summary>
    private int _turnedAwayBytes = None;

    /// <summary>A snapshot is replacing the state.</summary>
    public bool IsInstalling { get; set; }

    /// <summary>When to call <see cref="HasCapacityAgain"/>, in the shard's ms; long.MaxValue if nothing waits for room.</summary>
    public long NextLookMs => _turnedAwayBytes != None || (applies.WaitsForCapacity && !IsInstalling) ? shard.NowMs + CapacityPollMs : long.MaxValue;

    private bool IsEngineFull => shard.Context.Storage().IsFull;

    /// <summary>The disk hangs, or is far behind. What is on its way to it is in memory, for all partitions, and the others commit without this node.</summary>
    private bool IsDiskBehind => shard.Log.Wal.PendingBytes > shard.Context.Options.MaxNodeUncommittedBytes;

    private bool HasCapacityFor(int bytes) => !IsInstalling && !applies.IsFull && !IsEngineFull && !IsDiskBehind && shard.Log.HasCapacityFor(bytes);

    /// <summary>Reads what Raft needs to know about the entries of an append.</summary>
    /// <param name="entries">As they came.</param>
    /// <param name="count">How many there should be.</param>
    /// <param name="meta">Of each.</param>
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

        if (capacity < count) _turnedAwayBytes = size;
        return true;
    }

    /// <summary>Tells the leader that there is room again. True if something has waited for room. This may also be a committed entry.</summary>
    public bool HasCapacityAgain()
    {
        var wasTurnedAway = _turnedAwayBytes != None && HasCapacityFor(_turnedAwayBytes);
        if (wasTurnedAway)
        {
            _turnedAwayBytes = None;
            raft.ReportCapacity();
        }

        return wasTurnedAway || (applies.WaitsForCapacity && !IsInstalling && !IsEngineFull);
    }
}
