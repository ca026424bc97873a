using System.Collections.Immutable;
using KvStore.Core.Health;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using static KvStore.Core.Ring.Transition;

namespace KvStore.Core.Ring;

/// <summary>
/// Computes the next version of the topology from a change request. These are pure functions. The topology only says where the replicas should be, and the
/// leaders of the partitions move them there.
/// </summary>
internal static class Change
{
    /// <summary>The code by which a waiting node recognizes that its join was cancelled.</summary>
    internal const KvError JoinCancelled = KvError.ConditionFailed;

    internal const string InvitationSpent =
        "this invitation has admitted all the nodes that it was made for, or is from before the upgrade to 0.8. "
        + "For another one, type 'sudo kvctl cluster invite' or 'sudo kvctl cluster replace NODE' on a member";

    /// <exception cref="ChangeRefusedException">The cluster cannot be changed like this.</exception>
    public static ChangeResult Apply(Topology topology, ChangeRequest request, ClusterView view) => request switch
    {
        ChangeRequest.Join join => Join(topology, join.Node, view),
        ChangeRequest.Leave leave when DepartureOf(topology, leave.Node) is { } done => new ChangeResult(topology, done),
        ChangeRequest.Leave leave => Leave(topology, Named(topology, leave.Node), OperationKind.Leave, view),
        ChangeRequest.Retire retire => Leave(topology, Named(topology, retire.Node), OperationKind.Retire, view),
        ChangeRequest.Relocate relocate => Relocate(topology, Named(topology, relocate.Node), relocate.Address),
        ChangeRequest.Replace { IsPlan: true } replace when DepartureOf(topology, replace.Node) is { } done => new ChangeResult(topology, done),
        ChangeRequest.Replace replace => Replace(topology, replace, view),
        ChangeRequest.Rebalance rebalance => LayoutChange.Rebalance(topology, rebalance, view),
        ChangeRequest.Rearrange rearrange => LayoutChange.Rearrange(topology, rearrange, view),
        ChangeRequest.Rebuild rebuild => AbsenceChange.Rebuild(topology, rebuild.Nodes, view),
        ChangeRequest.Return back => AbsenceChange.Return(topology, back.Nodes, view),
        ChangeRequest.Cancel cancel => Cancel(topology, cancel.Operation, view),
        ChangeRequest.Forget forget => Forget(topology, new NodeId(forget.Node)),
        ChangeRequest.Admit admit => AccessChange.Admit(topology, admit.Token, admit.Before.Span, view.NowMs),
        ChangeRequest.UpdateToken update => AccessChange.Update(topology, update.Seen, update.Wanted, view.NowMs),
        ChangeRequest.Revoke revoke => AccessChange.Revoke(topology, revoke.Token),
        ChangeRequest.KeepSpent keep => AccessChange.KeepSpent(topology, keep.Spent),
        ChangeRequest.ChangeSecrets change => AccessChange.ChangeSecrets(topology, change, view),
        ChangeRequest.FinalizeUpgrade => new ChangeResult(Upgrade.Finalize(topology, view), Operation: null),
        ChangeRequest.CountTrial => new ChangeResult(Upgrade.Count(topology, view), Operation: null),
        ChangeRequest.MarkRestore mark => new ChangeResult(topology.WithRestore(mark.IsRunning, view.NowMs), Operation: null),
        ChangeRequest.EnableHistory enable => PolicyChange.Enable(topology, enable),
        ChangeRequest.DisableHistory disable => PolicyChange.Disable(topology, disable),
        ChangeRequest.ReportJump report => new ChangeResult(topology.WithJump(report.Jump), Operation: null),
        ChangeRequest.Finish => new ChangeResult(Finish(topology, view), Operation: null),
        ChangeRequest.Pause or ChangeRequest.Resume => Pause(topology, request is ChangeRequest.Pause),
    };

