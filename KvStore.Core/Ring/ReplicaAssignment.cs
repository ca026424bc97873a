namespace KvStore.Core.Ring;

/// <summary>Chooses the three nodes of every partition: the zone rules, the order of preference, bounded loads.</summary>
/// <param name="candidates">For each partition, the nodes that may hold it, the preferred ones first.</param>
internal sealed class ReplicaAssignment(FairShare[] shares, ZoneRules rules, int[][] candidates)
    : BoundedAssignment(candidates.Length, Topology.ReplicasPerPartition, shares, TolerancePercent)
{
    private const int TolerancePercent = 10;
    private const int NoCandidate = -1;

    private readonly int[][] _ranks = Array.ConvertAll(candidates, order => Inverse(order, rules.Takers.Length));

    /// <summary>Keeps the existing replicas of a partition, as far as the rules allow them.</summary>
    public void Keep(int partition, int[] nodes)
    {
        foreach (var (slot, node) in nodes.Index())
            if (node != Vacant && Fits(partition, node, Vacant)) Put(partition, slot, node);
    }

    /// <summary>
    /// Gives replicas back to the teams of their partitions, as far as the bounds allow. Then the nodes that are below
    /// their minimum take replicas from their teammates, so that they need none of another team.
    /// </summary>
    /// <param name="isInTeam">Whether a node belongs to the team of a partition.</param>
    public void Reunite(Func<int, int, bool> isInTeam)
    {
        while (TransferWhere((partition, giver, _) => !isInTeam(partition, giver)))
        {
        }

        TransferWhere((_, _, taker) => IsBelowMinimum(taker));

        bool TransferWhere(Func<int, int, int, bool> isWanted)
        {
            var hasMoved = false;
            for (var partition = 0; partition < ItemCount; partition++)
            {
                foreach (var taker in Neediest(candidates[partition].Where(node => isInTeam(partition, node))))
                {
                    var givers = Neediest(NodesOf(partition).ToArray().Where(node => node != Vacant)).Reverse();
                    hasMoved |= givers.Any(giver => isWanted(partition, giver, taker) && TryTransfer(partition, giver, taker));
                }
            }

            return hasMoved;
        }
    }

    protected override bool Fits(int item, int node, int leaving) =>
        _ranks[item][node] != NoCandidate && rules.Allow(NodesOf(item), node, leaving);

    protected override ReadOnlySpan<int> Preferences(int item) => candidates[item];

    protected override int RankOf(int item, int node) => _ranks[item][node];

    private static int[] Inverse(int[] order, int nodeCount)
    {
        var ranks = new int[nodeCount];
        Array.Fill(ranks, NoCandidate);
        for (var rank = 0; rank < order.Length; rank++) ranks[order[rank]] = rank;
        return ranks;
    }
}
