using System.Collections.Immutable;
using KvStore.Core.Health;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Core.Ring;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Node.Recovery;

/// <summary>
/// <para>
/// Plans a forced recovery (`kvctl cluster recover`), which lets a cluster continue after partitions have permanently lost a majority of their replicas.
/// Writes that only the lost replicas had are lost.
/// </para>
/// <para>
/// Every member that the operator has not declared lost reports what it has (<see cref="Survivor"/>). For each partition without a majority, the most
/// up-to-date log counts as committed, and its replica becomes the only voter. Its leader then adds replicas, as after any topology change. Until then, the
/// other surviving replicas are kept as orphans (<see cref="KvStore.Core.Node.Replicas.OrphanedReplica"/>).
/// </para>
/// <para>
/// Log indexes, terms and the topology version all jump beyond anything that the lost nodes can have used, so that no revision or replica id is issued twice.
/// Each survivor stores its <see cref="ForcedRecoveryOrder"/>, and carries it out while its node is stopped (<see cref="OfflineReplicas"/>).
/// </para>
/// </summary>
/// <param name="Topology">The next topology.</param>
/// <param name="Partitions">
/// The partitions without a majority, in order. The others are not affected. It is empty if an earlier forced recovery has covered them all.
/// </param>
/// <param name="Alone">The partitions from an earlier forced recovery that have no second voter yet.</param>
internal sealed record ForcedRecoveryPlan(Topology Topology, ImmutableArray<RecoveredReplica> Partitions, ImmutableArray<PartitionId> Alone)
{
    /// <summary>More topology versions than the lost nodes can have issued, so that no version is issued twice.</summary>
    internal const ulong SkippedVersions = TopologyReply.VersionsPerRescue;

    /// <summary>More entries than a lost replica can have had beyond the surviving ones.</summary>
    private const ulong SkippedEntries = 1UL << 32;

    /// <summary>Makes the plan. This is a pure function, except for the incarnations that it draws.</summary>
    /// <param name="survivors">Every member that is not lost.</param>
    /// <param name="lost">The names of the members that are permanently lost.</param>
    /// <param name="draw">Draws an incarnation.</param>
    /// <param name="nowMs">The time in ms since the Unix epoch.</param>
    /// <exception cref="ChangeRefusedException">
    /// A member has neither answered nor been declared lost, a lost one sends heartbeats, or nothing needs recovery.
    /// </exception>
    public static ForcedRecoveryPlan Make(IReadOnlyList<Survivor> survivors, IReadOnlyCollection<string> lost, Func<ulong> draw, ulong nowMs)
    {
        var newest = survivors.MaxBy(survivor => survivor.Topology.Version)!.Topology;

        // The operator may repeat an interrupted command. The lost members may then be gone from the topology already.
        var named = lost;
        lost = [.. named.Where(name => newest.Members.Any(member => member.Name == name))];
        if (lost.Count < named.Count && newest.Version <= SkippedVersions)
        {
            var names = string.Join(", ", newest.Members.Select(member => member.Name));
            throw new ChangeRefusedException($"no member is called {named.Except(lost).First()}. There are {names}", KvError.NotFound);
        }

        RequireAllAccountedFor(newest, survivors, lost);
        RequireLostAreDown(survivors, lost);
        var groups = newest.Partitions.ToLookup(partition => VotersLeftOf(partition, survivors));
        var forceRecovered = groups[0].Select(partition => LongestOf(partition, newest, survivors)).ToList();
        ImmutableArray<PartitionId> alone = [.. groups[1]];
        if (forceRecovered.Count == 0)
        {
            var vacant = newest.Members.Where(member => member.IsVacant).Select(member => member.Name).ToHashSet();
            if (lost.All(vacant.Contains) && (named.Count > 0 || alone.Length > 0)) return new ForcedRecoveryPlan(newest, [], alone);
            var remedy = lost.Count > 0 ? $"Replace the lost node: sudo kvctl cluster replace {lost.First()}" : "The cluster heals by itself";
            throw new ChangeRefusedException($"every partition has a majority of its replicas, so no forced recovery is needed. {remedy}");
        }

        var keepers = forceRecovered.Select(partition => newest.NameOf(partition.Node)).ToHashSet();
        var successors = Successors(newest, NeededQuarantined(survivors, keepers, [.. groups[0], .. alone]), lost, draw);
        var members = newest.Members.Where(member => successors.ContainsKey(member.Id) || !lost.Contains(member.Name))
            .Select(member => member.State == MemberState.Leaving ? member with { State = MemberState.Active } : member)
            .Select(member => successors.GetValueOrDefault(member.Id, member))
            .Select(member => member with { Absence = member.Absence.Ended(nowMs) }).ToImmutableArray();
        NodeId Now(NodeId node) => successors.TryGetValue(node, out var next) ? next.Id : members.Any(member => member.Id == node) ? node : default;
        ImmutableArray<RecoveredReplica> partitions = [.. forceRecovered.Select(partition => partition with { Node = Now(partition.Node) })];
        var kept = partitions.ToDictionary(partition => partition.Partition, partition => partition.Node);
        var held = newest.Wanted.With((partition, nodes) =>
        {
            NodeId[] now = [.. nodes.Select(Now)];
            return kept.TryGetValue(partition, out var keeper) ? [keeper, .. now.Where(node => node != keeper).Take(now.Length - 1)] : now;
        });
        var operations = newest.Operations
            .Select(operation => operation.IsOpen ? operation with { Result = OperationResult.Cancelled, EndedMs = nowMs, Before = null } : operation);

        // Quarantined nodes will hand over their fast writes in a moment, and a lost node may still turn up.
        var former = newest.Former.AddRange(newest.MembersNotIn(members).Select(member => new FormerMember(member.Id.Value, member.Name, nowMs)));
        return new ForcedRecoveryPlan(
            newest.Next(members, Transition.Placed(newest, members, held), [.. operations], skippedVersions: SkippedVersions, former: former),
            partitions, alone);
    }

