using KvStore.Core.Primitives;

namespace KvStore.Core.Node.Runtime;

/// <summary>What is wrong with a node's disk, beyond what its load explains.</summary>
internal enum DiskState
{
    Healthy,

    /// <summary>Its syncs steadily take several times as long as those of its peers.</summary>
    Slower,

    /// <summary>The WAL has lately waited too long for a sync.</summary>
    SlowSync,

    /// <summary>Writes have lately waited for flush or compaction, which wrote nothing.</summary>
    HungFlush,
}

/// <summary>A node's judgement of its load and its disk. The load detector makes a new one at each heartbeat.</summary>
internal sealed record LoadState
{
    /// <summary>On a saturated node, a disk or a shard may take this many times its usual timeout.</summary>
    private const int SaturatedTimeouts = 3;

    public DiskState Disk { get; init; }

    /// <summary>Whether load explains long syncs: a node is overloaded, or this disk has a backlog.</summary>
    public bool IsSaturated { get; init; }

    /// <summary>Whether writes have queued for this disk lately. An election would wait behind them.</summary>
    public bool HasDiskBacklog { get; init; }

    /// <summary>How long a sync of the WAL takes, as heartbeats report it. 0 if there was none lately.</summary>
    public long SyncNs { get; init; }

    /// <summary>How long a write takes on these disks and links if it waits in no queue.</summary>
    public long BaseWriteNs { get; init; }

    /// <summary>The round trip to the nearest peer, without the queue of a full link. 0 if it is unknown.</summary>
    public long RoundTripNs { get; init; }

    /// <summary>Whether the links must drain, so that a heartbeat measures the distance to the peers.</summary>
    public bool IsProbing { get; init; }

    /// <summary>The bytes a second of each node that has a limit.</summary>
    public IReadOnlyDictionary<NodeId, long>? WriteRateLimits { get; init; }

    /// <summary>
    /// Whether the WAL has waited so long that a leader must give up its partition. Two syncs of the other voters do
    /// not count, because a successor would wait for them, too.
    /// </summary>
    /// <param name="waitNs">The current wait, which grows between two heartbeats.</param>
    /// <param name="timeoutNs">The election timeout.</param>
    public bool DiskHangs(long waitNs, long timeoutNs, long othersSyncNs) =>
        waitNs > (IsSaturated ? SaturatedTimeouts * timeoutNs : timeoutNs) + (2 * othersSyncNs);

    /// <summary>
    /// Whether a shard has not run for so long that its leaders must give up their partitions. Under overload, that
    /// would only move all writes to the other nodes, which are as busy.
    /// </summary>
    public bool ShardHangs(long idleNs, long timeoutNs) =>
        idleNs >= (IsSaturated ? SaturatedTimeouts * timeoutNs : timeoutNs);
}
