using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Core.Ring;

namespace KvStore.Core.Node.Gc;

/// <summary>The index up to which one node, which may have older fast writes, lets a partition's GC horizon advance.</summary>
/// <param name="Index">The index, or 0 if the node has not reported one to this node.</param>
/// <param name="AwayMs">How long the node has been silent, or 0 if it is alive.</param>
/// <param name="IsRemoved">Whether the node was removed from the cluster.</param>
internal readonly record struct GcHorizonHold(NodeId Node, LogIndex Index, ulong AwayMs, bool IsRemoved = false)
{
    /// <summary>
    /// Returns the holds of all nodes for which a GC horizon waits. The topology names these nodes, so that a restart cannot forget one; their reports only say
    /// how far the horizon may advance. A member that was silent for too long no longer counts. The writes that it accepted meanwhile may end in the conflict
    /// journal, but no deleted record comes back.
    /// </summary>
    /// <param name="group">The partition's Raft configuration. A voter may be so new that it has not reported yet.</param>
    /// <param name="reported">A node's last report: null if it has no data of the partition, 0 if no report has arrived.</param>
    /// <param name="awayMs">For how long a member has been silent.</param>
    /// <param name="timeoutMs">The silence after which a member no longer counts. Removed members expire from the topology on their own.</param>
    public static IEnumerable<GcHorizonHold> Of(
        Topology topology, RaftConfiguration group, Func<NodeId, LogIndex?> reported, Func<NodeId, ulong> awayMs, ulong nowMs, ulong timeoutMs)
    {
        var voters = group.Voters.Concat(group.VotersOutgoing).Select(voter => voter.Node).ToHashSet();
        LogIndex? HoldOf(NodeId node) => reported(node) ?? (voters.Contains(node) ? LogIndex.Zero : null);
        foreach (var member in topology.Members)
            if (!member.IsVacant && awayMs(member.Id) is var away && away < timeoutMs && HoldOf(member.Id) is { } index)
                yield return new GcHorizonHold(member.Id, index, away);
        foreach (var former in topology.Former)
            if (new NodeId(former.Node) is var node && HoldOf(node) is { } index)
                yield return new GcHorizonHold(node, index, nowMs - Math.Min(nowMs, former.SinceMs), IsRemoved: true);

        // These voters are members in a newer topology than this node has.
        foreach (var node in voters)
            if (node.CompareTo(topology.NextNodeId) >= 0) yield return new GcHorizonHold(node, LogIndex.Zero, AwayMs: 0);
    }
}