    /// <summary>Returns the order for one survivor.</summary>
    /// <param name="survivor">The survivor before the recovery. If it is not quarantined, its replicas of groups with a majority are not affected.</param>
    public ForcedRecoveryOrder OrderFor(Survivor survivor, ReadOnlyMemory<byte> secret) => new(
        new ClusterFile(Topology, secret), Topology.Members.First(member => member.Name == survivor.Name).Id,
        survivor.IsQuarantined
            ? [.. Partitions, .. Alone.Select(partition => new RecoveredReplica(partition, Node: default, LogIndex.Zero, TimeMs: 0))]
            : Partitions);

    /// <summary>Every member must be accounted for, because one that is only down for a while may have what the others lack.</summary>
    private static void RequireAllAccountedFor(Topology topology, IReadOnlyList<Survivor> survivors, IReadOnlyCollection<string> lost)
    {
        var silent = topology.Members
            .Where(member => !member.IsVacant && !lost.Contains(member.Name) && !survivors.Any(survivor => survivor.Name == member.Name))
            .Select(member => member.Name).ToList();
        if (silent.Count == 0) return;
        var all = lost.Concat(silent).Select(name => $" --lost {name}");
        throw new ChangeRefusedException(
            $"{Spoken.And(silent)} cannot be reached, and may have what the others lack. Check the network, and start {(silent.Count == 1 ? "it" : "them")}. "
            + $"Only if the data there is permanently lost: sudo kvctl cluster recover{string.Concat(all)} --plan");
    }

    /// <summary>The node on which the command was typed may be the one that is cut off. Then the others have newer data than it has.</summary>
    private static void RequireLostAreDown(IReadOnlyList<Survivor> survivors, IReadOnlyCollection<string> lost)
    {
        foreach (var survivor in survivors)
        {
            var alive = survivor.Topology.Members.FirstOrDefault(member => survivor.LivePeers.Contains(member.Id.Value) && lost.Contains(member.Name));
            if (alive is null) continue;
            throw new ChangeRefusedException(
                $"{survivor.Name} receives heartbeats from {alive.Name}, so {alive.Name} is not lost. Check the network. "
                + $"To give up {alive.Name} permanently, stop kvd there first");
        }
    }

