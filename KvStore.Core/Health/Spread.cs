using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Health;

/// <summary>
/// Checks a topology against the zone rules by which nodes place replicas. Older releases had other rules, and a
/// cancelled change leaves the replicas where they are.
/// </summary>
internal static class Spread
{
    /// <summary>Says how many partitions break a rule, and what to do. Null if none does.</summary>
    public static (string What, string Advice)? FaultOf(TopologyReply topology)
    {
        var broken = Broken(topology);
        if (broken == 0) return null;
        var rules = topology.PreferredZones.Count > 0 ? "the zone rules or the preferred zone" : "the zone rules";
        var isAnyDown = topology.Members.Any(member => member is { TakesReplicas: true, Liveness: Liveness.Down });
        return (
            $"{broken} of {topology.PartitionCount} partitions {(broken == 1 ? "breaks" : "break")} {rules}",
            $"{(isAnyDown ? "When all nodes are up, run" : "Run")} 'sudo kvctl cluster rebalance'.");
    }

    /// <summary>Names the members without a zone, and says what to do. Null if all have one, or none.</summary>
    public static (string What, string Advice)? UnlabelledOf(TopologyReply topology)
    {
        var names = topology.Members.Where(member => member.State != MemberState.Leaving)
            .ToLookup(member => member.Zone.Length == 0, member => member.Name);
        if (names.Count < 2) return null;
        var verb = names[true].Count() == 1 ? "has" : "have";
        return (
            $"{Spoken.And(names[true])} {verb} no zone, so replicas are not spread over zones",
            "Run 'sudo kvctl cluster rebalance --zone NODE=ZONE', with one --zone for each.");
    }

    /// <summary>Says that neither of two zones may fail, and what to do. Null unless a preference would change that.</summary>
    public static (string What, string Advice)? UnpreferredOf(TopologyReply topology)
    {
        if (topology.PreferredZones.Count > 0) return null;
        var zones = topology.Members.Where(member => member.State != MemberState.Leaving)
            .CountBy(member => member.Zone).OrderByDescending(zone => zone.Value).ToList();
        if (zones.Count != 2 || zones.Exists(zone => zone.Key.Length == 0 || zone.Value < 2)) return null;
        return (
            "Neither zone may fail, because none is preferred",
            $"To survive the loss of zone {zones[1].Key}, run 'sudo kvctl cluster rebalance --prefer-zone {zones[0].Key}'.");
    }

    public static int Broken(TopologyReply topology)
    {
        if (topology.Members.Any(member => member.State != MemberState.Leaving && member.Zone.Length == 0)) return 0;
        var sizes = topology.Members.Where(member => member.TakesReplicas)
            .CountBy(member => member.Zone).ToDictionary();
        if (sizes.Count < 2) return 0;
        var zoneOf = topology.Members.ToDictionary(member => member.Node, member => member.Zone);
        var maxPerZone = sizes.Count == 2 ? Limits.Replicas - 1 : 1;
        var leading = topology.PreferredZones.FirstOrDefault(sizes.ContainsKey);
        return Enumerable.Range(0, topology.PartitionCount).Count(partition =>
        {
            var zones = topology.ReplicasOf(partition).ToArray()
                .Select(node => zoneOf.GetValueOrDefault(node, "")).ToList();
            if (zones.CountBy(zone => zone).Any(zone => zone.Value > maxPerZone)) return true;
            if (leading is null) return false;
            return zones[0] != leading || zones.Count(zone => zone == leading) < Math.Min(maxPerZone, sizes[leading]);
        });
    }
}
