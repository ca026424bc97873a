using System.Collections.Immutable;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Ring;

/// <summary>The steps from one topology to the next that all changes of members and placement share. These are pure functions.</summary>
internal static class Transition
{
    /// <summary>Begins an operation, and cancels the older ones that it makes pointless. Operations that remove other nodes continue.</summary>
    /// <param name="complete">Adds what a cancellation needs to the new operation.</param>
    public static ChangeResult Begin(
        Topology topology, OperationKind kind, ClusterMember? about, ClusterMember? successor, ImmutableArray<ClusterMember> members, Placement wanted,
        ClusterView view, Func<ClusterOperation, ClusterOperation>? complete = null)
    {
        var moved = wanted.Moved(view.Held(topology)).ToList();
        var begun = new ClusterOperation
        {
            Id = topology.Version + 1,
            Kind = kind,
            StartedMs = view.NowMs,
            Node = about?.Id.Value ?? 0,
            Name = about?.Name ?? "",
            Successor = successor?.Id.Value ?? 0,
            SuccessorName = successor?.Name ?? "",
            Replicas = (uint)moved.Count,
            Bytes = (ulong)moved.Sum(move => view.BytesOf(move.Partition)),
        };
        begun = complete?.Invoke(begun) ?? begun;
        var operations = topology.Operations
            .Select(older => older.IsOpen && IsPointless(older) ? Ended(older, OperationResult.Cancelled, view) : older)
            .Append(begun);
        return new ChangeResult(Next(topology, members, wanted, operations, view), begun, moved.Count);

        bool IsPointless(ClusterOperation older)
        {
            var member = members.FirstOrDefault(member => member.Id.Value == older.Node);
            if (older.Kind == OperationKind.Retire && member is { TakesReplicas: true }) return true;
            if (about is null) return older.Kind == kind;
            return older.IsAbout(begun.Node) && (member is not { IsLeaving: true } || member.Id == about.Id);
        }
    }

    /// <summary>
    /// Makes the next version. Rebuilds and returns are remembered apart from the other operations, so that a node that
    /// flaps does not erase the record of whom an operator has removed.
    /// </summary>
    public static Topology Next(
        Topology topology, ImmutableArray<ClusterMember> members, Placement wanted, IEnumerable<ClusterOperation> operations, ClusterView view)
    {
        var all = operations.ToImmutableArray();
        var forgotten = all.Where(operation => !operation.IsOpen)
            .GroupBy(operation => operation.Kind == OperationKind.Retire || operation.IsReturn)
            .SelectMany(ended => ended.SkipLast(Topology.MaxEndedOperations)).ToHashSet();
        var former = topology.Former.RemoveAll(view.IsForgotten).AddRange(topology.MembersNotIn(members).Select(view.Remember).OfType<FormerMember>());
        return topology.Next(members, wanted, all.RemoveAll(forgotten.Contains), former: former);
    }

    public static ClusterOperation Ended(ClusterOperation operation, OperationResult result, ClusterView view) =>
        operation with { Result = result, EndedMs = view.NowMs, Before = null };

    /// <summary>Spreads the data over the members. What they hold already counts, so that as little as possible is copied.</summary>
    /// <param name="reunites">See <see cref="Placer.Place"/>.</param>
    public static Placement Placed(Topology topology, ImmutableArray<ClusterMember> members, Placement held, bool reunites = false)
    {
        if (members.Count(member => member.TakesReplicas) < Topology.MinMembers)
            throw new ChangeRefusedException($"fewer than {Topology.MinMembers} nodes would be left for the replicas. Start the nodes that are down first");
        return new Placer(members, topology.PartitionCount, topology.Layout, held).Place(reunites);
    }

    /// <summary>The data stays where it is, except on members that take no replicas.</summary>
    /// <param name="restoresZones">A partition also moves if it is in fewer zones than it could be.</param>
    public static Placement Kept(
        Topology topology, ImmutableArray<ClusterMember> members, ClusterView view, bool restoresZones = false)
    {
        var held = view.Held(topology);
        var takers = members.Where(member => member.TakesReplicas).ToDictionary(member => member.Id);
        restoresZones &= ZoneRules.Count(members);
        return Placed(topology, members, held).With((partition, placed) =>
        {
            var holders = held.NodesOf(partition).ToArray();
            var moves = !holders.All(takers.ContainsKey) || (restoresZones && ZonesOf(holders) < ZonesOf(placed));
            return moves ? placed : holders;
        });

        int ZonesOf(NodeId[] nodes) => nodes.DistinctBy(node => takers[node].Zone).Count();
    }

    public static ClusterMember Named(Topology topology, string name) => topology.Members.FirstOrDefault(member => member.Name == name)
        ?? throw new ChangeRefusedException($"no member is called {name}. There are {string.Join(", ", topology.Members.Select(member => member.Name))}",
            KvError.NotFound);

    public static int Weight(string name, uint weight) => weight is >= 1 and <= ClusterMember.MaxWeight
        ? (int)weight
        : throw new ChangeRefusedException($"{name} cannot have the weight {weight}: it must be 1 to {ClusterMember.MaxWeight}");

    /// <param name="feature">The subject of a sentence, in the plural.</param>
    public static void RequireLevel(Topology topology, byte level, string feature)
    {
        if (topology.Level.Number < level) throw new ChangeRefusedException(LevelRefusal(level, feature));
    }

    /// <inheritdoc cref="RequireLevel"/>
    public static string LevelRefusal(byte level, string feature) =>
        $"{feature} need feature level {level}: upgrade all nodes, and run 'sudo kvctl cluster finalize-upgrade'";
}
