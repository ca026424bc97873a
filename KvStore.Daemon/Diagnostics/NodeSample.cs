using KvStore.Core.Storage;
using KvStore.Protocol.Health;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Diagnostics;

/// <summary>What a node says about itself at the moment of a scrape.</summary>
public sealed record NodeSample
{
    public static readonly NodeSample None = new();

    /// <summary>Of all nodes that have run in this process.</summary>
    public NodeTotals Totals { get; init; } = NodeTotals.None;

    public long WalBytes { get; init; }

    public IReadOnlyList<PeerLag> Peers { get; init; } = [];

    /// <summary>How this node sees the cluster; null before it has looked.</summary>
    public ClusterHealth? Cluster { get; init; }

    /// <summary>Fast writes acknowledged here that are not on a majority yet: what a lost disk would lose now.</summary>
    public long AtRiskWrites { get; init; }

    public long AtRiskBytes { get; init; }

    /// <summary>Age of the oldest of them, 0 if there is none.</summary>
    public double AtRiskOldestSeconds { get; init; }

    /// <summary>How many partitions this node has in each role ("primary", "replica", "candidate", "learner").</summary>
    public IReadOnlyDictionary<string, int> PartitionsByRole { get; init; } = new Dictionary<string, int>();

    /// <summary>What keeps this node from leading as well as others could.</summary>
    public NodeCondition Condition { get; init; }

    public int Partitions { get; init; }

    /// <summary>By how much this node's wall clock is ahead of the cluster's time.</summary>
    public double ClockSkewSeconds { get; init; }

    /// <summary>How many members ran on an old copy of their data without an operator's acknowledgement.</summary>
    public int RolledBackNodes { get; init; }

    /// <summary>Whether this node waits to be admitted on a cloned directory.</summary>
    public bool AwaitsAdmission { get; init; }

    /// <summary>By how much new records may expire too late.</summary>
    public double ExpiryDelaySeconds { get; init; }

    /// <summary>Fast writes that only this node has, and that wait to be merged.</summary>
    public long DetachedWrites { get; init; }

    public long DetachedBytes { get; init; }

    /// <summary>Age of the oldest of them, 0 if there is none.</summary>
    public double DetachedOldestSeconds { get; init; }

    /// <summary>Replicas on this node that stand still: at a damaged record, or because they need a newer release.</summary>
    public int PartitionsHalted { get; init; }

    /// <summary>Of the partitions that this node leads, for how long the one that waits longest has not been compared.</summary>
    public double NotComparedForSeconds { get; init; }

    /// <summary>Of the partitions that this node leads and where something is deleted or may expire, for how long the floor has not risen that stands longest.</summary>
    public double GcHorizonAgeSeconds { get; init; }

    public long Connections { get; init; }

    public long AccessRefusals { get; init; }

    public long FramesReceived { get; init; }

    public long FramesSent { get; init; }

    /// <summary>When the newest nightly snapshot on this host was begun. Null if there is none.</summary>
    public DateTime? NewestSnapshot { get; init; }

    /// <summary>Null before the node has a store.</summary>
    public StorageStatistics? Storage { get; init; }
}

/// <summary>How far a peer's replicas are behind the partitions that this node leads, all of them added up; the time is the worst of them.</summary>
public readonly record struct PeerLag(string Peer, long Entries, long Bytes, double Seconds, bool IsUp);
