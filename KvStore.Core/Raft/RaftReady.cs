using KvStore.Core.Primitives;

namespace KvStore.Core.Raft;

/// <summary>
/// The work that a <see cref="RaftNode"/> gives its driver. <see cref="RaftNode.TakeReady"/> fills this reusable object. The driver works in this
/// order: it appends the no-op, hands the hard state to the log, sends the messages (some only after durability), and applies entries.
/// </summary>
internal sealed class RaftReady
{
    /// <summary>
    /// The index of a new leader's first entry, or null. The driver appends an empty entry under (Term, this index) to its log before anything else.
    /// </summary>
    public LogIndex? NoOpIndex { get; internal set; }

    /// <summary>The hard state, if it changed since it was last taken.</summary>
    public HardState? HardState { get; internal set; }

    /// <summary>
    /// Term or vote changed: the hard state must be durable before a message marked so leaves, and <see cref="RaftNode.OnHardStateDurable"/> reports it.
    /// Otherwise only the commit index changed, and writing it may wait for any other write.
    /// </summary>
    public bool MustPersistHardState { get; internal set; }

    public List<OutgoingMessage> Messages { get; } = new(16);

    /// <summary>Entries up to this one may be applied. They are committed, and durable on this replica.</summary>
    public LogIndex CommitThrough { get; internal set; }

    /// <summary>Confirmed read rounds. Each also confirms all rounds below it.</summary>
    public List<ulong> ConfirmedReads { get; } = new(4);

    /// <summary>Leadership was lost. Reads in rounds above the last of <see cref="ConfirmedReads"/> fail.</summary>
    public bool ReadsLost { get; internal set; }

    /// <summary>
    /// Followers that need entries which the log no longer has. Each is named once, until <see cref="RaftNode.OnSnapshotStatus"/> reports about it.
    /// </summary>
    public List<ReplicaId> NeedSnapshot { get; } = new(4);

    internal void Clear()
    {
        NoOpIndex = null;
        HardState = null;
        MustPersistHardState = false;
        Messages.Clear();
        ConfirmedReads.Clear();
        ReadsLost = false;
        NeedSnapshot.Clear();
    }
}
