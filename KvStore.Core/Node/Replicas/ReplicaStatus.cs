using KvStore.Core.Node.Replicas.Reads;
using KvStore.Core.Node.Replicas.Replication;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;

namespace KvStore.Core.Node.Replicas;

/// <summary>A consistent view of a replica's state, for other threads.</summary>
/// <param name="DurableTerm">The newest term whose hard state is durable here.</param>
/// <param name="LastIndex">Index of the last log entry, durable or not.</param>
/// <param name="LastTerm">Its term.</param>
/// <param name="AppliedTerm">Term of the entry applied last.</param>
/// <param name="IsTransferring">Whether a leadership transfer is in progress. The target may be leader before this replica learns of it.</param>
/// <param name="IsUndecided">Whether it leads, but recent writes wait for a majority without success.</param>
/// <param name="LastTicks">The greatest hybrid clock ticks of all log entries and detached writes.</param>
internal readonly record struct ReplicaState(
    RaftRole Role, Term Term, Term DurableTerm, NodeId Leader, LogIndex LastIndex, Term LastTerm, LogIndex Commit, LogIndex Applied, Term AppliedTerm,
    bool IsTransferring, bool IsUndecided, ulong LastTicks)
{
    /// <summary>
    /// Whether this leader has applied an entry of its own term. With its overlay, its state then has every write that was acknowledged before its election,
    /// and every one that it acknowledged itself. Before that, and during a leadership transfer, it may lag like any replica.
    /// </summary>
    public bool HoldsAllAcknowledged => Role == RaftRole.Leader && AppliedTerm == Term && !IsTransferring;
}

/// <summary>
/// The state of a partition for the heartbeats, the coordinator and the connections. Only the owning shard writes it, before anything that depends on it
/// leaves the node. Any thread reads it without a lock (a sequence lock).
/// </summary>
internal sealed class ReplicaStatus(PartitionId id)
{
    private ReplicaState _value;
    private int _sequence;
    private ulong _hold;

    public PartitionId Id { get; } = id;

    /// <summary>How far this replica is behind its leader. The heartbeats' thread maintains it.</summary>
    public Staleness Staleness { get; } = new();

    /// <summary>The configuration that this replica applied last.</summary>
    public RaftConfiguration Configuration { get => Volatile.Read(ref field); internal set => Volatile.Write(ref field, value); } = RaftConfiguration.Empty;

    /// <summary>How far the members of the group are. Empty if this replica does not lead, or if there are no learners.</summary>
    public MemberProgress[] Members { get => Volatile.Read(ref field); internal set => Volatile.Write(ref field, value); } = [];

    /// <summary>Why the replica has halted. Null if it has not.</summary>
    public ReplicaHalt? Halt { get => Volatile.Read(ref field); internal set => Volatile.Write(ref field, value); }

    /// <summary>Whether some of its records cannot be read. It continues, but should not lead until it is repaired.</summary>
    public bool HasCorruption { get => Volatile.Read(ref field); internal set => Volatile.Write(ref field, value); }

    /// <summary>Whether the last scrub found different digests, and no majority of the replicas agreed. Only the leader knows this.</summary>
    public bool ReplicasDiffer { get => Volatile.Read(ref field); internal set => Volatile.Write(ref field, value); }

    /// <summary>
    /// Until this time (ns since boot), another replica counts as corrupt. Each of its heartbeats extends the time. Only the leader knows this.
    /// </summary>
    public long OtherCorruptUntilNs { get => Volatile.Read(ref field); internal set => Volatile.Write(ref field, value); }

    /// <summary>Fast writes that this node keeps until they are merged.</summary>
    public int DetachedWrites { get => Volatile.Read(ref field); internal set => Volatile.Write(ref field, value); }

    /// <summary>
    /// The GC horizon may rise to this index, because every unmerged fast write of this node has seen it. Later writes will have seen it too, even after a
    /// crash, because it is flushed to tables. It is 0 until it is known.
    /// </summary>
    public LogIndex Hold
    {
        get => new(Volatile.Read(ref _hold));
        internal set => Volatile.Write(ref _hold, value.Value);
    }

    /// <summary>Whether the replica needs a snapshot, even one that is no newer than its state.</summary>
    public bool IsCorrupt => Halt is not null || HasCorruption;

    /// <summary>The role alone, without the sequence lock, because a get asks for it several times.</summary>
    public RaftRole Role => _value.Role;

    public ReplicaState Read()
    {
        var spin = new SpinWait();
        while (true)
        {
            var before = Volatile.Read(ref _sequence);
            if ((before & 1) == 0)
            {
                var value = _value;
                Volatile.ReadBarrier();
                if (Volatile.Read(ref _sequence) == before) return value;
            }

            spin.SpinOnce(sleep1Threshold: -1);
        }
    }

    /// <inheritdoc cref="Staleness.BaseNs"/>
    public long BaseNs()
    {
        var seen = Read();
        return Staleness.BaseNs(seen.DurableTerm, seen.Applied);
    }

    internal void Publish(in ReplicaState value)
    {
        if (_value == value) return;
        Volatile.Write(ref _sequence, _sequence + 1);
        Interlocked.MemoryBarrier();
        _value = value;
        Volatile.Write(ref _sequence, _sequence + 1);
    }

    /// <summary>The ticks of the newest entry that was logged. Detached writes do not count.</summary>
    internal ulong LogTicks { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    internal ReadLease Lease { get; } = new();

    /// <summary>The last term in which it has voted. Only <see cref="VotePromises"/> uses it, under its lock.</summary>
    internal Term VotedTerm { get; set; }

    internal SystemUsage Usage { get; } = new();
}
