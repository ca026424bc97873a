using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Node.Replicas.Reads;

/// <summary>The result of a read's wait.</summary>
internal enum BarrierVerdict : byte
{
    /// <summary>
    /// This replica has everything that the read must see, so read its state now. For a quorum read, leadership was confirmed after the read arrived.
    /// </summary>
    Ready,

    /// <summary>This node is not the leader, or not any more. Ask another node. That is always permitted, because a read has no effect.</summary>
    NotPrimary,

    /// <summary>The deadline passed.</summary>
    Expired,
}

/// <summary>Receives the end of a read's wait. Called once, on the shard's thread, so it must not block.</summary>
internal interface IBarrierCompletion
{
    /// <summary>Whether the client has stopped waiting. The read then ends as if its deadline had passed.</summary>
    bool IsPointless => false;

    void OnBarrier(PartitionId partition, BarrierVerdict verdict, NodeId leader);
}

/// <summary>
/// A read that waits at a replica until it may be answered. A quorum read waits for the confirmation of the leader (ReadIndex: Ongaro's thesis,
/// section 6.4), and so does a default read without a <see cref="ReadLease"/>. Any other read waits for entries that
/// this replica does not have yet.
/// </summary>
internal sealed class ReadBarrier
{
    public required PartitionId Partition { get; init; }

    public required long DeadlineNs { get; init; }

    public required IBarrierCompletion Completion { get; init; }

    public ReadConsistency Consistency { get; init; } = ReadConsistency.Quorum;

    /// <summary>The entry of this version must be applied, or visible in the overlay. Quorum reads ignore this, because they see more.</summary>
    public Primitives.Version AtLeast { get; init; }

    /// <summary>
    /// Whether a leader that has applied an entry of its term only waits until it has applied what it has committed.
    /// It may have been deposed, so the caller needs another proof that the state is current, or must need none.
    /// </summary>
    internal bool SkipsConfirmation { get; init; }

    /// <summary>Set if the caller has read already, after a barrier that skipped the confirmation in this term.</summary>
    internal Term? ConfirmsTerm { get; init; }

    /// <summary>Whether a follower serves it, too. Only with <see cref="ReadConsistency.Nearest"/>.</summary>
    internal bool AllowsFollower { get; init; }

    /// <summary>Whether the leader has said that <see cref="AtLeast"/> is committed.</summary>
    internal bool IsCommitted { get; init; }

    /// <summary>With <see cref="ConfirmsTerm"/>, the caller may name a round that it has joined after its arrival.</summary>
    internal ulong Round { get; set; }

    internal LogIndex Required { get; set; }

    /// <summary>A time before its round began (ns since boot). 0 if that is not known.</summary>
    internal long AskedNs { get; set; }
}
