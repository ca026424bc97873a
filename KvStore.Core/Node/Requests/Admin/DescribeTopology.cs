using KvStore.Core.Node.Cluster.FailureDetection;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using KvStore.Core.Ring;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Requests.Admin;

/// <summary>Asks for the topology, with this node's view of liveness and leaders. Answered by a <see cref="TopologyReply"/>.</summary>
internal readonly ref struct DescribeTopology : IRequest<DescribeTopology>
{
    public static FrameType Type => FrameType.Topology;

    public static RequestKind? Kind => null;

    public static DescribeTopology Of(ReadOnlySpan<byte> body)
    {
        new WireReader(body).End();
        return default;
    }

    void IRequest<DescribeTopology>.Run(Coordinator coordinator, in RequestContext context) =>
        context.Reply(FrameType.TopologyReply, Now(coordinator.ThisNode, coordinator.Heartbeats).Encode);

    /// <summary>Returns the current topology. Any thread.</summary>
    internal static TopologyReply Now(NodeContext node, Heartbeats heartbeats) => Of(
        node.Topology, heartbeats.LeaderHint, member =>
            heartbeats.IsReachable(member) ? Liveness.Up : heartbeats.KnowsWhoIsDown ? Liveness.Down : Liveness.Unknown);

    /// <summary>Converts a topology to its reply.</summary>
    public static TopologyReply Of(Topology topology, Func<PartitionId, NodeId> leaderOf, Func<NodeId, Liveness> livenessOf) => new()
    {
        ClusterId = topology.ClusterId,
        Version = topology.Version,
        PartitionCount = topology.PartitionCount,
        Replicas = Array.ConvertAll(topology.Wanted.Nodes.ToArray(), node => node.Value),
        Leaders = [.. topology.Partitions.Select(partition => leaderOf(partition).Value)],
        IsPaused = topology.IsPaused,
        Operations = topology.Operations,
        Former = topology.Former,
        Level = topology.Level,
        Restore = topology.Restore,
        PreferredZones = topology.Layout.PreferredZones,
        Members = topology.Members.Select(m => new TopologyMember(m.Id.Value, m.Name, m.Address, m.Zone, (uint)m.Weight, m.State, livenessOf(m.Id))
        {
            Team = m.Team,
            IsAbsent = m.Absence.IsAbsent,
        }).ToArray(),
    };
}
