using System.Collections.Immutable;
using KvStore.Core.Node.Cluster.Leadership;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Node.Cluster.FailureDetection;

/// <summary>What the heartbeat thread knows about one peer. Other threads may use only the members marked "Any thread".</summary>
internal sealed class PeerState(NodeId id, int partitionCount)
{
    private long _lastContactNs;
    private uint _condition;
    private LeaderFitness _fitness;
    private Heartbeat? _newest;
    private Heartbeat? _previous;
    private StatusReply? _report;
    private long _reportedNs;

    /// <summary>The peer's holds by partition. Null until it has reported them.</summary>
    private LogIndex?[]? _holds;

    public NodeId Id { get; } = id;

    public PeerClaims Claims { get; } = new(partitionCount);

    /// <summary>The partitions of the last list that the <see cref="LeaderTable"/> has applied. Only there can the table name this peer.</summary>
    public ImmutableArray<ushort> AppliedClaims { get; set; } = [];

    /// <summary>The peer's boot number, or 0 before its first heartbeat. Any thread.</summary>
    public ulong Boot { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    /// <summary>Whether the peer counts as alive. Any thread.</summary>
    public bool Alive { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    /// <summary>Since when the peer has not counted as alive (ns since boot). 0 while it does. Any thread.</summary>
    public long DownSinceNs { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    /// <summary>When the peer's whole list was last known (ns since boot). A list that is older than the timeout proves nothing.</summary>
    public long ListNs { get; set; }

    /// <summary>Since when it has been alive without a break (ns since boot).</summary>
    public long UpSinceNs { get; set; }

    /// <summary>Since when it has been alive and fit for a failback without a break (ns since boot).</summary>
    public long ShouldLeadSinceNs { get; set; }

    /// <summary>Since when it has been alive and fit to hold replicas without a break (ns since boot).</summary>
    public long MayHoldReplicasSinceNs { get; set; }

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

    /// <summary>By how much the peer's wall clock was ahead of the cluster time at its last heartbeat, in ms.</summary>
    public long SkewMs { get; set; }

    /// <summary>How many of its replicas are halted at corruption or cannot serve a Raft snapshot. Any thread.</summary>
    public int Corrupt { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    /// <summary>How many of its replicas wait for a newer release. Any thread.</summary>
    public int Outdated { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    /// <summary>Its last report about itself and the others. Null while it counts as down. Any thread.</summary>
    public StatusReply? Report => Volatile.Read(ref _report);

    /// <summary>The <see cref="StatusReply.PromiseMs"/> of its present process. 0 if that is not known. Any thread.</summary>
    public int PromiseMs => Report is { } report && report.BootId == Boot ? report.PromiseMs : 0;

    /// <summary>The <see cref="StatusReply.EtcdListen"/> of its last report, also while it is down. Any thread.</summary>
    public string EtcdListen { get => Volatile.Read(ref field); private set => Volatile.Write(ref field, value); } = "";

    public long LastContactNs => Volatile.Read(ref _lastContactNs);

    /// <summary>When its last new echo arrived (ns since boot), which shows that it receives this node's heartbeats. Any thread.</summary>
    public long LastEchoNs { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    /// <summary>
    /// Returns the peer's last hold on a partition's GC horizon, which still counts while the peer is down. The result is null if the peer has no data of the
    /// partition, and 0 if it has not reported yet. Any thread.
    /// </summary>
    public LogIndex? HoldOf(PartitionId partition) => Volatile.Read(ref _holds) is { } holds ? holds[partition.Value] : LogIndex.Zero;

    /// <summary>Replaces the peer's holds. They name every partition of which it has data.</summary>
    public void TakeHolds(IEnumerable<ReplicaGcHold> reported)
    {
        var holds = new LogIndex?[Claims.Count];
        foreach (var (partition, index) in reported)
            if (partition.Value < holds.Length) holds[partition.Value] = LogIndex.Min(index, holds[partition.Value] ?? index);
        Volatile.Write(ref _holds, holds);
    }

    /// <summary>Records a frame from the peer on any connection, which shows that it is alive. Any thread.</summary>
    public void SetLastContact(long nowNs) => Volatile.Write(ref _lastContactNs, nowNs);

    /// <summary>Discounts a pause of this process, during which it could not receive heartbeats.</summary>
    public void SubtractPause(long pauseNs, long now)
    {
        if (LastContactNs != 0) SetLastContact(Math.Min(now, LastContactNs + pauseNs));
        LastEchoNs = Math.Min(now, LastEchoNs + pauseNs);
    }

    /// <summary>Whether one of its reports, since it was last down, has named no newer topology than this node's. Any thread.</summary>
    public bool HasConfirmedTopology { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    /// <summary>Stores the peer's report, or discards the last one if the argument is null. Any thread.</summary>
    public void TakeReport(StatusReply? report, long nowNs)
    {
        Volatile.Write(ref _report, report);
        if (report is not null) EtcdListen = report.EtcdListen;
        else HasConfirmedTopology = false;
        Volatile.Write(ref _reportedNs, nowNs);
    }

    /// <summary>Whether the peer reports that it receives heartbeats from another node. Any thread.</summary>
    /// <param name="sinceNs">An older report does not count (ns since boot).</param>
    public bool SeesAlive(NodeId node, long sinceNs = 0)
    {
        if (Volatile.Read(ref _reportedNs) < sinceNs) return false;
        foreach (var view in Report?.Peers ?? [])
            if (view.Node == node.Value) return view.IsHeard;
        return false;
    }

    /// <summary>
    /// Leaves a heartbeat for the heartbeat thread, replacing one that still waits. Returns true if the caller must wake that thread. A heartbeat without news
    /// waits for the next beat instead, because waking a thread for each one would be the largest cost of an idle node. Any thread.
    /// </summary>
    public bool PutNewest(Heartbeat heartbeat, long nowNs)
    {
        var mayWait = Interlocked.Exchange(ref _previous, heartbeat) is { } previous && Alive && heartbeat.Repeats(previous);
        if (mayWait) heartbeat.DeferredSinceNs = nowNs;
        var isWoken = Interlocked.Exchange(ref _newest, heartbeat) is { DeferredSinceNs: null };
        return !mayWait && !isWoken;
    }

    /// <summary>Whether a heartbeat waits for the next beat.</summary>
    public bool HasDeferred => Volatile.Read(ref _newest) is { DeferredSinceNs: not null };

    public Heartbeat? TakeNewest() => Interlocked.Exchange(ref _newest, null);

    public void Reset()
    {
        Claims.Clear();
        Fitness = default;
        NewestSentNs = 0;
        EchoedNs = 0;
        ConfirmedByPeer = 0;
        Exceptions.Clear();
    }
}
