using KvStore.Protocol.Messages;

namespace KvStore.Core.Health;

/// <summary>
/// Which further losses a cluster survives, so that every partition still takes strong writes. A loss that it does not
/// survive is fatal. Nodes that have failed already are in no list but <see cref="Failed"/>.
/// </summary>
internal sealed class Survival
{
    /// <summary>A sentence names no more nodes than this.</summary>
    private const int MaxNamed = 6;

    private readonly TopologyMember[] _members;
    private readonly TopologyMember[] _live;
    private readonly HashSet<ushort> _failed;
    private readonly Func<int, IReadOnlySet<ushort>, bool> _takesWrites;
    private readonly HashSet<ushort> _fatalNodes = [];

    /// <summary>The fatal pairs in which neither node is fatal alone, with the smaller id first.</summary>
    private readonly HashSet<(ushort, ushort)> _fatalPairs = [];

    /// <summary>The zones that have a live node.</summary>
    private readonly string[] _zones;
    private readonly int _stopped;
    private readonly int _unreported;

    /// <param name="takesWrites">Whether a partition takes strong writes without some nodes.</param>
    private Survival(
        IEnumerable<TopologyMember> members, IEnumerable<ushort> failed, IEnumerable<VoterSet> partitions,
        Func<int, IReadOnlySet<ushort>, bool> takesWrites, int unreported)
    {
        (_members, _failed, _takesWrites, _unreported) = ([.. members], [.. failed], takesWrites, unreported);
        _live = Array.FindAll(_members, member => !_failed.Contains(member.Node));
        VoterSets = VoterSet.Merge(partitions);
        _stopped = VoterSets.Where(set => !takesWrites(set.Example, _failed)).Sum(set => set.Partitions);
        if (_stopped > 0 || !IsKnown) _fatalNodes.UnionWith(_live.Select(member => member.Node));
        foreach (var set in VoterSets) _fatalNodes.UnionWith(Undecided(set).Where(node => Stops(set, node)).ToList());
        foreach (var set in VoterSets)
        {
            var voters = Undecided(set).Order().ToList();
            var pairs = from one in voters from other in voters where one < other select (One: one, Other: other);
            _fatalPairs.UnionWith(pairs.Where(pair => !_fatalPairs.Contains(pair) && Stops(set, pair.One, pair.Other)));
        }

        _zones = [.. _live.Select(member => member.Zone).Except([""]).Order(StringComparer.Ordinal)];
        FatalZones = [.. _zones.Where(IsFatal)];
        ZonesNeedingRecovery = ZonesWhere((set, left) => !set.HasMajority(left.Contains));
        ZonesLosingPartitions = ZonesWhere((set, left) => !set.Nodes.Any(left.Contains));
    }

    /// <summary>Whether primaries have reported the voters of all partitions. If not, every loss is fatal.</summary>
    public bool IsKnown => _unreported == 0;

    public IReadOnlyList<VoterSet> VoterSets { get; }

    /// <summary>The members that cannot make up a quorum now.</summary>
    public IEnumerable<TopologyMember> Failed => _members.Except(_live);

    public IEnumerable<TopologyMember> FatalNodes => _live.Where(member => _fatalNodes.Contains(member.Node));

    /// <summary>These include the pairs with a fatal node.</summary>
    public IEnumerable<(TopologyMember One, TopologyMember Other)> FatalPairs =>
        from one in _live
        from other in _live
        where one.Node < other.Node
        where _fatalNodes.Contains(one.Node) || _fatalNodes.Contains(other.Node)
            || _fatalPairs.Contains((one.Node, other.Node))
        select (one, other);

    public IReadOnlyList<string> FatalZones { get; }

    /// <summary>The zones without which a partition has no quorum, even when other failed nodes return.</summary>
    public IReadOnlyList<string> ZonesNeedingRecovery { get; }

    /// <summary>The zones that have all replicas of a partition.</summary>
    public IReadOnlyList<string> ZonesLosingPartitions { get; }

    public (int Survived, int All) Nodes => (_live.Length - _fatalNodes.Count, _live.Length);

    public (int Survived, int All) Zones => (_zones.Length - FatalZones.Count, _zones.Length);

    public (int Survived, int All) Pairs => (PairsOf(Nodes.Survived) - _fatalPairs.Count, PairsOf(Nodes.All));

    /// <summary>Whole sentences: "Survives the loss of any one node, ...".</summary>
    public string Sentence => IsKnown || _stopped > 0 ? $"Survives {Predicate()}"
        : "What the cluster survives is not known, "
            + $"because no primary has reported the voters of {Partitions(_unreported)}.";

    /// <summary>The same for a plan.</summary>
    public string Afterwards => $"Afterwards, the cluster survives {Predicate()}";

    /// <summary>Whether there are several zones, and they count for the placement.</summary>
    public bool HasZones => _members.Where(member => member.State != MemberState.Leaving)
        .Select(member => member.Zone).ToHashSet() is { Count: > 1 } zones && !zones.Contains("");

    private bool HasOnlyLag { get; init; }

