using KvStore.Core.Io;
using KvStore.Core.Node.Tracing.Runtime;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Ring;
using KvStore.Core.Storage;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Node.Runtime;

/// <summary>What the parts of one node share: identity, topology, clocks, worker pools, transport and counters.</summary>
internal sealed class NodeContext
{
    /// <summary>
    /// The most bytes that a network, shard or WAL thread processes inline. Larger work goes to a worker pool, because many requests wait for those threads.
    /// </summary>
    public const int MaxBytesNow = 64 << 10;

    public const long MaxForwardedBytes = 256L << 20;

    public required NodeId Self { get; init; }

    /// <summary>
    /// The newest topology that this node has adopted. It can change at any time, so a decision that needs it twice must read it once into a variable.
    /// </summary>
    public required Topology Topology { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    /// <summary>This node's entry in the topology. It always exists, because a removed node keeps the last topology that names it.</summary>
    public ClusterMember Member => Topology.Find(Self)!;

    /// <summary>The clock whose wall time is the cluster time.</summary>
    public required ClusterTime Clock { get; init; }

    public required HybridClock Hlc { get; init; }

    public required IScheduler Scheduler { get; init; }

    /// <summary>Runs the shards' table reads, in order per partition.</summary>
    public required WorkerPool ColdReads { get; init; }

    /// <summary>Reads and stages the deletions of large ranges. A thread of <see cref="ColdReads"/> serves many partitions, which would all wait.</summary>
    public required WorkerPool LargeEntries { get; init; }

    /// <summary>Runs clients' gets that need the disk. They have their own threads, so that they do not delay entries that wait to be applied.</summary>
    public required WorkerPool ClientReads { get; init; }

    /// <summary>Runs gets of large values one at a time, so that the free memory that a get has seen is still free when it has read the value.</summary>
    public required WorkerPool LargeReads { get; init; }

    /// <summary>Runs clients' scans.</summary>
    public required WorkerPool Scans { get; init; }

    /// <summary>Runs the etcd calls that have turned out to read many records, so that short scans do not wait behind them.</summary>
    public required WorkerPool LongScans { get; init; }

    /// <summary>Runs long client work that never blocks on the disk: large forwarded requests and replies, and the merging of replies.</summary>
    public required WorkerPool LongWork { get; init; }

    /// <summary>Runs topology changes. They have their own thread, so that no client can delay them.</summary>
    public required WorkerPool Changes { get; init; }

    /// <summary>Reads the WAL for lagging followers and detached writes. There may be many such reads, and no client waits for them.</summary>
    public required WorkerPool LogReads { get; init; }

    public required IPeerTransport Transport { get; init; }

    /// <summary>Sends messages that may be large.</summary>
    public required FragmentSender Fragments { get; init; }

    /// <summary>The memory for forwarded requests until they are answered, shared among the clients' hosts.</summary>
    public required FairShares ForwardedMemory { get; init; }

    public required NodeCounters Counters { get; init; }

    public required NodeOptions Options { get; init; }

    public required INodeLog Log { get; init; }

    public required INodeObserver Observer { get; init; }

    public required Func<StorageEngine> Storage { get; init; }

    /// <summary>Nanoseconds since boot.</summary>
    public long NowNs => Clock.BootTimeNs;

    /// <summary>The cluster's time, in milliseconds since the Unix epoch: what this node would give an entry now.</summary>
    public ulong TimeMs => Math.Max((ulong)HybridTime.MsOf(Hlc.Latest), (ulong)Math.Max(Clock.WallMs, 0));

    /// <summary>Counts and logs a refusal for overload, and returns its message.</summary>
    /// <param name="message">Replaces that of the cause, if the caller knows more.</param>
    public string NoteRefusal(OverloadCause cause, string? message = null)
    {
        Interlocked.Increment(ref Counters.OverloadRejections);
        Interlocked.Increment(ref Counters.Refusals[cause.Number]);

        // A small host reaches its limits in bytes before any write has waited too long.
        if (cause.MarksNode || Options.MemoryDivisor > 1) Refusals.Note(NowNs);
        message ??= cause.MessageOn(Member.Name);
        Log.Warn($"refused a request as overloaded: {message}");
        return message;
    }

    /// <summary>The same for any error of a request. It ignores those that are no overload.</summary>
    public void NoteRefusal(KvError error, string message)
    {
        if (error == KvError.Overloaded) NoteRefusal(OverloadCause.Of(message), message);
    }

    /// <summary>Returns a node's name for logs and messages, because operators do not know node ids.</summary>
    public string NameOf(NodeId node) => Topology.NameOf(node);

    /// <summary>
    /// Called on the shard's thread when a replica here learns about another leader, so that requests that wait for one can continue.
    /// </summary>
    public Action<PartitionId>? LeaderChanged { get; set; }

    /// <summary>Called on the partition's shard, possibly more than once, when the local replica and a peer's have committed different entries.</summary>
    public Action<PartitionId, NodeId>? LogDiverged { get; set; }

    /// <summary>Returns a partition's leader as far as this node knows. The node need not have a replica. Any thread.</summary>
    public Func<PartitionId, NodeId> LeaderOf { get; set; } = _ => default;

    /// <summary>How long a record waits for its sync on a node, as heartbeats report it. Null if the node is down. Any thread.</summary>
    public Func<NodeId, long?> SyncNsOf { get; set; } = _ => 0;

    /// <summary>Called on the shard's thread when a local replica's system records, such as the topology, have changed.</summary>
    public Action? SystemChanged { get; set; }

    /// <summary>Called on the shard's thread when a scrub entry is applied. The given node wants the digest of the replica's current state.</summary>
    public Action<PartitionStore, NodeId>? ScrubRequested { get; set; }

    /// <summary>The load and the state of the disk at the last heartbeat. Any thread.</summary>
    public LoadState Load { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); } = new();