    /// <summary>
    /// Completes operations, and removes leaving members whose data is no longer needed. A member that has gone down meanwhile may have the only copy of some
    /// fast writes, so it gets time to come back. Each operation ends when its own nodes have their replicas, whatever else is still to be copied; only a
    /// rebalance concerns all nodes. Previous members are forgotten after a while. Returns the given topology if nothing changes.
    /// </summary>
    public static Topology Finish(Topology topology, ClusterView view)
    {
        var members = topology.Members.RemoveAll(member =>
            member.IsLeaving && view.IsReleased(member.Id)
                && (view.IsGone(member.Id, OpenOperation(topology, member)?.StartedMs ?? view.NowMs) || view.Empty.Contains(member.Id)));
        bool IsDone(ClusterOperation operation) => operation switch
        {
            { IsReturn: true } => view.HasItsShare(topology, new NodeId(operation.Node)),
            { Kind: OperationKind.Rebalance } => view.IsSettled,
            _ when members.Any(member => member.Id.Value == operation.Node && member.IsLeaving) => false,
            { Kind: OperationKind.Retire } => members.All(member => !member.Absence.IsAbsent || view.IsReleased(member.Id)),
            _ => view.HasItsShare(topology, new NodeId(operation.Brings)),
        };
        var operations =
            topology.Operations.Select(operation => operation.IsOpen && IsDone(operation) ? Ended(operation, OperationResult.Done, view) : operation);
        var isSame = members.Length == topology.Members.Length && operations.SequenceEqual(topology.Operations)
            && !topology.Former.Any(view.IsForgotten) && !topology.IsRaised;
        return isSame ? topology : Next(topology, members, topology.Wanted, operations, view);
    }

    internal static string CancellationOf(string name) => $"the join of {name} was cancelled. "
        + "To begin a new one, type 'sudo kvctl cluster invite' on a member, and 'sudo kvctl cluster join' here";

    /// <summary>The primary decides this, because two nodes may show one invitation to two members at once.</summary>
    private static Topology Spending(Topology topology, NewMember node) =>
        node.Invitation == 0 || topology.Level.Number < FeatureLevel.SpentCredentials ? topology
        : topology.Spent.Has(node.Invitation) ? throw new ChangeRefusedException(InvitationSpent, KvError.Unauthorized)
        : topology.WithSpent(node.Invitation);

    private static ChangeResult Join(Topology topology, NewMember node, ClusterView view)
    {
        if (Known(topology, node) is { } known) return new ChangeResult(topology, OpenOperation(topology, known));
        topology = Spending(topology, node);
        RequireZone(topology, node);
        var joining = MemberOf(node, topology, replaced: null) with { Team = Teams.Incomplete(topology.Members, topology.Layout) };
        var members = topology.Members.Add(joining);
        var wanted = Placed(topology, members, view.Held(topology), reunites: joining.Team != 0);
        return Begin(topology, OperationKind.Join, joining, successor: null, members, wanted, view);
    }

    /// <summary>One member without a zone would turn off the zone rules of the whole cluster.</summary>
    private static void RequireZone(Topology topology, NewMember node)
    {
        if (node.Zone.Length > 0) return;
        var zones = topology.Members.Where(member => !member.IsLeaving).Select(member => member.Zone).Distinct().ToList();
        if (zones.Contains("") || (zones.Count < 2 && topology.Layout.PreferredZones.IsEmpty)) return;
        throw new ChangeRefusedException(
            $"{node.Name} needs a zone, because the members are in {Spoken.And(zones)}. "
            + "Set node.zone on it, and restart it before it joins. For a plan, give --zone");
    }

    private static ChangeResult Leave(Topology topology, ClusterMember leaving, OperationKind kind, ClusterView view)
    {
        if (leaving.State == MemberState.Leaving)
        {
            var open = OpenOperation(topology, leaving);
            return open is null || view.IsUp(leaving.Id) || view.IsGone(leaving.Id, open.StartedMs)
                ? new ChangeResult(topology, open)
                : TellAgain(topology, open, view);
        }

        // Without the successor, the old node keeps its replicas.
        if (topology.Operations.FirstOrDefault(operation => operation.IsOpen && operation.Successor == leaving.Id.Value
            && topology.Find(new NodeId(operation.Node)) is not null) is { } replacement)
            return Cancel(topology, replacement.Id, view);
        var members = WithoutDataOn(leaving, topology);
        if (leaving.TakesReplicas) RequireTakers(members, leaving, view);
        return Begin(topology, kind, leaving, successor: null, members, Placed(topology, members, view.Held(topology)), view);
    }

