using KvStore.Core.Io;
using KvStore.Core.Node.Replicas.Detached;
using KvStore.Core.Node.Replicas.Reads;
using KvStore.Core.Node.Replicas.Writes;
using KvStore.Core.Node.StateMachine;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Core.Storage.Wal;

namespace KvStore.Core.Node.Replicas;

/// <summary>
/// The kinds of events for a shard. Everything reaches it through its queue, as one of these. <see cref="ShardEvent"/> has a factory for each.
/// </summary>
public enum ShardEventKind : byte
{
    Write,
    Read,
    Raft,
    Durable,
    Tick,
    LeaderClaimed,
    LeaderLost,
    QuorumSuspect,
    HigherTerm,
    Transfer,
    PeerConnected,
    PeerLost,
    PeerReturned,
    LogRecycled,
    LogPinned,
    SnapshotInstalled,
    SnapshotSent,
    SnapshotReceiving,
    RecordsRead,
    WriteJudged,
    ReplicaHalted,
    EntryNeeded,
    IsDifferent,
    Opened,
    Closed,
    Reconfigure,
    Merge,
    Merged,
    DetachedRead,
    DetachedAgain,
    DetachedLost,
    LogTimesWanted,
    Stop,
}

/// <summary>One event. It is a value, so that queueing it allocates nothing. The kind decides what the fields hold.</summary>
public readonly record struct ShardEvent
{
    private ShardEvent(ShardEventKind kind, object? item = null, PartitionId partition = default, NodeId node = default, ulong number = 0) =>
        (Kind, Object, Partition, Node, Number) = (kind, item, partition, node, number);

    public ShardEventKind Kind { get; }

    public object? Object { get; }

    public PartitionId Partition { get; }

    public NodeId Node { get; }

    public ulong Number { get; }

    /// <summary>Time has passed.</summary>
    public static ShardEvent Tick { get; } = new(ShardEventKind.Tick);

    /// <summary>More of the WAL is durable.</summary>
    public static ShardEvent Durable { get; } = new(ShardEventKind.Durable);

    public static ShardEvent Write(PendingWrite write) => new(ShardEventKind.Write, write);

    public static ShardEvent Read(ReadBarrier barrier) => new(ShardEventKind.Read, barrier);

    /// <summary>Raft messages of this shard's partitions.</summary>
    public static ShardEvent Raft(NodeId from, PooledBytes messages) => new(ShardEventKind.Raft, messages, node: from);

    /// <summary>A heartbeat says who leads.</summary>
    public static ShardEvent LeaderClaimed(PartitionId partition, NodeId leader, Term term) =>
        new(ShardEventKind.LeaderClaimed, partition: partition, node: leader, number: term.Value);

    /// <summary>Nobody leads, so the replica may stand for election after a while.</summary>
    public static ShardEvent LeaderLost(PartitionId partition, long campaignAfterNs) =>
        new(ShardEventKind.LeaderLost, partition: partition, number: (ulong)campaignAfterNs);

    /// <summary>No majority seems to follow any more.</summary>
    /// <param name="partition">The partition, which is led here.</param>
    /// <param name="heard">The replicas that were heard from lately.</param>
    public static ShardEvent QuorumSuspect(PartitionId partition, ReplicaId[] heard) => new(ShardEventKind.QuorumSuspect, heard, partition);

    /// <summary>A voter does not follow, because it is in a later term.</summary>
    public static ShardEvent HigherTerm(PartitionId partition, NodeId voter, Term term) =>
        new(ShardEventKind.HigherTerm, partition: partition, node: voter, number: term.Value);

    /// <summary>Leadership should move to a node.</summary>
    public static ShardEvent Transfer(PartitionId partition, NodeId to) => new(ShardEventKind.Transfer, partition: partition, node: to);

    /// <summary>The link to a node works again, or it broke, and messages on it may be lost.</summary>
    public static ShardEvent Peer(NodeId node, bool isConnected) => new(isConnected ? ShardEventKind.PeerConnected : ShardEventKind.PeerLost, node: node);

    /// <summary>A node that counted as down is heard again.</summary>
    public static ShardEvent PeerReturned(NodeId node) => new(ShardEventKind.PeerReturned, node: node);

    /// <summary>The WAL no longer has a partition's entries up to this index.</summary>
    public static ShardEvent LogRecycled(PartitionId partition, LogIndex through) => new(ShardEventKind.LogRecycled, partition: partition, number: through.Value);

    /// <summary>Entries that the partition has not applied prevent the log from dropping its oldest segment.</summary>
    public static ShardEvent LogPinned(PartitionId partition) => new(ShardEventKind.LogPinned, partition: partition);

    public static ShardEvent SnapshotInstalled(PartitionId partition, SnapshotInstalled installed) => new(ShardEventKind.SnapshotInstalled, installed, partition);

    public static ShardEvent SnapshotSent(PartitionId partition, SnapshotSent sent) => new(ShardEventKind.SnapshotSent, sent, partition);

    /// <summary>A snapshot for the partition arrives. The partition applies nothing from now on.</summary>
    /// <param name="partition">Which.</param>
    /// <param name="stopped">Called when that is so.</param>
    public static ShardEvent SnapshotArrives(PartitionId partition, Action stopped) => new(ShardEventKind.SnapshotReceiving, stopped, partition, number: 1);

    /// <summary>The snapshot will not come. The partition continues with its old state.</summary>
    public static ShardEvent SnapshotAbandoned(PartitionId partition) => new(ShardEventKind.SnapshotReceiving, partition: partition);

    /// <summary>The records that an entry needs were read from the tables.</summary>
    internal static ShardEvent RecordsRead(PartitionId partition, EntryRecords records) => new(ShardEventKind.RecordsRead, records, partition);

    /// <summary>A write returns, because the tables were read for it.</summary>
    public static ShardEvent WriteJudged(PartitionId partition, PendingWrite write) => new(ShardEventKind.WriteJudged, write, partition);

    /// <summary>The partition's replica on another node has halted after an index.</summary>
    public static ShardEvent ReplicaHalted(PartitionId partition, NodeId node, LogIndex applied) =>
        new(ShardEventKind.ReplicaHalted, partition: partition, node: node, number: applied.Value);

    /// <summary>The partition's replicas are to be compared, if it is led here.</summary>
    public static ShardEvent HashNeeded(PartitionId partition)
    {
        var entry = new byte[EntryHeader.Size];
        entry[0] = (byte)EntryKind.Hash;
        return new ShardEvent(ShardEventKind.EntryNeeded, entry, partition);
    }

    /// <summary>The partition's floor may rise, if it is led here.</summary>
    public static ShardEvent GcHorizonMayRise(PartitionId partition, LogIndex gcHorizon) => new(ShardEventKind.EntryNeeded, GcHorizonEntry.Of(gcHorizon), partition);

    /// <summary>The partition's replica here was read as of an entry, and does not hold what most others do.</summary>
    public static ShardEvent IsDifferent(PartitionId partition, LogIndex index) => new(ShardEventKind.IsDifferent, partition: partition, number: index.Value);

    /// <summary>A replica begins to take part.</summary>
    internal static ShardEvent Opened(Replica replica) => new(ShardEventKind.Opened, replica, replica.Id);

    /// <summary>A replica ends.</summary>
    /// <param name="partition">Whose.</param>
    /// <param name="closed">Called with it when the shard has forgotten it.</param>
    internal static ShardEvent Closed(PartitionId partition, Action<Replica> closed) => new(ShardEventKind.Closed, closed, partition);

    /// <summary>The group should change its members, if it is led here.</summary>
    /// <param name="current">The index of the configuration for which this was decided. Ignored if another one is applied by now.</param>
    public static ShardEvent Reconfigure(PartitionId partition, ConfigurationChange change, LogIndex current) =>
        new(ShardEventKind.Reconfigure, change, partition, number: current.Value);

    /// <summary>A node has detached writes, which the primary is to log.</summary>
    /// <param name="message">A <see cref="MergeMessage"/>.</param>
    internal static ShardEvent Merge(PartitionId partition, NodeId from, byte[] message) => new(ShardEventKind.Merge, message, partition, from);

    /// <summary>This node's detached writes are merged up to a time. Only a node without a replica needs to be told.</summary>
    public static ShardEvent Merged(PartitionId partition, ulong through) => new(ShardEventKind.Merged, partition: partition, number: through);

    /// <summary>The detached writes of a partition were read from the log, so that local reads can see them.</summary>
    internal static ShardEvent DetachedRead(PartitionId partition, DetachedView view) => new(ShardEventKind.DetachedRead, view, partition);

    /// <summary>Detached writes were read from the log, because they prevent it from dropping its oldest segment.</summary>
    internal static ShardEvent DetachedAgain(PartitionId partition, List<(DetachedWrite Write, ByteBuffer Operations)> read) =>
        new(ShardEventKind.DetachedAgain, read, partition);

    /// <summary>The disk has lost a detached write.</summary>
    internal static ShardEvent DetachedLost(PartitionId partition, DetachedWrite write, CorruptionException corruption) =>
        new(ShardEventKind.DetachedLost, (write, corruption), partition);

    /// <summary>Somebody asks when an entry became durable here.</summary>
    /// <param name="tell">Called with the answer, on the shard's thread. Null: it is not durable, or was so long ago.</param>
    internal static ShardEvent LogTimesWanted(PartitionId partition, LogIndex index, Action<BatchTimes?> tell) =>
        new(ShardEventKind.LogTimesWanted, tell, partition, number: index.Value);

    /// <summary>The last event.</summary>
    /// <param name="stopped">Called when the shard has stopped for good.</param>
    public static ShardEvent Stop(Action stopped) => new(ShardEventKind.Stop, stopped);
}

/// <summary>One manifest edit has made a snapshot the partition's state.</summary>
/// <param name="MergedThrough">This node's <see cref="MergeMark"/> in the snapshot.</param>
public sealed record SnapshotInstalled(LogIndex Index, Term Term, RaftConfiguration Configuration, ulong MergedThrough);

/// <summary>A snapshot stream to a follower ended.</summary>
public sealed record SnapshotSent(ReplicaId To, LogIndex Index, bool Ok);
