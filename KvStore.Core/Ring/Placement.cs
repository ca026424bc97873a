using System.Numerics;
using KvStore.Core.Primitives;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Ring;

/// <summary>Which three nodes should hold each partition, in preference order. The topology records it.</summary>
public sealed class Placement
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
    /// Places every partition on three of the members that take replicas. Where they are in three zones or more, the three are
    /// in distinct zones. A member holds 0.90 to 1.10 times its share of the replicas and is first for 0.85 to 1.15 times its
    /// share of the partitions, rounded outwards; the share is the mean times its weight, as far as three distinct nodes
    /// (zones) allow. What <paramref name="previous"/> says stays unless one of these would break.
    /// </summary>
    /// <param name="members">In any order.</param>
    /// <param name="partitionCount">A power of two, 16 to 4,096.</param>
    /// <param name="previous">The current placement, with the same number of partitions. Null for a new cluster.</param>
    /// <exception cref="PlacementException">Fewer than three members take replicas.</exception>
    public static Placement Place(IReadOnlyCollection<ClusterMember> members, int partitionCount, Placement? previous = null)
    {
        if (partitionCount is < Topology.MinPartitions or > Topology.MaxPartitions || !BitOperations.IsPow2(partitionCount))
            throw new ArgumentOutOfRangeException(nameof(partitionCount), partitionCount, "must be a power of two from 16 to 4,096");
        if (previous is not null && previous.PartitionCount != partitionCount)
            throw new ArgumentException("the number of partitions never changes", nameof(previous));
        var takers = members.Where(m => m.TakesReplicas).OrderBy(m => m.Id).ToArray();
        if (takers.Length < Topology.MinMembers)
            throw new PlacementException($"{takers.Length} members can take replicas; every partition needs {Topology.ReplicasPerPartition} nodes");

        var groups = FailureGroups(takers);
        var shares = FairShare.Of(Array.ConvertAll(takers, m => m.Weight), groups, partitionCount);
        var kept = KeptFrom(previous, takers, partitionCount);
        var preferences = PlaceReplicas(takers, partitionCount, groups, shares, kept);
        PlacePrimaries(shares, kept, preferences);
        return new Placement([.. preferences.SelectMany(three => three).Select(i => takers[i].Id)]);
    }

    /// <summary>How many replicas must be copied to nodes that did not have them in <paramref name="previous"/>.</summary>
    public int MovesFrom(Placement previous) => Moved(previous).Count();

    /// <summary>How many of them go to the node that gets most.</summary>
    public int MaxMovesToOne(Placement previous) => Moved(previous).CountBy(node => node).Select(moves => moves.Value).DefaultIfEmpty(0).Max();

    private IEnumerable<NodeId> Moved(Placement previous) =>
        _nodes.Where((node, i) => !previous.NodesOf(new PartitionId((ushort)(i / Topology.ReplicasPerPartition))).Contains(node));

    /// <summary>The zones, if there are three or more. Otherwise every node is its own failure group.</summary>
    private static int[] FailureGroups(ClusterMember[] members)
    {
        var zones = members.Select(m => m.Zone).Distinct(StringComparer.Ordinal).ToList();
        return zones.Count >= Topology.ReplicasPerPartition
            ? Array.ConvertAll(members, m => zones.IndexOf(m.Zone))
            : [.. Enumerable.Range(0, members.Length)];
    }

    /// <summary>
    /// The previous nodes of each partition, as indexes of <paramref name="members"/>. -1 stands for nodes that take no replicas any more.
    /// </summary>
    private static int[][]? KeptFrom(Placement? previous, ClusterMember[] members, int partitionCount)
    {
        if (previous is null) return null;
        var kept = new int[partitionCount][];
        for (var partition = 0; partition < partitionCount; partition++)
        {
            var nodes = previous.NodesOf(new PartitionId((ushort)partition)).ToArray();
            kept[partition] = Array.ConvertAll(nodes, node => Array.FindIndex(members, m => m.Id == node));
        }

        return kept;
    }

    private static int[][] PlaceReplicas(ClusterMember[] members, int partitionCount, int[] groups, FairShare[] shares, int[][]? kept)
    {
        var ringOrder = RingOrder(members, partitionCount);
        var assignment = new ReplicaAssignment(shares, groups, ringOrder);
        for (var partition = 0; kept is not null && partition < partitionCount; partition++)
        {
            for (var slot = 0; slot < Topology.ReplicasPerPartition; slot++)
            {
                if (kept[partition][slot] >= 0) assignment.Keep(partition, slot, kept[partition][slot]);
            }
        }

        assignment.Balance();
        var preferences = new int[partitionCount][];
        for (var partition = 0; partition < partitionCount; partition++)
        {
            var ring = ringOrder[partition];
            preferences[partition] = assignment.NodesOf(partition).ToArray();
            // Nodes that stay keep their order. New ones follow in the order of the ring.
            var before = kept?[partition] ?? [];
            Array.Sort(preferences[partition], (a, b) => PlaceOf(a).CompareTo(PlaceOf(b)));
            int PlaceOf(int node) => Array.IndexOf(before, node) is var at && at >= 0 ? at : before.Length + Array.IndexOf(ring, node);
        }

        return preferences;
    }

    private static void PlacePrimaries(FairShare[] shares, int[][]? kept, int[][] preferences)
    {
        var assignment = new PrimaryAssignment(shares, preferences);
        for (var partition = 0; kept is not null && partition < preferences.Length; partition++)
        {
            if (preferences[partition].Contains(kept[partition][0])) assignment.Keep(partition, kept[partition][0]);
        }

        assignment.Balance();
        for (var partition = 0; partition < preferences.Length; partition++)
        {
            var primary = assignment.PrimaryOf(partition);
            preferences[partition] = [primary, .. preferences[partition].Where(node => node != primary)];
        }
    }

    private static int[][] RingOrder(ClusterMember[] members, int partitionCount)
    {
        var ring = new HashRing(members);
        var order = new int[partitionCount][];
        var walk = new NodeId[members.Length];
        for (var partition = 0; partition < partitionCount; partition++)
        {
            ring.Walk(KeyPartition.StartOf(partition, partitionCount), walk);
            order[partition] = Array.ConvertAll(walk, node => Array.FindIndex(members, m => m.Id == node));
        }

        return order;
    }
}
