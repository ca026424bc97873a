using KvStore.Core.Node.FastWrites.Replicas;
using KvStore.Core.Node.Replicas.Reads;
using KvStore.Core.Node.Replicas.Replication;
using KvStore.Core.Node.Replicas.Writes;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.StateMachine;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Core.Storage.Wal;

namespace KvStore.Core.Node.Replicas;

/// <summary>Frequent events have a kind of their own, so that queueing them allocates nothing. All others are callbacks.</summary>
internal enum ShardEventKind : byte
{
    Write,
    WriteJudged,
    Read,
    Raft,
    Durable,
    Tick,
    Deadline,
    ReplicaCallback,
    ShardCallback,
}

/// <summary>Work for a shard's thread.</summary>
/// <param name="Refuse">Runs instead if the shard has stopped, for a sender that must get an answer.</param>
internal sealed record ShardCallback(Action<Shard> Run, Action? Refuse);

/// <summary>An item in a shard's queue. Everything reaches a shard and its replicas as such an event, and is handled in the order of arrival.</summary>
internal readonly record struct ShardEvent
{
    private ShardEvent(ShardEventKind kind, object? item = null, PartitionId partition = default, NodeId node = default) =>
        (Kind, Object, Partition, Node) = (kind, item, partition, node);

    public ShardEventKind Kind { get; }

    public object? Object { get; }

    public PartitionId Partition { get; }

    public NodeId Node { get; }

    /// <summary>Time has passed.</summary>
    public static ShardEvent Tick { get; } = new(ShardEventKind.Tick);

    /// <summary>The shard's timer has expired.</summary>
    public static ShardEvent Deadline { get; } = new(ShardEventKind.Deadline);

    /// <summary>More of the WAL is durable.</summary>
    public static ShardEvent Durable { get; } = new(ShardEventKind.Durable);

    public static ShardEvent Write(PendingWrite write) => new(ShardEventKind.Write, write);

    /// <summary>A fast delete returns, because the tables were read for it.</summary>
    public static ShardEvent WriteJudged(PartitionId partition, PendingWrite write) => new(ShardEventKind.WriteJudged, write, partition);

    public static ShardEvent Read(ReadBarrier barrier) => new(ShardEventKind.Read, barrier);

    /// <summary>A peer has sent Raft messages for this shard's partitions.</summary>
    public static ShardEvent Raft(NodeId from, PooledBytes messages) => new(ShardEventKind.Raft, messages, node: from);

    /// <summary>Runs a callback with the partition's replica. The shard drops it if it has no such replica, or has stopped.</summary>
    internal static ShardEvent ForReplica(PartitionId partition, Action<Replica> run) => new(ShardEventKind.ReplicaCallback, run, partition);

    /// <inheritdoc cref="ShardCallback"/>
    internal static ShardEvent ForShard(Action<Shard> run, Action? refuse = null) => new(ShardEventKind.ShardCallback, new ShardCallback(run, refuse));

    /// <summary>A heartbeat names the leader.</summary>
    public static ShardEvent LeaderClaimed(PartitionId partition, NodeId leader, Term term) =>
        ForReplica(partition, replica => replica.Leader.OnClaimed(leader, term));

    /// <summary>The partition has no leader, so the replica may campaign after a delay.</summary>
    public static ShardEvent LeaderLost(PartitionId partition, long campaignAfterNs) =>
        ForReplica(partition, replica => replica.Leader.OnLost(campaignAfterNs));

    /// <summary>The leader on this node seems to have lost its quorum.</summary>
    /// <param name="active">The replicas from which heartbeats arrived recently.</param>
    public static ShardEvent QuorumSuspect(PartitionId partition, ReplicaId[] active) => ForReplica(partition, replica => replica.CheckQuorum(active));

    /// <summary>A voter does not follow, because it is in a later term.</summary>
    public static ShardEvent HigherTerm(PartitionId partition, Term term) => ForReplica(partition, replica => replica.OnHigherTerm(term));

    /// <summary>Leadership should move to a node.</summary>
    /// <remarks>The transfer counts as a drain, like that of an operator.</remarks>
    public static ShardEvent Transfer(PartitionId partition, NodeId to) =>
        Transfer(partition, to, TransferReason.Drain);

    internal static ShardEvent Transfer(PartitionId partition, NodeId to, TransferReason reason) =>
        ForReplica(partition, replica => replica.TransferLeadership(to, reason));

    /// <summary>The link to a node works again, or it broke, and messages on it may be lost.</summary>
    public static ShardEvent Peer(NodeId node, bool isConnected) => ForShard(shard => shard.NotifyAll(replica => replica.OnPeer(node, isConnected)));

    /// <summary>A node that counted as down sends heartbeats again.</summary>
    public static ShardEvent PeerReturned(NodeId node) => ForShard(shard => shard.NotifyAll(replica => replica.OnPeerReturned(node)));

    /// <summary>The WAL no longer has a partition's entries up to this index.</summary>
    public static ShardEvent LogRecycled(PartitionId partition, LogIndex through) => ForReplica(partition, replica => replica.CompactLog(through));

    /// <summary>Entries that the replica has not applied prevent the WAL from dropping its oldest segment.</summary>
    public static ShardEvent LogPinned(PartitionId partition) => ForReplica(partition, static replica => replica.PinnedLog.WriteAgain());

    /// <summary>The partition's replica on another node has halted after an index.</summary>
    public static ShardEvent ReplicaHalted(PartitionId partition, NodeId node, LogIndex applied) =>
        ForReplica(partition, replica => replica.OnReplicaHalted(node, applied));

    /// <summary>The leader should start a comparison of the partition's replicas.</summary>
    public static ShardEvent HashNeeded(PartitionId partition) => ForReplica(partition, static replica => replica.Propose(HashEntry.Create()));

    /// <summary>The leader may raise the partition's GC horizon.</summary>
    public static ShardEvent GcHorizonMayRise(PartitionId partition, LogIndex gcHorizon) =>
        ForReplica(partition, replica => replica.Propose(GcHorizonEntry.Of(gcHorizon)));

    /// <summary>As of an entry, the digest of the replica on this node differs from that of the majority.</summary>
    public static ShardEvent IsDifferent(PartitionId partition, LogIndex index) => ForReplica(partition, replica => replica.Applies.OnDifferent(index));

    /// <summary>The leader should change the Raft configuration.</summary>
    /// <param name="current">The index of the configuration on which the change is based. The change is ignored if another one is applied by now.</param>
    public static ShardEvent Reconfigure(PartitionId partition, ConfigurationChange change, LogIndex current) =>
        ForReplica(partition, replica => Reconfiguration.Propose(replica, change, current));

    /// <summary>A node has sent detached writes for the leader to log.</summary>
    /// <param name="message">A <see cref="MergeMessage"/>.</param>
    internal static ShardEvent Merge(PartitionId partition, NodeId from, byte[] message) =>
        ForReplica(partition, replica => replica.Merges.Take(from, message));

    /// <summary>A trace asks when an entry became durable on this node.</summary>
    /// <param name="tell">Receives the answer on the shard's thread. The answer is null if the entry is not durable, or too old.</param>
    internal static ShardEvent LogTimesWanted(PartitionId partition, LogIndex index, Action<BatchTimes?> tell) =>
        ForShard(shard => tell(shard.LogTimesOf(partition, index)), refuse: () => tell(null));

    /// <summary>The node is about to stop, so the shard sends its deferred entries, and defers no more.</summary>
    public static ShardEvent Leaving { get; } = ForShard(static shard =>
    {
        shard.Replication.Disable();
        foreach (var replica in shard.Partitions)
        {
            replica.Raft.SendDeferred();
            shard.MarkDirty(replica);
        }
    });

    /// <summary>Stops the shard, which refuses or drops all later events.</summary>
    /// <param name="stopped">Runs when the shard has stopped.</param>
    public static ShardEvent Stop(Action stopped) => ForShard(shard => shard.Stop(stopped));
}
