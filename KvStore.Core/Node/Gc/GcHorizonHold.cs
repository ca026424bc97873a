using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Core.Ring;

namespace KvStore.Core.Node.Gc;

/// <summary>Up to where the floor of a partition may rise for a node that may have fast writes from before.</summary>
/// <param name="Index">0 if the node has not said it to this one.</param>
/// <param name="AwayMs">For how long it has been silent. 0 = it is heard.</param>
/// <param name="IsFormer">It is no member any more.</param>
internal readonly record struct GcHorizonHold(NodeId Node, LogIndex Index, ulong AwayMs, bool IsFormer = false)
{
    /// <summary>
    /// All nodes for which a floor waits. The topology says who they are, so that no restart forgets one. What a node has said only tells how far the floor may
    /// still rise. A member that was silent for too long does not count any more. What it took meanwhile may end in the journal of conflicts, but nothing
    /// deleted comes back.
    /// </summary>
    /// <param name="group">Of the partition. A voter may be so new that it has not said anything.</param>
    /// <param name="said">What a node said last: null if it has nothing of the partition, 0 if this node has never heard it.</param>
    /// <param name="awayMs">For how long a member has been silent.</param>
    /// <param name="timeoutMs">How long is too long. The topology forgets former members by itself.</param>
    public static IEnumerable<GcHorizonHold> Of(
        Topology topology, RaftConfiguration group, Func<NodeId, LogIndex?> said, Func<NodeId, ulong> awayMs, ulong nowMs, ulong timeoutMs)
    {
        var voters = group.Voters.Concat(group.VotersOutgoing).Select(voter => voter.Node).ToHashSet();
        LogIndex? HoldOf(NodeId node) => said(node) ?? (voters.Contains(node) ? LogIndex.Zero : null);
        foreach (var member in topology.Members)
            if (!member.IsVacant && awayMs(member.Id) is var away && away < timeoutMs && HoldOf(member.Id) is { } index) yield return new GcHorizonHold(member.Id, index, away);
        foreach (var former in topology.Former)
            if (new NodeId(former.Node) is var node && HoldOf(node) is { } index) yield return new GcHorizonHold(node, index, nowMs - Math.Min(nowMs, former.SinceMs), IsFormer: true);

        // A newer document names them.
        foreach (var node in voters)
            if (node.CompareTo(topology.NextNodeId) >= 0) yield return new GcHorizonHold(node, LogIndex.Zero, AwayMs: 0);
    }
}
