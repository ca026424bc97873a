using KvStore.Core.Primitives;
using KvStore.Core.Raft;

namespace KvStore.Tests.Simulation.Runs;

/// <summary>Finds the nodes that play a part in the moves in progress.</summary>
internal static class MovingNodes
{
    /// <summary>A node that plays this part in some partition; null if there is none.</summary>
    public static int? Find(SimCluster cluster, MovePart part, Prng random)
    {
        var partitions = part == MovePart.Steward
            ? [new PartitionId(0)]
            : cluster.Topology.Partitions.Where(partition => !cluster.IsSettled(partition)).ToList();
        var nodes = partitions.SelectMany(partition => In(cluster, partition, part)).ToList();
        return nodes.Count == 0 ? null : nodes[random.Next(nodes.Count)].Value;
    }

    private static IEnumerable<NodeId> In(SimCluster cluster, PartitionId partition, MovePart part)
    {
        var wanted = cluster.WantedOf(partition);
        var holders = cluster.Running.Where(node => node.StatusOf(partition) is not null).ToList();
        return part switch
        {
            MovePart.Source => holders.Select(node => node.Self).Except(wanted),
            MovePart.Target =>
                wanted.Where(node => !holders.Exists(holder => holder.Self == node && holder.StatusOf(partition)!.Read().Role is not RaftRole.Learner)),
            _ => holders.Where(node => node.StatusOf(partition)!.Read().Role == RaftRole.Leader).Select(node => node.Self),
        };
    }
}
