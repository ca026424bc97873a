using System.Collections.Immutable;
using System.Text;
using KvStore.Core.Health;
using KvStore.Protocol.Messages;
using static KvStore.Core.Ring.Transition;

namespace KvStore.Core.Ring;

/// <summary>The changes of `cluster rebalance`: weights, zones, preferred zones and teams. These are pure functions.</summary>
internal static class LayoutChange
{
    public static ChangeResult Rebalance(Topology topology, ChangeRequest.Rebalance request, ClusterView view) =>
        Apply(topology, new ChangeRequest.Rearrange { Weights = request.Weights }, view);

    public static ChangeResult Rearrange(Topology topology, ChangeRequest.Rearrange request, ClusterView view)
    {
        return Apply(topology, request, view);
    }

    /// <summary>Returns the members and the layout from before a rebalance.</summary>
    public static (Topology Topology, ImmutableArray<ClusterMember> Members) Undo(Topology topology, ClusterOperation operation)
    {
        var members = topology.Members.Select(member => member with { Weight = (int)operation.WeightBefore(member.Id.Value, (uint)member.Weight) });
        if (operation.Before is not { } before) return (topology, [.. members]);
        var labels = before.Members.ToDictionary(member => member.Node);
        return (
            topology.With(new Layout([.. before.PreferredZones], [.. before.PartitionTeams])),
            [
                .. members.Select(member => labels.TryGetValue(member.Id.Value, out var old)
                    ? member with { Zone = old.Zone, Team = old.Team }
                    : member with { Team = 0 }),
            ]);
    }

    /// <summary>Says why the primaries cannot prefer these zones. Null if they can.</summary>
    public static string? FaultOf(IReadOnlyList<string> preferred, IReadOnlyCollection<ClusterMember> members)
    {
        if (preferred.Count == 0) return null;
        if (ChangeWarnings.WithoutZone(members) is { } unlabelled) return $"a preferred zone needs a zone for every member, but {unlabelled}";
        if (preferred.CountBy(zone => zone).FirstOrDefault(zone => zone.Value > 1).Key is { } twice) return $"the preferred zones name '{twice}' twice";
        var zones = members.Where(member => !member.IsLeaving).Select(member => member.Zone).Distinct().Order(StringComparer.Ordinal).ToList();
        return preferred.Except(zones).FirstOrDefault() is { } unknown
            ? $"no member is in the preferred zone '{unknown}': the zones are {Spoken.And(zones)}"
            : null;
    }

    private static ChangeResult Apply(Topology topology, ChangeRequest.Rearrange request, ClusterView view)
    {
        var members = Changed(topology, request, view);
        var layout = topology.Layout with { PreferredZones = [.. request.PreferredZones ?? topology.Layout.PreferredZones] };
        if ((request.PreferredZones is not null || request.Zones.Count > 0) && FaultOf(layout.PreferredZones, members) is { } fault)
            throw new ChangeRefusedException($"{fault}. Change the zones with --zone, or the preference with --prefer-zone or --no-prefer-zone");
        if (request.Regroups) RequireAllUp(members, view);
        var hasReturns = members.Count(member => member.TakesReplicas) > topology.Members.Count(member => member.TakesReplicas);
        Teams Arranged(Placement held) => request.Regroups
            ? Teams.Form(members, topology.PartitionCount, layout, held)
            : new Teams(members, layout, Placed(topology.With(layout), members, held, reunites: hasReturns));

        var open = topology.Operations.LastOrDefault(operation => operation is { IsOpen: true, Kind: OperationKind.Rebalance, IsReturn: false });
        var again = Arranged(topology.Wanted);
        var warning = request.Regroups && again.Layout.PartitionTeams.IsEmpty ? WhyOneTeam(members) : null;
        if (again.Placement.Nodes.SequenceEqual(topology.Wanted.Nodes) && again.Members.SequenceEqual(topology.Members) && again.Layout == topology.Layout)
            return new ChangeResult(topology, open) { Warning = warning };

        // This rebalance replaces an open one. So its cancellation must restore the state from before both.
        var next = Arranged(view.Held(topology));
        var (before, membersBefore) = open is null ? (topology, topology.Members) : Undo(topology, open);
        var begun = Begin(
            topology.With(next.Layout), OperationKind.Rebalance, about: null, successor: null, next.Members, next.Placement, view,
            operation => WithUndo(operation, before.Layout, membersBefore, next));
        return begun with { Warning = warning };
    }

    /// <summary>Returns the members with their new weights and zones. An absent member that is up takes its share back at once.</summary>
    private static ImmutableArray<ClusterMember> Changed(Topology topology, ChangeRequest.Rearrange request, ClusterView view)
    {
        var members = topology.Members.ToDictionary(
            member => member.Id, member => view.IsUp(member.Id) ? member with { Absence = member.Absence.Ended(view.NowMs) } : member);
        foreach (var (name, weight) in request.Weights)
        {
            var id = Named(topology, name).Id;
            members[id] = members[id] with { Weight = Weight(name, weight) };
        }

        foreach (var (name, zone) in request.Zones)
        {
            if (request.Zones.Any(other => other.Node == name && other.Zone != zone))
                throw new ChangeRefusedException($"{name} cannot be in two zones: name it once");
            if (Encoding.UTF8.GetByteCount(zone) > ClusterMember.MaxTextBytes)
                throw new ChangeRefusedException($"the zone of {name} is longer than {ClusterMember.MaxTextBytes} bytes");
            var id = Named(topology, name).Id;
            members[id] = members[id] with { Zone = zone };
        }

        return [.. topology.Members.Select(member => members[member.Id])];
    }

    private static ClusterOperation WithUndo(ClusterOperation operation, Layout layout, ImmutableArray<ClusterMember> members, Teams next)
    {
        var pairs = members.Zip(next.Members, (old, now) => (Old: old, Now: now)).ToList();
        var isSame = layout == next.Layout && pairs.TrueForAll(pair => pair.Old.Zone == pair.Now.Zone && pair.Old.Team == pair.Now.Team);
        return operation with
        {
            WeightsBefore =
                [.. pairs.Where(pair => pair.Old.Weight != pair.Now.Weight).Select(pair => new NodeWeight(pair.Old.Id.Value, (uint)pair.Old.Weight))],
            Before = isSame ? null : new Arrangement(
                [.. members.Select(member => (member.Id.Value, member.Team, member.Zone))], layout.PreferredZones, layout.PartitionTeams),
        };
    }

    /// <summary>A regrouping copies much, and would wait for a dead member, or leave it without a team.</summary>
    private static void RequireAllUp(ImmutableArray<ClusterMember> members, ClusterView view)
    {
        if (members.FirstOrDefault(member => !member.IsLeaving && !view.IsUp(member.Id)) is not { } down) return;
        throw new ChangeRefusedException(
            $"a regrouping needs all members, and {down.Name} cannot be reached. Start it, or remove it with {Remedy.Leave(down.Name)}");
    }

    private static string WhyOneTeam(ImmutableArray<ClusterMember> members) =>
        members.Count(member => member.TakesReplicas) < 2 * Topology.ReplicasPerPartition
            ? "All nodes form one team, because two teams need six nodes."
            : "All nodes form one team, because smaller teams would break the zone rules or the nodes' shares.";
}
