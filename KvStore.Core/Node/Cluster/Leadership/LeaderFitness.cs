using KvStore.Protocol.Messages;

namespace KvStore.Core.Node.Cluster.Leadership;

/// <summary>How well a node could lead. It says so itself with each heartbeat.</summary>
/// <param name="Condition">What is wrong with the node, as far as it knows.</param>
/// <param name="RoundTripNs">To the nearest other node and back. Reaching a majority takes at least this long. 0 = not measured.</param>
/// <param name="SyncNs">How long a sync of its log takes. 0 = there was none lately.</param>
public readonly record struct LeaderFitness(NodeCondition Condition, long RoundTripNs, long SyncNs)
{
    /// <summary>Differences up to this size are normal on busy hosts.</summary>
    private const long NoiseNs = 50_000_000;

    private long WriteNs => RoundTripNs + SyncNs;

    private bool TakesWrites =>
        (Condition & ~(NodeCondition.SlowDisk | NodeCondition.Starved | NodeCondition.ClockWrong | NodeCondition.Drained)) == NodeCondition.None;

    /// <summary>
    /// Whether this node must take over at once: it is well, and the leader is not well, or needs several times as long for a write. If all are sick, any node
    /// that takes writes leads better than one whose disk is full.
    /// </summary>
    public bool MustRelieve(LeaderFitness leader) => Condition == NodeCondition.None
        ? leader.Condition != NodeCondition.None || leader.WriteNs > (4 * WriteNs) + (4 * NoiseNs)
        : TakesWrites && leader.Condition.HasFlag(NodeCondition.DiskFull);

    /// <summary>Whether this node may take over from a leader that is well.</summary>
    public bool MayRelieve(LeaderFitness leader) => Condition == NodeCondition.None && SlownessBeside(leader) == 0;

    /// <summary>
    /// How many ms a write would take here, if that is too long to take over from a leader that is well; otherwise 0. This is stricter than the reverse of
    /// <see cref="MustRelieve"/>, so that leadership does not go back and forth.
    /// </summary>
    public int SlownessBeside(LeaderFitness leader) => WriteNs <= (2 * leader.WriteNs) + NoiseNs ? 0 : (int)Math.Min(WriteNs / 1_000_000, int.MaxValue);
}