    /// <summary>
    /// How many voters of a partition run, or 0 if they are too few to elect a leader. There may be no leader at this moment, but all voters would vote for
    /// the one with the longest log. The replicas of a quarantined node do not vote.
    /// </summary>
    private static int VotersLeftOf(PartitionId partition, IReadOnlyList<Survivor> survivors)
    {
        var voters = survivors.Where(survivor => !survivor.IsQuarantined).SelectMany(survivor => survivor.Replicas)
            .Where(replica => replica.Partition == partition && !replica.Voter.IsNone).OrderByDescending(replica => (replica.Term, replica.Last)).ToList();
        return voters.Count > 0 && Quorum.IsMajority(voters[0].Group!, [.. voters.Select(replica => replica.Voter)]) ? voters.Count : 0;
    }

    /// <summary>If nothing is left, the partition begins empty on the node that was asked first.</summary>
    private static RecoveredReplica LongestOf(PartitionId partition, Topology topology, IReadOnlyList<Survivor> survivors)
    {
        var candidates = (from survivor in survivors
                          from replica in survivor.Replicas
                          where replica.Partition == partition && topology.Members.Any(member => member.Name == survivor.Name)
                          orderby replica.Term descending, replica.Last descending, survivor.IsQuarantined
                          select (survivor.Name, replica.Last, replica.TimeMs)).ToList();
        var longest = candidates.Count > 0 ? candidates[0] : (survivors[0].Name, Last: LogIndex.Zero, TimeMs: 0);
        return new RecoveredReplica(
            partition, topology.Members.First(member => member.Name == longest.Name).Id,
            FirstAfter(candidates.Select(candidate => candidate.Last), topology), longest.TimeMs);
    }

    /// <summary>
    /// Returns an index beyond all that the partition has used, so that no revision and no replica id is issued twice. It is also beyond the orphaned
    /// replicas, which could otherwise not be caught up again. Each forced recovery raises the topology's version, so the version bounds the index even if
    /// all replicas are lost.
    /// </summary>
    private static LogIndex FirstAfter(IEnumerable<LogIndex> candidates, Topology topology) =>
        new(Math.Max(
            candidates.Select(last => last.Value).DefaultIfEmpty().Max() + SkippedEntries,
            ((topology.Version / SkippedVersions) + 1) * LogIndex.PerRecovery));

    /// <summary>
    /// Returns the quarantined nodes that have data of a partition with at most one voter. The other quarantined nodes rejoin with an empty store by
    /// themselves.
    /// </summary>
    private static HashSet<string> NeededQuarantined(IReadOnlyList<Survivor> survivors, HashSet<string> keepers, HashSet<PartitionId> partitions) =>
    [
        .. survivors
            .Where(survivor => survivor.IsQuarantined
            && (keepers.Contains(survivor.Name) || survivor.Replicas.Any(replica => partitions.Contains(replica.Partition))))
            .Select(survivor => survivor.Name),
    ];

    /// <summary>
    /// A quarantined node continues as a new member, because its previous replicas must not vote. A lost member's name and address stay in the topology as a
    /// vacancy while there are fewer than three members, until a new node replaces it.
    /// </summary>
    private static Dictionary<NodeId, ClusterMember> Successors(Topology topology, HashSet<string> needed, IReadOnlyCollection<string> lost, Func<ulong> draw)
    {
        var next = topology.NextNodeId.Value;
        var vacancies = Topology.MinMembers - topology.Members.Count(member => !lost.Contains(member.Name));
        var successors = new Dictionary<NodeId, ClusterMember>();
        foreach (var member in topology.Members)
        {
            var isLost = lost.Contains(member.Name);
            if (isLost ? vacancies-- <= 0 : !needed.Contains(member.Name)) continue;
            successors.Add(member.Id, member with { Id = new NodeId(next++), Incarnation = draw(), State = isLost ? MemberState.Vacant : MemberState.Active });
        }

        return successors;
    }
}

/// <summary>The replica from which a partition continues after a forced recovery.</summary>
/// <param name="Node">The only voter.</param>
/// <param name="From">The log continues after this index.</param>
/// <param name="TimeMs">
/// When the newest surviving entry was written, in ms since the Unix epoch. It is 0 if nothing is left, and the partition begins empty.
/// </param>
internal readonly record struct RecoveredReplica(PartitionId Partition, NodeId Node, LogIndex From, ulong TimeMs);
