using System.Collections.Immutable;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Core.Ring;
using KvStore.Protocol.Health;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Node.Recovery;

/// <summary>
/// How a cluster goes on when partitions have lost most of their replicas for good. The longest log that is left of each counts as committed, and its
/// node goes on as the only voter. Its primary then gives the partition the other replicas, as after any change. Other copies that are left stay as
/// spares (<see cref="KvStore.Core.Node.Replicas.OrphanedReplica"/>) until then.
/// </summary>
/// <param name="Topology">The next topology.</param>
/// <param name="Partitions">Those that have no majority, in order. The others go on as they are. Empty: an earlier rescue has done it all.</param>
/// <param name="Alone">Those that an earlier rescue has let go on, and that have no second voter yet.</param>
public sealed record ForcedRecoveryPlan(Topology Topology, ImmutableArray<RecoveredReplica> Partitions, ImmutableArray<PartitionId> Alone)
{
    /// <summary>More than the lost history can have had of them, so that no version is given twice.</summary>
    internal const ulong SkippedVersions = TopologyReply.VersionsPerRescue;

    /// <summary>More entries than a lost replica can have had after the copies that are left.</summary>
    private const ulong SkippedEntries = 1UL << 32;

    /// <summary>More entries than a partition gets between two rescues.</summary>
    private const ulong EntriesPerForcedRecovery = 1UL << 40;

    /// <summary>Pure, except for the numbers that it draws.</summary>
    /// <param name="survivors">Every member that is not lost.</param>
    /// <param name="lost">The names of members that are off for good.</param>
    /// <param name="draw">Draws an incarnation.</param>
    /// <param name="nowMs">Since 1970.</param>
    /// <exception cref="ChangeRefusedException">A member has neither answered nor is it lost, a lost one is heard, or nothing has to be rescued.</exception>
    public static ForcedRecoveryPlan Make(IReadOnlyList<Survivor> survivors, IReadOnlyCollection<string> lost, Func<ulong> draw, ulong nowMs)
    {
        var newest = survivors.MaxBy(survivor => survivor.Topology.Version)!.Topology;

        // The command may be repeated after it was interrupted: then they are gone already.
        var named = lost;
        lost = [.. named.Where(name => newest.Members.Any(member => member.Name == name))];
        if (lost.Count < named.Count && newest.Version <= SkippedVersions)
            throw new ChangeRefusedException($"no member is called {named.Except(lost).First()}. There are {string.Join(", ", newest.Members.Select(member => member.Name))}", KvError.NotFound);
        RequireWord(newest, survivors, lost);
        RequireSilence(survivors, lost);
        var groups = newest.Partitions.ToLookup(partition => VotersLeftOf(partition, survivors));
        var forceRecovered = groups[0].Select(partition => LongestOf(partition, newest, survivors)).ToList();
        ImmutableArray<PartitionId> alone = [.. groups[1]];
        if (forceRecovered.Count == 0)
        {
            var vacant = newest.Members.Where(member => member.IsVacant).Select(member => member.Name).ToHashSet();
            if (lost.All(vacant.Contains) && (named.Count > 0 || alone.Length > 0)) return new ForcedRecoveryPlan(newest, [], alone);
            throw new ChangeRefusedException($"every partition has a majority of its replicas, so nothing has to be given up. {(lost.Count > 0 ? $"Put another node in the place of {lost.First()}: sudo kvctl cluster replace {lost.First()}" : "The cluster heals by itself")}");
        }

        var keepers = forceRecovered.Select(partition => newest.NameOf(partition.Node)).ToHashSet();
        var successors = Successors(newest, GoingOn(survivors, keepers, [.. groups[0], .. alone]), lost, draw);
        var members = newest.Members.Where(member => successors.ContainsKey(member.Id) || !lost.Contains(member.Name))
            .Select(member => successors.GetValueOrDefault(member.Id, member.State == MemberState.Leaving ? member with { State = MemberState.Active } : member)).ToImmutableArray();
        NodeId Now(NodeId node) => successors.TryGetValue(node, out var next) ? next.Id : members.Any(member => member.Id == node) ? node : default;
        ImmutableArray<RecoveredReplica> partitions = [.. forceRecovered.Select(partition => partition with { Node = Now(partition.Node) })];
        var kept = partitions.ToDictionary(partition => partition.Partition, partition => partition.Node);
        var held = newest.Wanted.With((partition, nodes) =>
        {
            NodeId[] now = [.. nodes.Select(Now)];
            return kept.TryGetValue(partition, out var keeper) ? [keeper, .. now.Where(node => node != keeper).Take(now.Length - 1)] : now;
        });
        var operations = newest.Operations.Select(operation => operation.IsOpen ? operation with { Result = OperationResult.Cancelled, EndedMs = nowMs } : operation);

        // Those that stood still hand over their fast writes in a moment. And a lost node may be found again.
        var former = newest.Former.AddRange(newest.MembersNotIn(members).Select(member => new FormerMember(member.Id.Value, member.Name, nowMs)));
        return new ForcedRecoveryPlan(
            newest.Next(members, Placement.Place(members, newest.PartitionCount, held), [.. operations], skippedVersions: SkippedVersions, former: former), partitions, alone);
    }

