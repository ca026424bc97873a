using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;

namespace KvStore.Core.Node.Cluster.FailureDetection;

/// <summary>Finds routes around a link that is cut in one or both directions: a third node that reaches both ends relays requests. Any thread.</summary>
internal sealed class RelayRoutes(NodeContext context, PeerTable peers)
{
    /// <summary>Peers detect a node's failure at about the same time as this node. Their earlier reports may still arrive this many heartbeats later.</summary>
    private const int LateBeats = 3;

    /// <summary>Whether heartbeats flow in both directions. A node may be alive although they do not.</summary>
    public bool IsConnected(NodeId node) => peers.TryGetValue(node, out var peer) && IsConnected(peer);

    /// <summary>Returns a connected peer that receives heartbeats from <paramref name="node"/>, or none.</summary>
    public NodeId To(NodeId node)
    {
        if (!peers.TryGetValue(node, out var lost)) return default;
        foreach (var peer in peers.Values)
            if (Reaches(peer, lost)) return peer.Id;
        return default;
    }

    /// <summary>Returns a partition's leader if this node cannot reach it but a peer can. Otherwise returns none.</summary>
    public NodeId LeaderOf(PartitionId partition)
    {
        foreach (var peer in peers.Values)
            if (peer.Report?.LeaderOf(partition.Value) is > 0 and var leader && peers.TryGetValue(new NodeId(leader), out var lost)
                && !lost.Alive && Reaches(peer, lost))
                return lost.Id;
        return default;
    }

    /// <summary>If the other node is down, older reports do not count, because the peer had not detected the failure yet.</summary>
    private bool Reaches(PeerState peer, PeerState other) =>
        IsConnected(peer) && peer.SeesAlive(other.Id, sinceNs: other.DownSinceNs + (LateBeats * context.Options.HeartbeatNs));

    private bool IsConnected(PeerState peer) => peer.Alive && context.Clock.BootTimeNs - peer.LastEchoNs < context.Options.TimeoutNs;
}
