using KvStore.Core.Io;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Ring;
using KvStore.Core.Storage;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Node.Runtime;

/// <summary>What the parts of one node share: the seams to the world, the clock, the counters and the name.</summary>
internal sealed class NodeContext
{
    /// <summary>How many bytes a thread handles at once that serves the network, a shard or the log. More goes to other threads, because many wait for this one.</summary>
    public const int MaxBytesNow = 64 << 10;

    private const long MaxPassedOnBytes = 256L << 20;

    public required NodeId Self { get; init; }

    /// <summary>The newest document that this node acts on. It can change at any time. If one decision needs it twice, read it once into a variable.</summary>
    public required Topology Topology { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    /// <summary>What the topology says of this node. It always says something, because a node that is removed ends with the last document that names it.</summary>
    public ClusterMember Member => Topology.Find(Self)!;

    /// <summary>Its wall time is the cluster's.</summary>
    public required ClusterTime Clock { get; init; }

    public required HybridClock Hlc { get; init; }

    public required IScheduler Scheduler { get; init; }

    public required WorkerPool ColdReads { get; init; }

    /// <summary>Gets of clients that need the disk. They have their own threads, so that they do not delay entries that wait to be applied.</summary>
    public required WorkerPool ClientReads { get; init; }

    /// <summary>Gets of large values, one after the other: so the room that one has found is still there when the value has been read.</summary>
    public required WorkerPool LargeReads { get; init; }

    /// <summary>Scans of clients, and their copies of partitions.</summary>
    public required WorkerPool Scans { get; init; }

    /// <summary>
    /// Work for clients that takes long and never waits for the disk: large requests and answers of other nodes, and answers that are made of several.
    /// </summary>
    public required WorkerPool LongWork { get; init; }

    /// <summary>Changes of the topology. They have their own thread, so that no client can hold them up.</summary>
    public required WorkerPool Changes { get; init; }

    /// <summary>
    /// Reads of the log for followers that are far behind. They have their own thread, because there may be many, and nobody waits for them.
    /// </summary>
    public required WorkerPool LogReads { get; init; }

    public required IPeerTransport Transport { get; init; }

    /// <summary>Sends messages that may be large.</summary>
    public required FragmentSender Fragments { get; init; }

    /// <summary>For requests that other nodes have passed on, until they are answered. The hosts of the clients share it.</summary>
    public FairShares PassedOn { get; } = new(MaxPassedOnBytes);

    public required NodeCounters Counters { get; init; }

    public required NodeOptions Options { get; init; }

    public required INodeLog Log { get; init; }

    public required INodeObserver Observer { get; init; }

    public required Func<StorageEngine> Storage { get; init; }

    /// <summary>Nanoseconds since boot.</summary>
    public long NowNs => Clock.BootTimeNs;

    /// <summary>The cluster's time, in milliseconds since the Unix epoch: what this node would give an entry now.</summary>
    public ulong TimeMs => Math.Max(Hlc.Latest >> 16, (ulong)Math.Max(Clock.WallMs, 0));

    /// <summary>A request ended that began then.</summary>
    public void Observe(RequestKind kind, bool majority, KvError error, Outcome outcome, long startedNs) =>
        Observer.OnRequest(kind, majority, error, outcome, NowNs - startedNs);

    /// <summary>A client is refused. If that is because too much waits, it counts, and the log says so: the client is not the only one who has to know.</summary>
    public void NoteRefusal(KvError error, string reason)
    {
        if (error != KvError.Overloaded) return;
        Interlocked.Increment(ref Counters.OverloadRejections);
        Log.Warn($"a client was refused as overloaded: {reason}");
    }

    /// <summary>The name of a node, for logs and messages: numbers are nobody's names.</summary>
    public string NameOf(NodeId node) => Topology.NameOf(node);

    /// <summary>
    /// Called on the shard's thread when a replica here learns about another leader, so that requests that wait for one can continue.
    /// </summary>
    public Action<PartitionId>? LeaderChanged { get; set; }

    /// <summary>The replica here and the one on another node have committed different entries. Called on the partition's shard, perhaps more than once.</summary>
    public Action<PartitionId, NodeId>? Forked { get; set; }

    /// <summary>The primary of a partition, as far as this node knows. It need not hold the partition. Any thread.</summary>
    public Func<PartitionId, NodeId> LeaderOf { get; set; } = _ => default;

    /// <summary>How long a record waits for its sync on a node, as heartbeats report it. Null if the node is down. Any thread.</summary>
    public Func<NodeId, long?> SyncNsOf { get; set; } = _ => 0;

    /// <summary>Called on the shard's thread when a replica here has other records of the cluster's own.</summary>
    public Action? SystemChanged { get; set; }

    /// <summary>
    /// Called on the shard's thread when an entry wants a replica here to be read as it is now. A node wants to know the digest.
    /// </summary>
    public Action<PartitionStore, NodeId>? HashWanted { get; set; }

    /// <summary>How long syncs of the log take at present.</summary>
    public WindowedMinimum SyncTimes { get; } = new();

    /// <summary>Whether many syncs of the log take long at present.</summary>
    public SlowSyncs SlowSyncs { get; } = new();

    /// <summary>Whether this node hands over everything that it leads, because it will stop. Any thread.</summary>
    public volatile bool Leaving;

    /// <summary>Whether an operator wants this node to let others lead until it restarts. Any thread.</summary>
    public volatile bool Drained;

    /// <summary>Why the others do not take this node's new address. Empty if it has none.</summary>
    public volatile string AddressBlockedReason = "";

    /// <summary>Its program was replaced, and it restarts when it is its turn.</summary>
    public volatile bool AwaitsRestart;

    /// <summary>How many bytes of entries are in a log of this node but not committed, in all partitions that it leads.</summary>
    public long UncommittedBytes;

    /// <summary>How many bytes of the log only repeat older parts of it, since the start.</summary>
    public long LogBytesWrittenAgain;

    /// <summary>How many bytes of the log are in memory because their partitions cannot apply anything now.</summary>
    public long StalledBytes;
}

/// <summary>Records what happens on a node. In production this is structured logging, and in a simulation the timeline.</summary>
public interface INodeLog
{
    void Info(string message);

    void Warn(string message);
}

/// <summary>The kind of a request, as metrics name it.</summary>
public enum RequestKind : byte
{
    Put,
    Delete,
    Batch,
    Get,
    MultiGet,
    Scan,
}

/// <summary>Hears what a node did, for metrics. Any thread. Must be cheap.</summary>
public interface INodeObserver
{
    /// <summary>A request ended. <paramref name="majority"/> is true for strong writes and quorum reads.</summary>
    void OnRequest(RequestKind kind, bool majority, KvError error, Outcome outcome, long durationNs);

    /// <summary>The WAL wrote and synced one batch.</summary>
    void OnSync(long durationNs, int records, int bytes);

    /// <summary>Adds to the node's report what only the observer knows: how fast it has been.</summary>
    StatusReply Complete(StatusReply report) => report;
}
