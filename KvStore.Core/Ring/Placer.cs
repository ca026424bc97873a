using System.Numerics;
using KvStore.Core.Primitives;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Ring;

/// <summary>
/// Computes a placement for some members: first the replicas, then the primaries, then the second places. Nodes are indexes
/// of <see cref="Takers"/>.
/// </summary>
internal sealed class Placer
{
    private const int PrimaryTolerancePercent = 15;

    private readonly Layout _layout;

    /// <exception cref="PlacementException">Fewer than three members take replicas.</exception>
    public Placer(IReadOnlyCollection<ClusterMember> members, int partitionCount, Layout layout, Placement? previous)
    {
        if (partitionCount is < Topology.MinPartitions or > Topology.MaxPartitions || !BitOperations.IsPow2(partitionCount))
            throw new ArgumentOutOfRangeException(nameof(partitionCount), partitionCount, "must be a power of two from 16 to 4,096");
        if (previous is not null && previous.PartitionCount != partitionCount)
            throw new ArgumentException("the number of partitions never changes", nameof(previous));
        _layout = layout;
        Rules = new ZoneRules(members, layout);
        if (Takers.Length < Topology.MinMembers)
            throw new PlacementException($"{Takers.Length} members can take replicas; every partition needs {Topology.ReplicasPerPartition} nodes");

        var indexes = Takers.Index().ToDictionary(taker => taker.Item.Id, taker => taker.Index);
        int[] IndexesOf(ReadOnlySpan<NodeId> nodes) => Array.ConvertAll(nodes.ToArray(), node => indexes.GetValueOrDefault(node, -1));
        var (ring, walk) = (new HashRing(Takers), new NodeId[Takers.Length]);
        Shares = Rules.ReplicaShares(partitionCount);
        (RingOrder, Previous) = (new int[partitionCount][], new int[partitionCount][]);
        for (var partition = 0; partition < partitionCount; partition++)
        {
            ring.Walk(KeyPartition.StartOf(partition, partitionCount), walk);
            RingOrder[partition] = IndexesOf(walk);
            Previous[partition] = previous is null ? [] : IndexesOf(previous.NodesOf(new PartitionId((ushort)partition)));
        }
    }

    public ZoneRules Rules { get; }

    public ClusterMember[] Takers => Rules.Takers;

    /// <summary>How many replicas each node should hold.</summary>
    public FairShare[] Shares { get; }

    /// <summary>All nodes, in the order in which the ring meets them from each partition's position.</summary>
    public int[][] RingOrder { get; }

    /// <summary>The previous nodes of each partition. -1 stands for a node that takes no replicas any more.</summary>
    public int[][] Previous { get; }

    /// <summary>Moves as few replicas as the rules and the bounds allow. A partition's team is asked first.</summary>
    /// <param name="reunites">Whether replicas also go back to their teams, because one of those has got a node.</param>
    public Placement Place(bool reunites = false)
    {
        var teams = _layout.PartitionTeams;
        bool IsInTeam(int partition, int node) => !teams.IsEmpty && Takers[node].Team == teams[partition];
        var assignment = Begin([.. RingOrder.Select((ring, partition) => ring.OrderBy(node => !IsInTeam(partition, node)).ToArray())]);
        if (reunites) assignment.Reunite(IsInTeam);
        Invariant.Check(assignment.TryBalance());
        if (reunites) assignment.Reunite(IsInTeam);
        return Ordered(assignment);
    }

    /// <summary>Places each partition among the given nodes. Returns null if that breaks a rule or a bound.</summary>
    public Placement? TryPlaceAmong(int[][] candidates) =>
        Begin(candidates) is var assignment && assignment.TryBalance() ? Ordered(assignment) : null;

    private ReplicaAssignment Begin(int[][] candidates)
    {
        var assignment = new ReplicaAssignment(Shares, Rules, candidates);
        foreach (var (partition, nodes) in Previous.Index()) assignment.Keep(partition, nodes);
        return assignment;
    }

    /// <summary>Better zones come first. Among equals, nodes that stay keep their order, and new ones follow in that of the ring.</summary>
    private Placement Ordered(ReplicaAssignment assignment)
    {
        int[][] orders =
        [
            .. RingOrder.Select((ring, partition) =>
                Previous[partition].Concat(ring).Intersect(assignment.NodesOf(partition).ToArray()).OrderBy(Rules.RankOf).ToArray()),
        ];
        int[][] candidates = [.. orders.Select(three => Array.FindAll(three, Rules.MayLead))];
        var primaries = new SingleAssignment(Rules.PrimaryShares(Shares), PrimaryTolerancePercent, candidates)
            .Choose(kept: partition => Previous[partition].FirstOrDefault(-1));
        foreach (var (partition, primary) in primaries.Index()) orders[partition] = [primary, .. orders[partition].Except([primary])];
        BalanceSecondPlaces(orders);
        return new Placement([.. orders.SelectMany(three => three).Select(node => Takers[node].Id)]);
    }

    /// <summary>The second node campaigns first when the primary fails. This spreads a failed node's primaries over its peers.</summary>
    private void BalanceSecondPlaces(int[][] orders)
    {
        var seconds = new int[Takers.Length * Takers.Length];
        foreach (var three in orders) Seconds(three[0], three[1])++;
        for (var hasChanged = true; hasChanged;)
        {
            hasChanged = false;
            foreach (var three in orders)
            {
                if (Rules.RankOf(three[1]) != Rules.RankOf(three[2])) continue;
                if (Seconds(three[0], three[1]) <= Seconds(three[0], three[2]) + 1) continue;
                Seconds(three[0], three[1])--;
                Seconds(three[0], three[2])++;
                (three[1], three[2]) = (three[2], three[1]);
                hasChanged = true;
            }
        }

        ref int Seconds(int primary, int second) => ref seconds[(primary * Takers.Length) + second];
    }
}