    /// <summary>
    /// The node has gone down since it was told to leave. An operator who repeats the command knows that, so the cluster stops waiting for the node.
    /// </summary>
    private static ChangeResult TellAgain(Topology topology, ClusterOperation open, ClusterView view)
    {
        var again = open with { StartedMs = view.NowMs };
        return new ChangeResult(topology.Next(topology.Members, operations: topology.Operations.Replace(open, again)), again);
    }

    /// <summary>
    /// The new node takes the team and the replicas of the old one, as far as its zone allows. If it is the same host with an empty disk, the old member
    /// is removed at once, because two members cannot have one address. So is the placeholder of a lost node. If another host has the same name, the old
    /// member is renamed.
    /// </summary>
    private static ChangeResult Replace(Topology topology, ChangeRequest.Replace request, ClusterView view)
    {
        if (Known(topology, request.By) is { } known) return new ChangeResult(topology, OpenOperation(topology, known));
        topology = Spending(topology, request.By);
        var old = Named(topology, request.Node);
        if (topology.Operations.FirstOrDefault(
            operation => operation is { IsOpen: true, Kind: OperationKind.Replace } && operation.Node == old.Id.Value) is { } open)
            throw new ChangeRefusedException(
                $"{open.SuccessorName} takes the place of {old.Name} already. To let another node do that, first type 'sudo kvctl op cancel {open.Id}'");
        var newcomer = request.By with { Weight = (uint)old.Weight, Zone = ZoneOf(request.By, old, topology) };
        var successor = MemberOf(newcomer, topology, old) with { Team = old.Team };
        var isSameHost = successor.Address == old.Address;
        if (isSameHost) RequireDispensable(topology, old, view);
        var others = GoesAtOnce(old, successor.Address)
            ? topology.Members.Remove(old)
            : topology.Members.Replace(old, MakingWay(old, successor.Name, topology));
        var held = view.Held(topology);
        var wanted = topology.Wanted.With((partition, nodes) =>
        {
            // If the old node was already leaving, other nodes were chosen for its replicas. The new node takes over from those that have no data yet.
            var holders = held.NodesOf(partition).ToArray();
            var given = nodes.Contains(old.Id) || !holders.Contains(old.Id) ? old.Id : nodes.FirstOrDefault(node => !holders.Contains(node));
            return [.. nodes.Select(node => node == given ? successor.Id : node)];
        });
        var members = others.Add(successor);
        return Begin(topology, OperationKind.Replace, old, successor, members, Placed(topology, members, wanted, reunites: !old.TakesReplicas), view);
    }

    /// <summary>
    /// A host stays in the zone that the topology gives it, because its own setting may be older than a change of zones.
    /// A node without a zone takes that of the old one, so that zones go on counting.
    /// </summary>
    private static string ZoneOf(NewMember node, ClusterMember old, Topology topology)
    {
        var isSameHost = node.Address == old.Address && !old.IsVacant;
        return node.Zone.Length == 0 || isSameHost ? old.Zone : node.Zone;
    }

