using KvStore.Core.Primitives;

namespace KvStore.Core.Ring;

/// <summary>Which three nodes should hold each partition, in preference order. The topology records it.</summary>
internal sealed class Placement
{
    private readonly NodeId[] _nodes;

    /// <param name="nodes">See <see cref="Nodes"/>. They must not change.</param>
    public Placement(NodeId[] nodes) => _nodes = nodes;

    public int PartitionCount => _nodes.Length / Topology.ReplicasPerPartition;

    public IEnumerable<PartitionId> Partitions => Enumerable.Range(0, PartitionCount).Select(i => new PartitionId((ushort)i));

    /// <summary>Three per partition, those of partition 0 first.</summary>
    public ReadOnlySpan<NodeId> Nodes => _nodes;

    /// <summary>The three nodes of a partition; the first is the preferred primary.</summary>
    public ReadOnlySpan<NodeId> NodesOf(PartitionId partition) =>
        _nodes.AsSpan(partition.Value * Topology.ReplicasPerPartition, Topology.ReplicasPerPartition);

    /// <summary>The same with other nodes for some partitions.</summary>
    /// <param name="change">Gets a partition and its three nodes, and returns three.</param>
    internal Placement With(Func<PartitionId, NodeId[], NodeId[]> change) =>
        new([.. Partitions.SelectMany(partition => change(partition, NodesOf(partition).ToArray()))]);

    /// <summary>
    /// Places every partition on three of the members that take replicas, spread over their zones (<see cref="ZoneRules"/>).
    /// A member holds 0.90 to 1.10 times its share of the replicas and is first for 0.85 to 1.15 times its share of the
    /// partitions, rounded outwards; the share is the mean times its weight, as far as the spread allows. What
    /// <paramref name="previous"/> says stays unless one of these would break.
    /// </summary>
    /// <param name="members">In any order.</param>
    /// <param name="partitionCount">A power of two, 16 to 4,096.</param>
    /// <param name="previous">The current placement, with the same number of partitions. Null for a new cluster.</param>
    /// <exception cref="PlacementException">Fewer than three members take replicas.</exception>
    public static Placement Place(IReadOnlyCollection<ClusterMember> members, int partitionCount, Placement? previous = null) =>
        new Placer(members, partitionCount, Layout.None, previous).Place();

    /// <summary>How many replicas must be copied to nodes that did not have them in <paramref name="previous"/>.</summary>
    public int MovesFrom(Placement previous) => Moved(previous).Count();

    /// <summary>The replicas that must be copied, with the nodes that get them.</summary>
    internal IEnumerable<(PartitionId Partition, NodeId Node)> Moved(Placement previous) => Partitions.SelectMany(partition =>
        NodesOf(partition).ToArray().Where(node => !previous.NodesOf(partition).Contains(node)).Select(node => (partition, node)));

    /// <summary>Whether the given nodes have a majority of the replicas of most partitions.</summary>
    internal bool HasMostQuorums(Func<NodeId, bool> isCounted)
    {
        var quorums = Enumerable.Range(0, PartitionCount).Count(partition =>
            NodesOf(new PartitionId((ushort)partition)).ToArray().Count(isCounted) * 2 > Topology.ReplicasPerPartition);
        return quorums * 2 > PartitionCount;
    }
}
