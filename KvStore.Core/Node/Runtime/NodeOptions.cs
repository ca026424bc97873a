using KvStore.Core.Io;
using KvStore.Core.Storage;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Runtime;

/// <summary>The settings of a node. Times are in milliseconds, sizes in bytes.</summary>
internal sealed record NodeOptions
{
    public static readonly NodeOptions Default = new();

    /// <summary>How often nodes send heartbeats to each other.</summary>
    public int HeartbeatMs { get; init; } = 100;

    public long HeartbeatNs => HeartbeatMs * 1_000_000L;

    /// <summary>A node counts as down if it was silent for this long.</summary>
    public int TimeoutMs { get; init; } = 1_000;

    public long TimeoutNs => TimeoutMs * 1_000_000L;

    /// <summary>No node promises more, whatever its timeout. A node that starts assumes that it has.</summary>
    internal const int MaxPromiseMs = 900;

    /// <summary>
    /// For how long this node gives no vote after it has echoed a leader's claim. That ends before the leader counts as
    /// down, so it delays no failover.
    /// </summary>
    internal int PromiseMs =>
        FeatureLevel < Protocol.Messages.FeatureLevel.ReadLeases ? 0 : Math.Min(MaxPromiseMs, TimeoutMs * 9 / 10);

    /// <summary>How many shards own the partitions, each with an event loop.</summary>
    public int Shards { get; init; } = EventLoops.CountFor(Environment.ProcessorCount);

    /// <summary>The memory for writes that are not in tables yet.</summary>
    public long MemTableBytes { get; init; } = 64L << 20;

    public long BlockCacheBytes { get; init; } = 128L << 20;

    /// <summary>Details of the storage engine. Its budgets and its reserve follow from the other options.</summary>
    public StorageOptions Storage { get; init; } = new();

    public int WalSegmentBytes { get; init; } = 64 << 20;

    /// <summary>How much log is kept for replicas that were away, for all partitions together.</summary>
    public long WalRetentionBytes { get; init; } = 1L << 30;

    /// <summary>
    /// The bytes of one partition's entries that may wait for a majority. Beyond this, writes wait in front of the log. It exceeds the largest entry, so that
    /// others fit beside that one.
    /// </summary>
    public int MaxGroupUncommittedBytes { get; init; } = 32 << 20;

    /// <summary>The bytes of uncommitted entries in all partitions of the node together.</summary>
    public long MaxNodeUncommittedBytes { get; init; } = 128L << 20;

    /// <summary>
    /// The bytes of log entries in one append message. A larger entry is sent alone. Above twice this size it is sent in fragments, so that other messages can
    /// overtake it.
    /// </summary>
    public int MaxAppendBytes { get; init; } = 256 << 10;

    /// <summary>The bytes of Raft snapshots that a node may send per second, and may receive per second.</summary>
    public long MoveRate { get; init; } = 64L << 20;

    /// <summary>How often all replicas of a partition are read and compared.</summary>
    public long ScrubIntervalMs { get; init; } = 7 * 24 * 3_600_000;

    /// <summary>The bytes that a node may read per second for scrubs.</summary>
    public long ScrubRate { get; init; } = 16L << 20;

    /// <summary>A member's replicas move to other nodes when no node has had contact with it for this long. 0 = never.</summary>
    public long DeadNodeTimeoutMs { get; init; } = 5 * 60_000;

    /// <summary>
    /// How often the GC horizon advances if a record was deleted or may expire. Compaction then drops tombstones and expired records below it.
    /// </summary>
    public int GcHorizonIntervalMs { get; init; } = 10 * 60_000;

    /// <summary>
    /// A node that was silent for longer no longer holds back the GC horizon. New keys that it accepted meanwhile lose their merge when it returns, because
    /// they may have been deleted long ago.
    /// </summary>
    public long TombstoneMs { get; init; } = 7 * 24 * 3_600_000;

    /// <summary>The highest feature level that the program supports. Only simulations change it.</summary>
    public byte FeatureLevel { get; init; } = Protocol.Messages.FeatureLevel.Newest.Number;

    /// <summary>The memory for the changes that all feeds keep. A watcher that is further behind lists its records again.</summary>
    public long FeedBytes { get; init; } = 64L << 20;

    /// <summary>
    /// The most that the etcd history takes, and again the key histories of the partitions that a node leads. They take
    /// less when a disk is short of space.
    /// </summary>
    public long HistoryBytes { get; init; } = 256L << 20;

    /// <summary>How long the etcd history keeps a revision, while it is within <see cref="HistoryBytes"/>.</summary>
    public long EtcdHistoryMs { get; init; } = 3_600_000;

    /// <summary>The most that the conflict journal of a partition takes. Beyond that, the oldest conflicts are dropped.</summary>
    public long JournalBytes { get; init; } = 64L << 20;

    /// <summary>The most that the long-lived idempotency ids of a partition take. Beyond that, new ones are refused.</summary>
    public long IdBytes { get; init; } = 128L << 20;

    /// <summary>The memory for feeds and polls themselves, which the clients' hosts share.</summary>
    public long WatchBytes { get; init; } = 128L << 20;

    /// <summary>A node with little memory divides the limits of its queues by this.</summary>
    internal int MemoryDivisor { get; init; } = 1;

    /// <summary>The size of the reply to a poll, unless one entry or record is larger.</summary>
    public int PollReplyBytes { get; init; } = 1 << 20;

    /// <inheritdoc cref="StatusReply.EtcdListen"/>
    public string EtcdListen { get; init; } = "";

    /// <summary>How long an hour of a trial takes (<see cref="KvStore.Core.Ring.Upgrade"/>). In simulations it is shorter.</summary>
    public long TrialHourMs { get; init; } = 3_600_000;

    /// <summary>A request that takes longer is logged with a breakdown of its time. 0 = never.</summary>
    public long SlowRequestMs { get; init; } = 100;

    /// <summary>How far a clock may differ from most others before it counts as wrong. Timestamps from further in the future are refused.</summary>
    public int MaxClockSkewMs { get; init; } = 10_000;

    /// <summary>The setting node.zone, for the status. A member's zone is that of the topology.</summary>
    internal string Zone { get; init; } = "";

    /// <summary>Shrinks the limit of a queue by <see cref="MemoryDivisor"/>. The largest frame still fits.</summary>
    internal long QueueBytes(long usualBytes) => Math.Max(Limits.FrameBytes, usualBytes / MemoryDivisor);
}
