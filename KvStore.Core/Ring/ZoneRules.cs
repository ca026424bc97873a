namespace KvStore.Core.Ring;

/// <summary>
/// How the replicas and primaries of a partition are spread over zones, and the shares that follow from that. Nodes are
/// indexes of <see cref="Takers"/>.
/// </summary>
/// <remarks>
/// <list type="bullet">
/// <item>Zones count only while every member that stays has one.</item>
/// <item>With three zones or more, a zone holds at most one replica of a partition. With two, it holds at most two.</item>
/// <item>The leading zone is the first preferred one that can take replicas. It has all primaries, and as many replicas of
/// each partition as the rule above and its nodes allow.</item>
/// </list>
/// </remarks>
internal sealed class ZoneRules
{
    private const int Replicas = Topology.ReplicasPerPartition;

    /// <summary>The failure group of each node: its zone, or its own index with fewer than two zones.</summary>
    private readonly int[] _groups;
    private readonly int _maxPerGroup;
    private readonly int[] _ranks;
    private readonly bool[] _leads;

    /// <summary>How many replicas of each partition lie on the nodes that may lead.</summary>
    private readonly int _leadingReplicas;

    public ZoneRules(IReadOnlyCollection<ClusterMember> members, Layout layout)
    {
        Takers = [.. members.Where(member => member.TakesReplicas).OrderBy(member => member.Id)];
        var zones = Count(members) ? Takers.Select(member => member.Zone).Distinct().ToList() : [];
        HasZones = zones.Count > 1;
        _groups = [.. Takers.Select((member, node) => HasZones ? zones.IndexOf(member.Zone) : node)];
        _maxPerGroup = zones.Count == 2 ? 2 : 1;
        _ranks = [.. Takers.Select(member => HasZones ? layout.RankOf(member.Zone) : 0)];
        var best = _ranks.DefaultIfEmpty().Min();
        _leads = [.. _ranks.Select(rank => rank == best)];
        _leadingReplicas = _leads.Contains(false) ? Math.Min(_maxPerGroup, _leads.Count(leads => leads)) : Replicas;
    }

    /// <summary>The members that take replicas, in the order of their ids.</summary>
    public ClusterMember[] Takers { get; }

    public bool HasZones { get; }

    /// <summary>Whether every member that stays has a zone.</summary>
    public static bool Count(IEnumerable<ClusterMember> members) => members.All(member => member.IsLeaving || member.Zone.Length > 0);

    /// <summary>Nodes with a lower rank should lead first.</summary>
    public int RankOf(int node) => _ranks[node];

    public bool MayLead(int node) => _leads[node];

    /// <summary>Whether a partition may have a replica on a node.</summary>
    /// <param name="held">Its other nodes. Negative numbers do not count.</param>
    /// <param name="leaving">The one of them that gives its replica up, or a negative number.</param>
    public bool Allow(ReadOnlySpan<int> held, int node, int leaving)
    {
        var (inGroup, alike) = (0, 0);
        foreach (var other in held)
        {
            if (other == node) return false;
            if (other < 0 || other == leaving) continue;
            if (_groups[other] == _groups[node]) inGroup++;
            if (_leads[other] == _leads[node]) alike++;
        }

        return inGroup < _maxPerGroup && alike < (_leads[node] ? _leadingReplicas : Replicas - _leadingReplicas);
    }

    public FairShare[] ReplicaShares(int partitionCount)
    {
        if (_leadingReplicas < Replicas) return Split(node => _leads[node], _leadingReplicas, partitionCount);
        var shares = Split(_ => true, Replicas, partitionCount);
        foreach (var zone in _groups.Distinct())
        {
            var load = shares.Where((_, node) => _groups[node] == zone).Sum(share => share.Value);
            if (_maxPerGroup > 1 && load > _maxPerGroup * partitionCount)
                return Split(node => _groups[node] == zone, _maxPerGroup, partitionCount);
        }

        return shares;
    }

    public FairShare[] PrimaryShares(FairShare[] replicaShares) =>
        [.. replicaShares.Select((share, node) => _leads[node] ? share.DividedBy(_leadingReplicas) : new FairShare(0, 1))];

    /// <summary>Gives the chosen nodes so many replicas of each partition, and all other nodes the rest.</summary>
    private FairShare[] Split(Func<int, bool> isChosen, int replicas, int partitionCount)
    {
        var shares = new FairShare[Takers.Length];
        foreach (var side in Enumerable.Range(0, Takers.Length).GroupBy(isChosen))
        {
            // A failure group holds at most one replica. If a zone may hold two, each node is its own group.
            var nodes = side.Select(node => (Takers[node].Weight, _maxPerGroup == 1 ? _groups[node] : node)).ToList();
            var own = FairShare.Of(nodes, side.Key ? replicas : Replicas - replicas, partitionCount);
            foreach (var (node, share) in side.Zip(own)) shares[node] = share;
        }

        return shares;
    }
}