    /// <summary>What a node does.</summary>
    /// <param name="survivor">As it was before. If it runs, its replicas of groups that go on are not concerned.</param>
    /// <param name="secret">The cluster's.</param>
    public ForcedRecoveryOrder OrderFor(Survivor survivor, ReadOnlyMemory<byte> secret) => new(
        new ClusterFile(Topology, secret), Topology.Members.First(member => member.Name == survivor.Name).Id,
        survivor.IsQuarantined ? [.. Partitions, .. Alone.Select(partition => new RecoveredReplica(partition, Node: default, LogIndex.Zero, TimeMs: 0))] : Partitions);

    /// <summary>Nobody may be forgotten: a member that is only off for a while may have what the others lack.</summary>
    private static void RequireWord(Topology topology, IReadOnlyList<Survivor> survivors, IReadOnlyCollection<string> lost)
    {
        var silent = topology.Members.Where(member => !member.IsVacant && !lost.Contains(member.Name) && !survivors.Any(survivor => survivor.Name == member.Name)).Select(member => member.Name).ToList();
        if (silent.Count == 0) return;
        var all = lost.Concat(silent).Select(name => $" --lost {name}");
        throw new ChangeRefusedException($"{Spoken.And(silent)} cannot be reached, and may have what the others lack. Check the network, and start {(silent.Count == 1 ? "it" : "them")}. Only if the data there is lost for good: sudo kvctl cluster recover{string.Concat(all)} --plan");
    }

    /// <summary>The node on which the command was typed may be the one that is cut off. Then the others have newer data than it has.</summary>
    private static void RequireSilence(IReadOnlyList<Survivor> survivors, IReadOnlyCollection<string> lost)
    {
        foreach (var survivor in survivors)
            if (survivor.Topology.Members.FirstOrDefault(member => survivor.Hears.Contains(member.Id.Value) && lost.Contains(member.Name)) is { } heard)
                throw new ChangeRefusedException($"{survivor.Name} hears {heard.Name}, so {heard.Name} is not lost. Check the network. If {heard.Name} is to go for good, stop kvd there first");
    }

    /// <summary>
    /// How many voters of a partition run, or 0 if they are too few to elect a primary. There may be none at this moment, but all of them vote for the one
    /// with the longest log. The replicas of a node that stands still do not vote.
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
        var copies = (from survivor in survivors
                      from replica in survivor.Replicas
                      where replica.Partition == partition && topology.Members.Any(member => member.Name == survivor.Name)
                      orderby replica.Term descending, replica.Last descending, survivor.IsQuarantined
                      select (survivor.Name, replica.Last, replica.TimeMs)).ToList();
        var longest = copies.Count > 0 ? copies[0] : (survivors[0].Name, Last: LogIndex.Zero, TimeMs: 0);
        return new RecoveredReplica(partition, topology.Members.First(member => member.Name == longest.Name).Id, FirstAfter(copies.Select(copy => copy.Last), topology), longest.TimeMs);
    }

    /// <summary>
    /// After everything that there was of a partition, so that no revision and no replica id is given twice. It is also after all other copies, which could
    /// not become replicas again otherwise. Each rescue raises the topology's version, so the version bounds what was lost with all copies.
    /// </summary>
    private static LogIndex FirstAfter(IEnumerable<LogIndex> copies, Topology topology) =>
        new(Math.Max(copies.Select(last => last.Value).DefaultIfEmpty().Max() + SkippedEntries, ((topology.Version / SkippedVersions) + 1) * EntriesPerForcedRecovery));

    /// <summary>The nodes that stood still, and have something of partitions of which there is only one other copy. The rest begin anew by themselves.</summary>
    private static HashSet<string> GoingOn(IReadOnlyList<Survivor> survivors, HashSet<string> keepers, HashSet<PartitionId> partitions) =>
    [
        .. survivors.Where(survivor => survivor.IsQuarantined && (keepers.Contains(survivor.Name) || survivor.Replicas.Any(replica => partitions.Contains(replica.Partition))))
            .Select(survivor => survivor.Name),
    ];

    /// <summary>
    /// A node that stood still goes on as another member, because its former replicas must not vote. The name and address of a lost one stay as long as
    /// there are fewer than three members: a new node takes its places.
    /// </summary>
    private static Dictionary<NodeId, ClusterMember> Successors(Topology topology, HashSet<string> goOn, IReadOnlyCollection<string> lost, Func<ulong> draw)
    {
        var next = topology.NextNodeId.Value;
        var places = Topology.MinMembers - topology.Members.Count(member => !lost.Contains(member.Name));
        var successors = new Dictionary<NodeId, ClusterMember>();
        foreach (var member in topology.Members)
        {
            var isLost = lost.Contains(member.Name);
            if (isLost ? places-- <= 0 : !goOn.Contains(member.Name)) continue;
            successors.Add(member.Id, member with { Id = new NodeId(next++), Incarnation = draw(), State = isLost ? MemberState.Vacant : MemberState.Active });
        }

        return successors;
    }
}

/// <summary>How a partition goes on.</summary>
/// <param name="Node">Its only voter.</param>
/// <param name="From">Its log continues after this index.</param>
/// <param name="TimeMs">When the newest entry that is left was written, in ms since 1970. 0 = nothing is left, so the partition begins empty.</param>
public readonly record struct RecoveredReplica(PartitionId Partition, NodeId Node, LogIndex From, ulong TimeMs);