    /// <summary>What the present voters and the live nodes survive. <see cref="StopSafety"/> agrees.</summary>
    public static Survival Of(ClusterHealth cluster)
    {
        var partitions = Enumerable.Range(0, cluster.Topology.PartitionCount);
        return new Survival(
            cluster.Topology.Members,
            cluster.Members.Where(member => member.Findings.Any(StopSafety.CannotStepIn))
                .Select(member => member.Member.Node),
            partitions.Select(partition => new VoterSet(cluster.VotersOf(partition), partition)),
            cluster.TakesWrites,
            unreported: partitions.Count(partition => !cluster.KnowsVotersOf(partition)))
        {
            HasOnlyLag = cluster.HasOnlyLag,
        };
    }

    /// <summary>What a topology survives when all its moves have ended, without the members that are down.</summary>
    public static Survival Planned(TopologyReply topology)
    {
        var members = topology.Members.Where(member => member.State != MemberState.Leaving).ToList();
        var sets = Enumerable.Range(0, topology.PartitionCount)
            .Select(partition => new VoterSet([[.. topology.ReplicasOf(partition)]], partition)).ToList();
        return new Survival(
            members, members.Where(member => member.Liveness == Liveness.Down).Select(member => member.Node), sets,
            (partition, gone) => sets[partition].HasMajority(node => !gone.Contains(node)), unreported: 0);
    }

    private static int PairsOf(int nodes) => nodes * (nodes - 1) / 2;

    private static string Partitions(int count) => count == 1 ? "1 partition" : $"{count} partitions";

    private static string AnyOf(IEnumerable<string> zones) => $"zone {Spoken.Or(zones)}";

    /// <summary>The live voters that are not known to be fatal alone.</summary>
    private IEnumerable<ushort> Undecided(VoterSet set) =>
        set.Nodes.Where(node => !_fatalNodes.Contains(node) && Array.Exists(_live, member => member.Node == node));

    private bool Stops(VoterSet set, params IEnumerable<ushort> lost) =>
        !_takesWrites(set.Example, _failed.Concat(lost).ToHashSet());

    private bool IsFatal(string zone)
    {
        var lost = _live.Where(member => member.Zone == zone).Select(member => member.Node).ToHashSet();
        return lost.Overlaps(_fatalNodes)
            || VoterSets.Any(set => set.Nodes.Count(lost.Contains) > 1 && Stops(set, lost));
    }

    /// <param name="isHarmed">Gets the voters of some partitions, and the members outside a zone.</param>
    private string[] ZonesWhere(Func<VoterSet, HashSet<ushort>, bool> isHarmed) =>
    [
        .. from zone in _zones
           let left = _members.Where(member => member.Zone != zone).Select(member => member.Node).ToHashSet()
           where !IsKnown || VoterSets.Any(set => isHarmed(set, left))
           select zone,
    ];

    private string Predicate()
    {
        if (_stopped > 0 && HasOnlyLag)
            return $"no further failure without a pause in writes, until {Spoken.And(Failed.Select(member => member.Name))} have caught up.";
        var lack = $"{Partitions(_stopped)} {(_stopped == 1 ? "lacks" : "lack")} a quorum of healthy nodes";
        if (_stopped > 0) return $"no further failure, because {lack}.";
        var losses = _fatalNodes.Count == 0 ? AnyNode() : SomeNodes();
        if (!HasZones || ZonesNeedingRecovery.Count == 0) return $"{losses}.";
        var wholly = ZonesLosingPartitions.Count == 0 ? ""
            : $" The loss of {AnyOf(ZonesLosingPartitions)} destroys all current replicas of some partitions.";
        return $"{losses}. The loss of {AnyOf(ZonesNeedingRecovery)} needs a forced recovery.{wholly}";
    }

    private string AnyNode()
    {
        List<string> losses = [_failed.Count == 0 ? "any one node" : "any one further node"];
        if (HasZones && Zones.Survived > 0)
            losses.Add(FatalZones.Count == 0 ? "any one zone" : AnyOf(_zones.Except(FatalZones)));
        if (Pairs.Survived == 0) return $"the loss of {string.Join(" or ", losses)}, but not of two nodes at once";
        var pairs = $"{Pairs.Survived} of {Pairs.All} pairs of nodes";
        return $"the loss of {string.Join(", ", losses)}{(losses.Count > 1 ? "," : "")} and {pairs}";
    }

    private string SomeNodes()
    {
        var fatal = FatalNodes.Select(member => member.Name);
        var spare = _live.Except(FatalNodes).Select(member => member.Name);
        return Nodes.Survived == 0 ? "no further loss of a node"
            : Math.Min(Nodes.Survived, _fatalNodes.Count) > MaxNamed
                ? $"the loss of only {Nodes.Survived} of the {Nodes.All} healthy nodes, one at a time. "
                    + "To check one: 'kvctl node safe-to-stop NODE'"
            : Nodes.Survived < _fatalNodes.Count ? $"the loss of {Spoken.Or(spare)}, but of no other node"
            : $"the loss of any one further node except {Spoken.And(fatal)}";
    }
}