    private static ChangeResult Cancel(Topology topology, ulong id, ClusterView view)
    {
        var operation = topology.Operations.FirstOrDefault(operation => operation.Id == id)
            ?? throw new ChangeRefusedException($"there is no operation {id}: 'sudo kvctl op list' shows all", KvError.NotFound);
        if (operation.Result == OperationResult.Cancelled) return new ChangeResult(topology, operation);
        if (!operation.IsOpen) throw new ChangeRefusedException($"operation {id} ({operation.Title}) has ended already");
        var node = topology.Find(new NodeId(operation.Node));
        if (node is null && operation.Kind != OperationKind.Rebalance)
            throw new ChangeRefusedException(
                $"operation {id} cannot be cancelled, because the old {operation.Name} is no member any more. Wait until it has ended");
        var members = topology.Members;
        switch (operation.Kind)
        {
            case OperationKind.Join:
                members = WithoutDataOn(node!, topology);
                return Begin(topology, OperationKind.Leave, node, successor: null, members, Kept(topology, members, view), view);
            case OperationKind.Replace:
                if (topology.Find(new NodeId(operation.Successor)) is not { IsLeaving: false } successor)
                {
                    // It has been replaced itself.
                    members = members.Replace(node!, node! with { State = MemberState.Active });
                    break;
                }

                members = members.Replace(node!, node! with { State = MemberState.Active, Name = operation.Name })
                    .Replace(successor, MakingWay(successor, operation.Name, topology));
                return Begin(topology, OperationKind.Leave, successor, successor: null, members, Kept(topology, members, view), view);
            case OperationKind.Retire when !node!.IsLeaving:
                members = members.Replace(node, node with { Absence = node.Absence.Ended(view.NowMs) });
                break;
            case OperationKind.Leave or OperationKind.Retire:
                members = members.Replace(node!, node! with { State = MemberState.Active });
                break;
            case OperationKind.Rebalance:
                (topology, members) = LayoutChange.Undo(topology, operation);
                break;
        }

        var ended = Ended(operation, OperationResult.Cancelled, view);
        var held = view.Held(topology);

        // Restored zones and teams bring their rules back, so replicas return where these rules need them.
        // A node that stays after all may be the only one of its zone.
        var wanted = operation.Before is null
            ? Kept(topology, members, view, restoresZones: operation.Kind is OperationKind.Leave or OperationKind.Retire)
            : Placed(topology, members, held, reunites: true);
        return new ChangeResult(Next(topology, members, wanted, topology.Operations.Replace(operation, ended), view), ended, wanted.MovesFrom(held));
    }

    private static ChangeResult Relocate(Topology topology, ClusterMember member, string address)
    {
        if (topology.Members.FirstOrDefault(other => other.Address == address) is { } there)
            return there == member
                ? new ChangeResult(topology, Operation: null)
                : throw new ChangeRefusedException($"{there.Name} has the address {address} already");
        return new ChangeResult(topology.Next(topology.Members.Replace(member, member with { Address = address })), Operation: null);
    }

    private static ChangeResult Forget(Topology topology, NodeId node)
    {
        if (topology.Find(node) is { } member) throw new ChangeRefusedException($"{member.Name} is a member, and only removed nodes can be forgotten");
        var others = topology.Former.RemoveAll(former => former.Node == node.Value);
        return new ChangeResult(others.Length == topology.Former.Length ? topology : topology.Next(topology.Members, former: others), Operation: null);
    }

    private static ChangeResult Pause(Topology topology, bool isPaused) =>
        new(topology.IsPaused == isPaused ? topology : topology.Next(topology.Members, isPaused: isPaused), Operation: null);

    private static ImmutableArray<ClusterMember> WithoutDataOn(ClusterMember leaving, Topology topology)
    {
        var members = leaving.IsVacant ? topology.Members.Remove(leaving) : topology.Members.Replace(leaving, leaving with { State = MemberState.Leaving });
        if (members.Count(member => member.TakesReplicas) >= Topology.MinMembers) return members;
        var absent = members.FirstOrDefault(member => !member.IsLeaving && member.Absence.IsAbsent);
        throw new ChangeRefusedException(
            $"{leaving.Name} cannot leave, because every partition needs {Topology.ReplicasPerPartition} nodes. "
            + (absent is null ? "" : $"Start {absent.Name}, and wait until it has taken its share back. ")
            + $"To put another node in its place: 'sudo kvctl cluster replace {leaving.Name}'");
    }

    /// <summary>
    /// Dead members take no data. With fewer than three live members left, the operation would never end, and would block the replacement of a dead one.
    /// </summary>
    private static void RequireTakers(ImmutableArray<ClusterMember> members, ClusterMember leaving, ClusterView view)
    {
        var takers = members.Where(member => member.TakesReplicas).ToLookup(member => view.IsUp(member.Id), member => member.Name);
        if (takers[true].Count() >= Topology.MinMembers) return;
        throw new ChangeRefusedException(
            $"{leaving.Name} cannot leave now, because every partition needs {Topology.ReplicasPerPartition} nodes, "
                + $"and {Spoken.And(takers[false])} cannot be reached. "
            + $"Start {takers[false].First()} first. If it is lost, put another node in its place: 'sudo kvctl cluster replace {takers[false].First()}'");
    }

