using KvStore.Core.Primitives;
using KvStore.Core.Raft;

namespace KvStore.Core.Node.Cluster.Leadership;

/// <summary>Counts the reachable voters of a partition, which decides whether it can have a leader.</summary>
/// <param name="Voters">The number of voters.</param>
/// <param name="Missing">The unreachable voters.</param>
internal sealed record ReachableVoters(int Voters, IReadOnlyList<NodeId> Missing)
{
    public int Live => Voters - Missing.Count;

    public int Needed => (Voters / 2) + 1;

    public bool IsMajority => Live >= Needed;

    /// <summary>The message for a client when there is no majority.</summary>
    public string Refusal => $"{Live} of {Voters} replicas can be reached, {Needed} are needed";

    public static ReachableVoters Of(IReadOnlyCollection<NodeId> voters, Func<NodeId, bool> isReachable) =>
        new(voters.Count, [.. voters.Where(node => !isReachable(node))]);

    /// <summary>While the configuration is joint, the half with fewer voters to spare counts.</summary>
    public static ReachableVoters Of(RaftConfiguration configuration, Func<NodeId, bool> isReachable)
    {
        var voters = Of([.. configuration.Voters.Select(member => member.Node)], isReachable);
        if (!configuration.IsJoint) return voters;
        var outgoing = Of([.. configuration.VotersOutgoing.Select(member => member.Node)], isReachable);
        return outgoing.Live - outgoing.Needed < voters.Live - voters.Needed ? outgoing : voters;
    }
}
