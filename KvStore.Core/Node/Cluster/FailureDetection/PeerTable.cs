using System.Diagnostics.CodeAnalysis;
using KvStore.Core.Primitives;
using KvStore.Core.Ring;

namespace KvStore.Core.Node.Cluster.FailureDetection;

/// <summary>The state of each other member. The map is immutable and replaced as a whole when the membership changes, so any thread can read it.</summary>
internal sealed class PeerTable(NodeId self)
{
    private readonly Lock _gate = new();
    private volatile Dictionary<NodeId, PeerState> _peers = [];
    private volatile PeerState[] _former = [];

    public Dictionary<NodeId, PeerState>.ValueCollection Values => _peers.Values;

    public bool TryGetValue(NodeId node, [MaybeNullWhen(false)] out PeerState peer) => _peers.TryGetValue(node, out peer);

    /// <summary>Finds a member, or a removed member that may still have writes. Returns null for an unknown node.</summary>
    public PeerState? Recall(NodeId node) => TryGetValue(node, out var peer) ? peer : Array.Find(_former, left => left.Id == node);

    /// <summary>Adds the topology's new members. They count as down until their first frame arrives.</summary>
    public void Add(Topology topology, long nowNs)
    {
        lock (_gate)
        {
            var added = topology.Members.Where(member => member.Id != self && !_peers.ContainsKey(member.Id))
                .Select(member => new PeerState(member.Id, topology.PartitionCount) { DownSinceNs = nowNs });
            _peers = _peers.Values.Concat(added).ToDictionary(peer => peer.Id);
            _former = Array.FindAll(_former, left => topology.Former.Any(former => former.Node == left.Id.Value));
        }
    }

    public void Remove(PeerState left)
    {
        lock (_gate)
        {
            _peers = _peers.Values.Where(peer => peer != left).ToDictionary(peer => peer.Id);
            _former = [.. _former, left];
        }
    }
}
