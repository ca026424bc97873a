using KvStore.Protocol.Messages;

namespace KvStore.Core.Node.Cluster.Leadership;

/// <summary>How fit a node is to lead. Each node reports this in its heartbeats.</summary>
/// <param name="Condition">What is wrong with the node, as far as it knows.</param>
/// <param name="RoundTripNs">The round trip to the nearest peer, which is the least time to reach a majority. 0 = not measured.</param>
/// <param name="SyncNs">How long a sync of its log takes. 0 = there was none lately.</param>
internal readonly record struct LeaderFitness(NodeCondition Condition, long RoundTripNs, long SyncNs)
{
    /// <summary>Differences up to this size are normal on busy hosts.</summary>
    private const long NoiseNs = 50_000_000;

    private long WriteNs => RoundTripNs + SyncNs;

    /// <summary>
    /// Whether this node must take over at once: it is healthy, and the leader is unhealthy or needs several times as long for a write. If all nodes are
    /// unhealthy, any node that accepts writes is better than a leader whose disk is full.
    /// </summary>
    public bool MustReplace(LeaderFitness leader)
    {
        if (!Condition.MayLead()) return Condition.TakesWrites() && leader.Condition.HasFlag(NodeCondition.DiskFull);
        if (!leader.Condition.MayLead()) return true;
        var limitNs = leader.Condition.ShouldLead() ? 4 * (WriteNs + NoiseNs) : 2 * WriteNs;
        return Condition.ShouldLead() && leader.WriteNs > limitNs;
    }

    /// <summary>Whether this node may take over from a healthy leader.</summary>
    public bool MayReplace(LeaderFitness leader) => Condition.ShouldLead() && SlownessBeside(leader) == 0;

    /// <summary>For a comparison in which this node's disk does not count, because each quorum waits for it anyway.</summary>
    internal LeaderFitness WithDiskOf(LeaderFitness other) =>
        new(Condition & ~NodeCondition.SlowerDisk, RoundTripNs, other.SyncNs);

    /// <summary>
    /// Returns how many ms a write would take here if that is too slow to take over from a healthy leader, and otherwise 0. This is stricter than the reverse
    /// of <see cref="MustReplace"/>, so that leadership does not flap.
    /// </summary>
    public int SlownessBeside(LeaderFitness leader) => WriteNs <= (2 * leader.WriteNs) + NoiseNs ? 0 : (int)Math.Min(WriteNs / 1_000_000, int.MaxValue);
}
