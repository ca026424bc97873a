using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;

namespace KvStore.Core.Node.Cluster.FailureDetection;

/// <summary>
/// Finds ways to nodes that this one does not hear, or that do not hear it. If only the link between two nodes is cut, a third one hears both, and passes
/// requests on. Any thread.
/// </summary>
internal sealed class RelayRoutes(NodeContext context, PeerTable peers)
{
    /// <summary>Others notice the death of a node about when this one does. What they reported before may arrive so many heartbeats later.</summary>
    private const int LateBeats = 3;

    /// <summary>Whether a node is heard, and hears this one. It may be alive even if not.</summary>
    public bool IsInTouch(NodeId node) => peers.TryGetValue(node, out var peer) && IsInTouch(peer);

    /// <summary>A node in touch that hears <paramref name="node"/>. None if there is none.</summary>
    public NodeId To(NodeId node)
    {
        if (!peers.TryGetValue(node, out var lost)) return default;
        foreach (var peer in peers.Values)
            if (Reaches(peer, lost)) return peer.Id;
        return default;
    }

    /// <summary>The primary of a partition, if this node does not hear it but another one does.</summary>
    public NodeId LeaderOf(PartitionId partition)
    {
        foreach (var peer in peers.Values)
            if (peer.Report?.LeaderOf(partition.Value) is > 0 and var leader && peers.TryGetValue(new NodeId(leader), out var lost) && !lost.Alive && Reaches(peer, lost))
                return lost.Id;
        return default;
    }

    /// <summary>If the other node is down, older reports do not count: its death was not noticed yet.</summary>
    private bool Reaches(PeerState peer, PeerState other) =>
        IsInTouch(peer) && peer.Hears(other.Id, sinceNs: other.DownSinceNs + (LateBeats * context.Options.HeartbeatNs));

    private bool IsInTouch(PeerState peer) => peer.Alive && context.Clock.BootTimeNs - peer.HeardBackNs < context.Options.TimeoutNs;
}
