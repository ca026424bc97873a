using KvStore.Core.Primitives;
using KvStore.Protocol.Health;

namespace KvStore.Core.Ring;

/// <summary>Finds what would delay a change of the placement, or make it less safe than the operator expects.</summary>
internal static class ChangeWarnings
{
    /// <summary>A node should have this many times the space that it receives: for compaction, and for the data to grow.</summary>
    private const int SpaceFactor = 2;

    /// <summary>Returns whole sentences.</summary>
    public static IEnumerable<string> Of(Topology before, Topology after, ClusterView view)
    {
        var dead = after.Wanted.Moved(view.Held(before)).Select(move => move.Node).Where(node => !view.IsUp(node)).Order().ToList();
        if (dead.Count > 0) yield return DeadReceivers([.. dead.Distinct().Select(after.NameOf)], dead.Count, after);
        foreach (var reason in LacksSpace(before, after.Wanted, view)) yield return $"{reason}. Moves wait when a disk is nearly full.";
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

    /// <summary>Describes each node whose disk is too small for what it would receive, as a sentence without the full stop.</summary>
    public static IEnumerable<string> LacksSpace(Topology before, Placement wanted, ClusterView view) =>
        from received in BytesReceived(before, wanted, view)
        let spare = view.SpareBytes.GetValueOrDefault(received.Key, long.MaxValue)
        where received.Value > 0 && received.Value * SpaceFactor > spare
        select $"{before.NameOf(received.Key)} would receive {Spoken.Bytes((ulong)received.Value)}, "
            + $"and has only {Spoken.Bytes((ulong)Math.Max(0, spare))} of disk space to spare";

    public static IEnumerable<KeyValuePair<NodeId, long>> BytesReceived(Topology before, Placement wanted, ClusterView view) =>
        wanted.Moved(view.Held(before)).AggregateBy(move => move.Node, 0L, (sum, move) => sum + view.BytesOf(move.Partition));

    private static string DeadReceivers(List<string> names, int replicas, Topology topology)
    {
        var (verb, them) = names.Count == 1 ? ("is", "it") : ("are", "them");
        var canRepair = topology.Members.Count(member => member.TakesReplicas) - names.Count >= Topology.MinMembers;
        var remedy = canRepair ? $" To go on without {them}: {DeadNodePolicy.CommandFor(topology, names)}." : "";
        return $"{Spoken.And(names)} {verb} down, and would receive {replicas} of the replicas. Those moves wait for {them}.{remedy}";
    }
}
