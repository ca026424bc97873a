using KvStore.Protocol.Messages;

namespace KvStore.Protocol.Client;

/// <summary>One version of the topology as the client routes by it. Only the leader hints change.</summary>
internal sealed class RoutingTable
{
    private readonly NodeChannel?[] _channelOf;
    private readonly ushort[] _leaders;

    public RoutingTable(TopologyReply topology, ChannelPool channels)
    {
        Topology = topology;
        _leaders = (ushort[])topology.Leaders.Clone();
        _channelOf = new NodeChannel?[topology.Members.Count == 0 ? 1 : topology.Members.Max(member => member.Node) + 1];
        foreach (var member in topology.Members)
        {
            // A node at a lost member's address does not belong to this cluster. After a mistaken forced recovery, it is the other side.
            if (member.State != MemberState.Vacant) _channelOf[member.Node] = channels.Get(member.Address);
        }

        All = [.. _channelOf.Where(channel => channel is not null).Select(channel => channel!)];
    }

    public TopologyReply Topology { get; }

    /// <summary>The channels of all members, by node id.</summary>
    public NodeChannel[] All { get; }

    /// <summary>Null when the topology does not name the node.</summary>
    public NodeChannel? ChannelOf(ushort node) => node < _channelOf.Length ? _channelOf[node] : null;

    /// <summary>0 = unknown.</summary>
    public ushort LeaderOf(ushort partition) => Volatile.Read(ref _leaders[partition]);

    /// <summary>Keeps the leader hints that the new topology lacks, because a node that is cut off knows no leaders.</summary>
    public void TakeLeadersOf(RoutingTable before)
    {
        for (var i = 0; i < Math.Min(_leaders.Length, before._leaders.Length); i++)
            if (_leaders[i] == 0 && ChannelOf(before._leaders[i]) is not null) _leaders[i] = before._leaders[i];
    }

    /// <summary>Records a leader hint from a reply. 0 = unknown.</summary>
    public void LearnLeader(ushort partition, ushort node)
    {
        if (partition < _leaders.Length && _leaders[partition] != node) Volatile.Write(ref _leaders[partition], node);
    }
}
