namespace KvStore.Core.Node.Runtime;

/// <summary>The counters of a node, for metrics. Any thread changes them, with interlocked adds. They are read for each scrape.</summary>
public sealed class NodeCounters
{
    /// <summary>Campaigns started here.</summary>
    public long Elections;

    /// <summary>How often a replica here learned about another leader.</summary>
    public long LeaderChanges;

    /// <summary>Fast writes of this node that a log here lost, for example to that of another primary, and that became detached writes.</summary>
    public long Salvaged;

    /// <summary>Fast writes that this node took without a primary.</summary>
    public long DetachedTaken;

    /// <summary>Fast writes that this node keeps until they are merged.</summary>
    public long DetachedWrites;

    public long DetachedBytes;

    /// <summary>When the oldest of those was acknowledged that a former log on this host has, in ticks of the hybrid clock. 0 = there are none.</summary>
    public ulong OldestFormer;

    /// <summary>Detached writes of any node that were merged here as a primary, and have their keys.</summary>
    public long Merged;

    /// <summary>The same of those that lost, and are in the journal.</summary>
    public long Superseded;

    /// <summary>The same of those that had been merged before.</summary>
    public long Repeated;

    /// <summary>Requests refused because a queue or a quota was full.</summary>
    public long OverloadRejections;

    /// <summary>Peer messages that were dropped because a shard's queue was full. Raft sends them again.</summary>
    public long RaftMessagesDropped;

    /// <summary>Fast writes that were acknowledged here, but that no majority holds yet, as far as this node knows.</summary>
    public long AtRiskWrites;

    public long AtRiskBytes;

    /// <summary>For how long writes have waited in total because flush or compaction was behind, in ns.</summary>
    public long WriteStallNs;

    public long SnapshotsSent;

    public long SnapshotsInstalled;

    /// <summary>How often a replica here halted, at a damaged record or for want of a newer release.</summary>
    public long PartitionHalts;

    /// <summary>Bytes of replicas here that were read to find damage and differences.</summary>
    public long ScrubbedBytes;

    /// <summary>Comparisons in which all replicas of a partition that is led here were equal.</summary>
    public long PartitionsCompared;

    /// <summary>How long ago the replicas of a partition were equal for the last time, or this node began to lead it: the longest of these times.</summary>
    public long NotComparedForNs;

    /// <summary>For how long the floor of a partition led here has not risen, although something was deleted there or may expire: the longest of these times.</summary>
    public long GcHorizonAgeNs;

    /// <summary>Replicas of partitions led here that differed from the others although no file was damaged.</summary>
    public long DifferentReplicas;

    /// <summary>There are more fast writes that only this host has, or fewer.</summary>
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
}