    /// <summary>The newest time that any log had at the start, in hybrid clock ticks. Any thread.</summary>
    public ulong TicksAtStart { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    public RefusalPeriod Refusals { get; } = new();

    /// <summary>The shortest recent WAL sync.</summary>
    public WindowedMinimum SyncTimes { get; } = new();

    /// <summary>Whether many recent WAL syncs were slow.</summary>
    public SlowSyncs SlowSyncs { get; } = new();

    /// <summary>Whether this node transfers all its leaderships because it is about to stop. Any thread.</summary>
    public volatile bool Leaving;

    /// <summary>Whether an operator has drained this node, so that it avoids leadership until it restarts. Any thread.</summary>
    public volatile bool Drained;

    /// <summary>Why the peers refuse this node's new address. It is empty if the address has not changed.</summary>
    public volatile string AddressBlockedReason = "";

    /// <summary>Whether the executable was replaced and this node waits for its step in the rolling restart.</summary>
    public volatile bool AwaitsRestart;

    /// <summary>
    /// Whether many clients are reconnecting. A failback would make all watches poll again, which delays renewals.
    /// </summary>
    public volatile bool DefersFailback;

    /// <summary>How many bytes of entries are in a log of this node but not committed, in all partitions that it leads.</summary>
    public long UncommittedBytes;

    /// <summary>The bytes appended to the WAL since the start that only rewrite older records.</summary>
    public long LogBytesWrittenAgain;

    /// <summary>How many bytes of the log are in memory because their partitions cannot apply anything now.</summary>
    public long StalledBytes;

    /// <summary>
    /// Returns the time from which a log continues. If the clock is far behind it, as after a boot at 1970, the other logs
    /// prove how late it is. Otherwise the expired records of a quiet partition would return.
    /// </summary>
    public ulong ProvenTicks(ulong logTicks) =>
        logTicks < TicksAtStart && HybridTime.MsOf(logTicks) - Clock.WallMs > Options.MaxClockSkewMs ? TicksAtStart : logTicks;
}

/// <summary>Records what happens on a node. In production this is structured logging, and in a simulation the timeline.</summary>
internal interface INodeLog
{
    void Info(string message);

    void Warn(string message);
}

/// <summary>The kind of a request, as metrics name it.</summary>
internal enum RequestKind : byte
{
    Put,
    Delete,
    Batch,
    Get,
    MultiGet,
    Scan,
}

/// <summary>Receives a node's events for metrics. Any thread calls it, and it must be cheap.</summary>
internal interface INodeObserver
{
    /// <summary>A request ended. <paramref name="majority"/> is true for strong writes and quorum reads.</summary>
    void OnRequest(RequestKind kind, bool majority, KvError error, Outcome outcome, long durationNs);

    /// <summary>The WAL wrote and synced one batch.</summary>
    void OnSync(long durationNs, int records, int bytes);

    /// <summary>Adds what only the observer knows, such as latencies, to the node's report.</summary>
    StatusReply Complete(StatusReply report) => report;

    /// <summary>Whether the observer exports traces. If not, it gets no call of <see cref="OnTraced"/>.</summary>
    internal bool ExportsTraces => false;

    /// <summary>A slow or sampled request has ended, and the nodes have reported its steps. This must not block.</summary>
    internal void OnTraced(TracedRequest request)
    {
    }

    /// <summary>Returns the busiest clients and keys among the requests that have entered the cluster at this node.</summary>
    internal ActivityReply ReadActivity(ActivityFilter filter) => new([], [], []);
}
