using KvStore.Core.Node.Cluster.Leadership;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Node.Cluster.FailureDetection;

/// <summary>What the heartbeats' thread knows about one other node. Other threads may only call what says so.</summary>
internal sealed class PeerState(NodeId id, int partitionCount)
{
    private long _lastHeardNs;
    private uint _condition;
    private LeaderFitness _fitness;
    private Heartbeat? _newest;
    private StatusReply? _report;
    private long _reportedNs;

    /// <summary>By partition. Null until the peer has told them.</summary>
    private LogIndex?[]? _holds;

    public NodeId Id { get; } = id;

    public PeerClaims Claims { get; } = new(partitionCount);

    /// <summary>0 = never heard of.</summary>
    public ulong Boot { get; set; }

    /// <summary>Read by any thread.</summary>
    public bool Alive { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    /// <summary>Since when the peer has not counted as alive (ns since boot). 0 while it does. Any thread.</summary>
    public long DownSinceNs { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    /// <summary>When the peer's whole list was last known (ns since boot). A list that is older than the timeout proves nothing.</summary>
    public long ListNs { get; set; }

    /// <summary>Since when it has been alive without a break (ns since boot).</summary>
    public long UpSinceNs { get; set; }

    /// <summary>Since when it has been alive and well without a break (ns since boot).</summary>
    public long WellSinceNs { get; set; }

    /// <summary>The time from this node's heartbeats to the peer's answers, without the time that either waited before sending.</summary>
    public WindowedMinimum RoundTrips { get; } = new();

    public FailbackBackoff FailbackBackoff { get; } = new();

    /// <summary>The newest clock reading from the peer. Heartbeats send it back.</summary>
    public long NewestSentNs { get; set; }

    /// <summary>When this reading arrived, by this node's clock.</summary>
    public long ArrivedNs { get; set; }

    /// <summary>The newest clock reading of this node that the peer has sent back. 0 = none.</summary>
    public long EchoedNs { get; set; }

    /// <summary>The sequence number of this node's list, as far as the peer has all of it.</summary>
    public ulong ConfirmedByPeer { get; set; }

    /// <summary>Partitions that this node claims, but where the peer does not follow it, according to the latest heartbeat.</summary>
    public HashSet<PartitionId> Exceptions { get; } = [];

    /// <summary>How well the peer could lead, according to its latest heartbeat.</summary>
    public LeaderFitness Fitness
    {
        get => _fitness;
        set
        {
            _fitness = value;
            SyncNs = value.SyncNs;
            Volatile.Write(ref _condition, (uint)value.Condition);
        }
    }

    /// <summary>How long a record waits for its sync on the peer, according to itself. Any thread.</summary>
    public long SyncNs { get => Volatile.Read(ref field); private set => Volatile.Write(ref field, value); }

    /// <summary>What is wrong with the peer, according to itself. Any thread.</summary>
    public NodeCondition Condition => (NodeCondition)Volatile.Read(ref _condition);

    /// <summary><see cref="KvStore.Core.Node.Cluster.Leadership.LeaderFitness.SlownessBeside"/> this node. Any thread.</summary>
    public int SlownessMs { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    /// <summary>By how much the peer's wall clock is ahead of the cluster's time, in ms, as last heard.</summary>
    public long SkewMs { get; set; }

    /// <summary>How many of its replicas have halted at damage or cannot be copied. Any thread.</summary>
    public int Corrupt { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    /// <summary>How many of its replicas wait for a newer release. Any thread.</summary>
    public int Outdated { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    /// <summary>Its last report about itself and the others. Null while it counts as down. Any thread.</summary>
    public StatusReply? Report => Volatile.Read(ref _report);

    public long LastHeardNs => Volatile.Read(ref _lastHeardNs);

    /// <summary>When it last showed that it hears this node (ns since boot). Any thread.</summary>
    public long HeardBackNs { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    /// <summary>
    /// Up to where a partition's floor may rise for the peer, as it said last. It still counts when the peer is away. Null: it has nothing of the partition.
    /// 0: it has not said anything yet. Any thread.
    /// </summary>
    public LogIndex? HoldOf(PartitionId partition) => Volatile.Read(ref _holds) is { } holds ? holds[partition.Value] : LogIndex.Zero;

    /// <summary>The peer says of which partitions it has anything.</summary>
    public void TakeHolds(IEnumerable<ReplicaGcHold> told)
    {
        var holds = new LogIndex?[Claims.Count];
        foreach (var (partition, index) in told)
            if (partition.Value < holds.Length) holds[partition.Value] = LogIndex.Min(index, holds[partition.Value] ?? index);
        Volatile.Write(ref _holds, holds);
    }

    /// <summary>Anything from the peer, on any connection, shows that it lives. Any thread.</summary>
    public void Heard(long nowNs) => Volatile.Write(ref _lastHeardNs, nowNs);

    /// <summary>This process was stopped, and heard nobody. This time does not count.</summary>
    public void SubtractPause(long pauseNs, long now)
    {
        if (LastHeardNs != 0) Heard(Math.Min(now, LastHeardNs + pauseNs));
        HeardBackNs = Math.Min(now, HeardBackNs + pauseNs);
    }

    /// <summary>A report has arrived; null: it does not count any more. Any thread.</summary>
    public void TakeReport(StatusReply? report, long nowNs)
    {
        Volatile.Write(ref _report, report);
        Volatile.Write(ref _reportedNs, nowNs);
    }

    /// <summary>Whether the peer says that it hears another node. Any thread.</summary>
    /// <param name="sinceNs">An older report does not count (ns since boot).</param>
    public bool Hears(NodeId node, long sinceNs = 0)
    {
        if (Volatile.Read(ref _reportedNs) < sinceNs) return false;
        foreach (var view in Report?.Peers ?? [])
            if (view.Node == node.Value) return view.IsHeard;
        return false;
    }

    /// <summary>Leaves a heartbeat for the heartbeats' thread. It replaces one that still waits there. True if there was none. Any thread.</summary>
    public bool PutNewest(Heartbeat heartbeat) => Interlocked.Exchange(ref _newest, heartbeat) is null;

    public Heartbeat? TakeNewest() => Interlocked.Exchange(ref _newest, null);

    public void Forget()
    {
        Claims.Clear();
        Fitness = default;
        NewestSentNs = 0;
        EchoedNs = 0;
        ConfirmedByPeer = 0;
        Exceptions.Clear();
    }
}