    /// <summary>Renames a leaving member whose name now belongs to another one.</summary>
    private static ClusterMember MakingWay(ClusterMember leaving, string nameOfOther, Topology topology)
    {
        var name = leaving.Name;
        while (name == nameOfOther || topology.Members.Any(member => member != leaving && member.Name == name)) name = $"{name}-{leaving.Id.Value}";
        return leaving with { State = MemberState.Leaving, Name = name };
    }

    private static ClusterMember? Known(Topology topology, NewMember node) => topology.Members.FirstOrDefault(member => member.Incarnation == node.Incarnation);

    /// <summary>
    /// The operation that removed a member, so that the command can be repeated when its reply was lost. Null if no member of this name is known to have left.
    /// </summary>
    public static ClusterOperation? DepartureOf(Topology topology, string name) => topology.Members.Any(member => member.Name == name) ? null
        : topology.Operations.LastOrDefault(operation => operation
            is { Result: OperationResult.Done, Kind: OperationKind.Leave or OperationKind.Retire or OperationKind.Replace } && operation.Name == name);

    private static ClusterOperation? OpenOperation(Topology topology, ClusterMember about) =>
        topology.Operations.LastOrDefault(operation => operation.IsOpen && operation.IsAbout(about.Id.Value));

    /// <summary>Whether a member is removed in the same change in which another one at this address replaces it.</summary>
    private static bool GoesAtOnce(ClusterMember replaced, string address) => replaced.Address == address || replaced.IsVacant;

    private static ClusterMember MemberOf(NewMember node, Topology topology, ClusterMember? replaced)
    {
        if (topology.CancelledJoins.Contains(node.Incarnation))
            throw new ChangeRefusedException(CancellationOf(node.Name), JoinCancelled);
        if (topology.Members.Length == Topology.MaxMembers && (replaced is null || !GoesAtOnce(replaced, node.Address)))
            throw new ChangeRefusedException($"the cluster has {Topology.MaxMembers} members, which is the limit");
        foreach (var member in topology.Members)
        {
            if (member == replaced || (member.Name != node.Name && member.Address != node.Address)) continue;
            var what = member.Name == node.Name ? $"a member is called {node.Name} already" : $"{member.Name} has the address {node.Address} already";
            throw new ChangeRefusedException(
                $"{what}. If the new node is to take its place, type 'sudo kvctl cluster replace {member.Name}' on a member, "
                + $"and join with the invitation that this prints");
        }

        return new ClusterMember
        {
            Id = topology.NextNodeId,
            Name = node.Name,
            Address = node.Address,
            Zone = node.Zone,
            Weight = Weight(node.Name, node.Weight),
            Incarnation = node.Incarnation,
        };
    }

    /// <summary>The data on a node may only be given up while the other voters of each of its partitions are a majority.</summary>
    private static void RequireDispensable(Topology topology, ClusterMember old, ClusterView view)
    {
        // A host that has just rejoined may still be a voter under its old id, but its data is gone.
        bool HasData(NodeId node) => node != old.Id && topology.Find(node) is not null && view.IsUp(node);
        var held = view.Held(topology);
        var needed = 0;
        var missing = new HashSet<NodeId>();
        foreach (var partition in topology.Partitions)
        {
            var sets = view.Joint.GetValueOrDefault(partition) ?? [held.NodesOf(partition).ToArray()];
            var hasOthers = sets.All(voters => !voters.Contains(old.Id) || voters.Count(HasData) * 2 > voters.Length);

            // Only a primary knows who the voters are. Without one, they may be others than the wanted nodes.
            if (hasOthers && !view.WithoutPrimary.Contains(partition)) continue;
            needed++;
            missing.UnionWith(sets.SelectMany(voters => voters).Where(node => node != old.Id && topology.Find(node) is not null && !view.IsUp(node)));
        }

        if (needed == 0) return;
        if (missing.Count == 0)
            throw new ChangeRefusedException(
                $"the data of {old.Name} may still be needed, because {needed} of {topology.PartitionCount} partitions have no primary at the moment, "
                + $"or are being copied to another node");
        var names = Spoken.And(missing.Select(topology.NameOf));
        throw new ChangeRefusedException(
            $"the data of {old.Name} is still needed: without it, {needed} of {topology.PartitionCount} partitions have no majority, "
            + $"because {names} cannot be reached. Start {names} first");
    }
}
