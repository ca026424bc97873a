namespace KvStore.Core.Node.Runtime;

/// <summary>A node's counters and gauges. Any thread changes them, with interlocked adds. The daemon's metric table reads them at each scrape.</summary>
internal sealed class NodeCounters
{
    /// <summary>Campaigns started here.</summary>
    public long Elections;

    /// <summary>How often a replica here learned about another leader.</summary>
    public long LeaderChanges;

    /// <summary>Fast writes of this node that became detached because they were truncated from a local log, for example by a new leader.</summary>
    public long Salvaged;

    /// <summary>Fast writes that this node accepted without a leader.</summary>
    public long DetachedTaken;

    /// <summary>Fast writes that this node keeps until they are merged.</summary>
    public long DetachedWrites;

    public long DetachedBytes;

    /// <summary>The HLC ticks of the oldest unmerged write in a previous member's WAL on this host, or 0 if there is none.</summary>
    public ulong OldestOldWalWrite;

    /// <summary>Detached writes of any node that this node merged as leader, and that won their keys.</summary>
    public long Merged;

    /// <summary>Detached writes that lost their merge and went to the conflict journal.</summary>
    public long Superseded;

    /// <summary>Detached writes that arrived again after they had been merged.</summary>
    public long Repeated;

    /// <summary>Requests refused because a queue or a quota was full.</summary>
    public long OverloadRejections;

    /// <summary>The same for each <see cref="OverloadCause.Number"/>.</summary>
    internal readonly long[] Refusals = new long[OverloadCause.All.Count];

    /// <summary>Peer messages that were dropped because a shard's queue was full. Raft sends them again.</summary>
    public long RaftMessagesDropped;

    /// <summary>Fast writes that were acknowledged here, but that no majority holds yet, as far as this node knows.</summary>
    public long AtRiskWrites;

    public long AtRiskBytes;

    /// <summary>For how long writes have waited in total because flush or compaction was behind, in ns.</summary>
    public long WriteStallNs;

    public long SnapshotsSent;

    public long SnapshotsInstalled;

    /// <summary>How often a local replica halted at a corrupt record or needed a newer release.</summary>
    public long PartitionHalts;

    /// <summary>Bytes that scrubs have read on this node.</summary>
    public long ScrubbedBytes;

    /// <summary>Scrubs led by this node in which all replicas were equal.</summary>
    public long PartitionsCompared;

    /// <summary>The longest time since the last successful scrub, or since the replica came to this node, over the partitions that this node leads.</summary>
    public long NotComparedForNs;

    /// <summary>The longest time that tombstones or expiring records have waited for the GC horizon, over the partitions that this node leads.</summary>
    public long GcHorizonAgeNs;

    /// <summary>Replicas of partitions led by this node that differed from the others although no file was corrupt.</summary>
    public long DifferentReplicas;

    /// <summary>The polls of watches that this node holds or is answering. A watch has one at each node that leads one of its partitions.</summary>
    public long Watchers;

    /// <summary>The prefixes and keys that were watched on this node within the last minute.</summary>
    public long Feeds;

    /// <summary>The memory of the changes that feeds keep.</summary>
    public long FeedBytes;

    /// <summary>How often a watcher had to list a partition again, after a failover or because it was too slow.</summary>
    public long WatchGaps;

    /// <summary>The leases of the partitions that this node leads.</summary>
    public long Leases;

    /// <summary>Leases that this node ended as leader, because they were not renewed in time.</summary>
    public long LeasesExpired;

    internal TransferTally Transfers { get; } = new();

    /// <summary>Adjusts the gauges of detached writes. The arguments may be negative.</summary>
    public void AddDetached(int writes, long bytes)
    {
        Interlocked.Add(ref DetachedWrites, writes);
        Interlocked.Add(ref DetachedBytes, bytes);
    }

    internal void AddAtRisk(int writes, long bytes)
    {
        Interlocked.Add(ref AtRiskWrites, writes);
        Interlocked.Add(ref AtRiskBytes, bytes);
    }

    /// <summary>
    /// The fast writes that only this node may have. A shard counts a salvaged write as detached before it stops counting
    /// it as at risk. So one of the numbers has it if they are loaded in this order, which arm64 keeps only for volatile reads.
    /// </summary>
    internal (long AtRisk, long Detached) Unreplicated => (Volatile.Read(ref AtRiskWrites), Volatile.Read(ref DetachedWrites));
}
