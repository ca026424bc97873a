using KvStore.Core.Primitives;

namespace KvStore.Core.Node.Cluster.Health;

/// <summary>What a node measures at one heartbeat. This is the only input of <see cref="LoadDetector"/>.</summary>
internal readonly record struct LoadSample
{
    /// <summary>Nanoseconds since boot.</summary>
    public long NowNs { get; init; }

    public NodeId Self { get; init; }

    /// <summary>Whether this node keeps refusing writes, or has a lasting queue in front of a log.</summary>
    public bool IsCongested { get; init; }

    /// <summary>The bytes in the WAL that are not durable yet.</summary>
    public long QueueBytes { get; init; }

    /// <summary>How long the oldest of them have waited.</summary>
    public long QueueAgeNs { get; init; }

    /// <summary>The part of that wait that neither earlier batches nor large values explain.</summary>
    public long DiskWaitNs { get; init; }

    /// <summary>Whether the WAL has completed a sync since the last sample.</summary>
    public bool HasSynced { get; init; }

    /// <summary>The shortest sync of the last one to two seconds, or 0 if there was none.</summary>
    public long MinSyncNs { get; init; }

    /// <summary>Whether full memtables wait for their flush.</summary>
    public bool HasFlushDebt { get; init; }

    /// <summary>Whether the engine takes no writes until flush or compaction has caught up.</summary>
    public bool HasWriteStall { get; init; }

    /// <summary>The bytes a second with which the memtables outlast a long flush. 0 means no limit.</summary>
    public long WriteRateLimit { get; init; }

    /// <summary>The bytes that flush and compaction have written since the start.</summary>
    public long TableBytes { get; init; }

    public required IReadOnlyList<PeerLoad> LivePeers { get; init; }

    public bool IsPeerDown { get; init; }

    public bool IsPeerOverloaded => LivePeers.Any(peer => peer.IsOverloaded);
}

/// <summary>What a peer has reported last, and the round trip to it. A number that is unknown is 0.</summary>
internal readonly record struct PeerLoad(
    NodeId Id, long SyncNs, long RoundTripNs, bool IsOverloaded, long WriteRateLimit);
