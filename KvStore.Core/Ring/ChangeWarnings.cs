using KvStore.Core.Health;
using KvStore.Core.Primitives;

namespace KvStore.Core.Ring;

/// <summary>Finds what would delay a change of the placement, or make it less safe than the operator expects.</summary>
internal static class ChangeWarnings
{
    /// <summary>Returns whole sentences.</summary>
    public static IEnumerable<string> Of(Topology before, Topology after, ClusterView view)
    {
        var dead = after.Wanted.Moved(view.Held(before)).Select(move => move.Node).Where(node => !view.IsUp(node)).Order().ToList();
        if (dead.Count > 0) yield return DeadReceivers([.. dead.Distinct().Select(after.NameOf)], dead.Count, after);
        foreach (var (_, reason) in SpaceCheck.Shortages(before, after.Wanted, view))
            yield return $"{reason}. Moves wait when a disk is nearly full.";
        foreach (var change in ZoneNames.Changes(ZonesOf(before), ZonesOf(after))) yield return change;
        if (after.Members.Any(member => !member.IsLeaving && member.Zone.Length > 0) && WithoutZone(after.Members) is { } unlabelled)
            yield return $"Replicas are not spread over zones, because {unlabelled}. "
                + "Set node.zone before a node joins. For members: 'sudo kvctl cluster rebalance --zone NODE=ZONE'.";
    }

    /// <summary>Names the members that lack a zone, as a clause. Null if all have one.</summary>
    public static string? WithoutZone(IEnumerable<ClusterMember> members)
    {
        var names = members.Where(member => !member.IsLeaving && member.Zone.Length == 0).Select(member => member.Name).ToList();
        return names.Count == 0 ? null : $"{Spoken.And(names)} {(names.Count == 1 ? "has" : "have")} no zone";
    }

    private static IEnumerable<string> ZonesOf(Topology topology) =>
        topology.Members.Where(member => !member.IsLeaving).Select(member => member.Zone);

    private static string DeadReceivers(List<string> names, int replicas, Topology topology)
    {
        var (verb, them) = names.Count == 1 ? ("is", "it") : ("are", "them");
        var canRebuild = topology.Members.Count(member => member.TakesReplicas) - names.Count >= Topology.MinMembers;
        var remedy = canRebuild ? $" To go on without {them}: {DeadNodePolicy.Command}." : "";
        return $"{Spoken.And(names)} {verb} down, and would receive {replicas} of the replicas. Those moves wait for {them}.{remedy}";
    }
}
