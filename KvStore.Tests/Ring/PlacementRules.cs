using KvStore.Core.Primitives;
using KvStore.Core.Ring;
using Shouldly;

namespace KvStore.Tests.Ring;

/// <summary>The rules of a placement, written otherwise than the code under test: shares come from a bisection.</summary>
internal static class PlacementRules
{
    private const double Rounding = 1e-6;

    public static void Check(Topology topology) => Check(topology.Wanted, topology.Members, topology.Layout.PreferredZones);

    public static void Check(Placement placement, IReadOnlyList<ClusterMember> members, IReadOnlyList<string>? preferred = null)
    {
        var takers = members.Where(member => member.TakesReplicas).ToDictionary(member => member.Id);
        var hasZones = members.All(member => member.IsLeaving || member.Zone != "") && takers.Values.DistinctBy(member => member.Zone).Count() > 1;
        var zones = takers.Values.GroupBy(member => hasZones ? member.Zone : member.Name).ToList();
        var leading = hasZones ? (preferred ?? []).FirstOrDefault(name => zones.Exists(zone => zone.Key == name)) : null;
        int MaxIn(IGrouping<string, ClusterMember> zone) => Math.Min(zone.Count(), zones.Count == 2 ? 2 : 1);
        int MinIn(IGrouping<string, ClusterMember> zone) => zone.Key == leading ? MaxIn(zone) : 0;
        foreach (var partition in placement.Partitions)
        {
            var three = placement.NodesOf(partition).ToArray().Distinct().Select(node => takers[node]).ToList();
            three.Count.ShouldBe(3);
            foreach (var zone in zones)
                if (three.Count(zone.Contains) is var count && (count < MinIn(zone) || count > MaxIn(zone)))
                    throw new ShouldAssertException($"{partition} has {count} replicas in {zone.Key}");
            if (leading is not null) three[0].Zone.ShouldBe(leading);
        }

        double partitions = placement.PartitionCount;
        double Load(IEnumerable<ClusterMember> nodes, double level) => nodes.Sum(member => Math.Min(partitions, level * member.Weight));
        double ZoneLoad(IGrouping<string, ClusterMember> zone, double level) =>
            Math.Clamp(Load(zone, level), MinIn(zone) * partitions, MaxIn(zone) * partitions);
        var common = Solve(level => zones.Sum(zone => ZoneLoad(zone, level)), 3 * partitions);
        foreach (var zone in zones)
        {
            var own = Solve(level => Load(zone, level), ZoneLoad(zone, common));
            foreach (var member in zone)
            {
                var share = Load([member], own);
                InRange(placement.ReplicasOn(member.Id), share, 0.10, $"replicas on {member.Name}");
                var primaries = leading is null ? share / 3 : zone.Key == leading ? share / MaxIn(zone) : 0;
                InRange(placement.PrimariesOn(member.Id), primaries, 0.15, $"primaries on {member.Name}");
            }
        }
    }

    /// <summary>The pairs of nodes that share a partition, so that their failure stops it.</summary>
    public static HashSet<(NodeId, NodeId)> Pairs(Placement placement) =>
    [
        .. from partition in placement.Partitions
           let three = placement.NodesOf(partition).ToArray()
           from one in three
           from other in three
           where one.Value < other.Value
           select (one, other),
    ];

    private static void InRange(int actual, double share, double tolerance, string what) => actual.ShouldBeInRange(
        (int)Math.Floor(((1 - tolerance) * share) + Rounding), (int)Math.Ceiling(((1 + tolerance) * share) - Rounding), what);

    /// <summary>The lowest level at which a rising function reaches the target.</summary>
    private static double Solve(Func<double, double> load, double target)
    {
        var (low, high) = (0.0, 1e5);
        for (var step = 0; step < 64; step++)
        {
            var middle = (low + high) / 2;
            (low, high) = load(middle) < target - 1e-9 ? (middle, high) : (low, middle);
        }

        return high;
    }
}
