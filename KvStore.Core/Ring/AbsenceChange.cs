using System.Collections.Immutable;
using KvStore.Core.Health;
using KvStore.Protocol.Messages;
using static KvStore.Core.Ring.Transition;

namespace KvStore.Core.Ring;

/// <summary>
/// A rebuild gives the replicas of a dead member to the others. The member is then absent: it stays in the topology, and a
/// return gives it its share back. These are pure functions.
/// </summary>
internal static class AbsenceChange
{
    /// <param name="names">Empty for an operator's request, which concerns all members that are down.</param>
    public static ChangeResult Rebuild(Topology topology, IReadOnlyList<string> names, ClusterView view)
    {
        var dead = Chosen(topology, names).Where(member => member.TakesReplicas && !view.IsUp(member.Id)).ToList();
        if (dead.Count == 0)
        {
            var open = topology.Operations.LastOrDefault(operation => operation is { IsOpen: true, Kind: OperationKind.Retire });
            const string advice = "No node with replicas is down. To rebuild one that runs but is unhealthy, stop kvd there first.";
            return new ChangeResult(topology, open) { Warning = open is null ? advice : null };
        }

        var live = topology.Members.Count(member => member.TakesReplicas && view.IsUp(member.Id));
        if (live < Topology.MinMembers)
            throw new ChangeRefusedException(
                $"every partition needs {Topology.ReplicasPerPartition} nodes, and only {live} that hold replicas are up. "
                + $"Start {dead[0].Name}. If it is lost for good: {Remedy.Replace(dead[0].Name)}");

        // No node ever returns to the vacant slot of a lost one.
        ImmutableArray<ClusterMember> members =
        [
            .. topology.Members.Except(dead.Where(member => member.IsVacant))
                .Select(member => dead.Contains(member) ? member with { Absence = member.Absence.Begun(view.NowMs) } : member),
        ];
        var wanted = Placed(topology, members, view.Held(topology));
        var isAutomatic = names.Count > 0;
        if (isAutomatic && SpaceCheck.Shortages(topology, wanted, view).FirstOrDefault().Reason is { } reason)
            throw new ChangeRefusedException(reason, KvError.DiskFull);
        return BeginEach(topology, OperationKind.Retire, dead, members, wanted, view);
    }

    public static ChangeResult Return(Topology topology, IReadOnlyList<string> names, ClusterView view)
    {
        var back = Chosen(topology, names).Where(member => member is { Absence.IsAbsent: true, IsLeaving: false } && view.IsUp(member.Id)).ToList();
        if (back.Count == 0) return new ChangeResult(topology, Operation: null);
        string? refusal = null;
        while (back.Count > 0)
        {
            ImmutableArray<ClusterMember> members =
                [.. topology.Members.Select(member => back.Contains(member) ? member with { Absence = member.Absence.Ended(view.NowMs) } : member)];
            var wanted = Placed(topology, members, view.Held(topology), reunites: true);
            if (SpaceCheck.Shortages(topology, wanted, view, isReturn: true).ToList() is not [var first, ..] shortages)
                return BeginEach(topology, OperationKind.Rebalance, back, members, wanted, view);

            // The others return without a node that lacks space, if their larger shares fit.
            refusal ??= first.Reason;
            if (back.RemoveAll(member => shortages.Exists(shortage => shortage.Node == member.Id)) == 0) break;
        }

        throw new ChangeRefusedException(refusal!, KvError.DiskFull);
    }

    private static IEnumerable<ClusterMember> Chosen(Topology topology, IReadOnlyList<string> names) =>
        topology.Members.Where(member => names.Count == 0 || names.Contains(member.Name));

    /// <summary>Each member gets an operation of its own, and all share one placement.</summary>
    private static ChangeResult BeginEach(
        Topology topology, OperationKind kind, List<ClusterMember> nodes, ImmutableArray<ClusterMember> members, Placement wanted, ClusterView view)
    {
        // The view describes the original topology. So only the first operation counts the moved replicas and bytes
        // correctly, and the others copy its counts.
        var first = Begin(topology, kind, nodes[0], successor: null, members, wanted, view);
        var next = first.Topology;
        foreach (var node in nodes.Skip(1))
        {
            next = Begin(
                next, kind, node, successor: null, members, wanted, view,
                operation => operation with { Replicas = first.Operation!.Replicas, Bytes = first.Operation.Bytes }).Topology;
        }

        var others = Spoken.And(nodes.Skip(1).Select(node => node.Name));
        return first with { Topology = next, Warning = nodes.Count == 1 ? null : $"This includes the replicas of {others}." };
    }
}
