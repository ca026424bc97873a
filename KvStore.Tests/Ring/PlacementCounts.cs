using KvStore.Core.Primitives;
using KvStore.Core.Ring;

namespace KvStore.Tests.Ring;

internal static class PlacementCounts
{
    public static int ReplicasOn(this Placement placement, NodeId node) => placement.Nodes.Count(node);

    /// <summary>Returns the number of partitions that prefer a node as their primary.</summary>
    public static int PrimariesOn(this Placement placement, NodeId node) =>
        Enumerable.Range(0, placement.PartitionCount).Count(i => placement.NodesOf(new PartitionId((ushort)i))[0] == node);
}
