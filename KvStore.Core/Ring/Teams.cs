using System.Collections.Immutable;

namespace KvStore.Core.Ring;

/// <summary>
/// Members in teams, and a placement that keeps each partition within one team. A node then replicates with few peers,
/// so more writes share a frame, and fewer pairs of failures stop a partition.
/// </summary>
/// <param name="Members">If they form only one team, none of them has a team number.</param>
internal sealed record Teams(ImmutableArray<ClusterMember> Members, Layout Layout, Placement Placement)
{
    /// <summary>Forms as many teams as the zone rules and the bounds allow. A second call changes nothing.</summary>
    /// <param name="previous">Where the replicas are. As few as possible move.</param>
    /// <exception cref="PlacementException">Fewer than three members take replicas.</exception>
    public static Teams Form(IReadOnlyCollection<ClusterMember> members, int partitionCount, Layout layout, Placement? previous)
    {
        var placer = new Placer(members, partitionCount, layout with { PartitionTeams = [] }, previous);
        foreach (var teamOf in Candidates(placer))
        {
            var teams = PartitionTeams(placer, teamOf);
            int[][] candidates = [.. placer.RingOrder.Select((ring, partition) => Array.FindAll(ring, node => teamOf[node] == teams[partition]))];
            if (placer.TryPlaceAmong(candidates) is not { } placement) continue;
            var numbers = placer.Takers.Index().ToDictionary(taker => taker.Item.Id, taker => (byte)(teamOf[taker.Index] + 1));
            return new Teams(
                [.. members.Select(member => member with { Team = numbers.GetValueOrDefault(member.Id) })],
                layout with { PartitionTeams = [.. teams.Select(team => (byte)(team + 1))] },
                placement);
        }

        return new Teams([.. members.Select(member => member with { Team = 0 })], layout with { PartitionTeams = [] }, placer.Place());
    }

    /// <summary>Returns the team that a new member completes, or 0 if all teams have three members.</summary>
    public static byte Incomplete(IEnumerable<ClusterMember> members, Layout layout) => layout.PartitionTeams.Distinct().Order()
        .FirstOrDefault(team => members.Count(member => member.Team == team && !member.IsLeaving) < Topology.ReplicasPerPartition);

    /// <summary>
    /// Returns the team of each node, numbered from 0, for ever fewer teams. The members are dealt in the order of their
    /// zones, so each team gets a part of every large zone. The present teams come first, because they cost no copy.
    /// </summary>
    private static IEnumerable<int[]> Candidates(Placer placer)
    {
        var takers = placer.Takers;
        var present = Array.ConvertAll(takers, member => member.Team - 1);
        var dealt = takers.OrderBy(member => placer.Rules.HasZones ? member.Zone : "", StringComparer.Ordinal).ToList();
        for (var count = takers.Length / Topology.ReplicasPerPartition; count > 1; count--)
        {
            if (present.Distinct().Order().SequenceEqual(Enumerable.Range(0, count))) yield return present;
            yield return Array.ConvertAll(takers, member => dealt.IndexOf(member) % count);
        }
    }

    /// <summary>
    /// Gives each team as many partitions as its members' shares add up to. The team that holds most replicas of a
    /// partition comes first, and then the ring decides.
    /// </summary>
    private static int[] PartitionTeams(Placer placer, int[] teamOf)
    {
        int UpTo(int team) =>
            (int)Math.Round(placer.Shares.Where((_, node) => teamOf[node] < team).Sum(share => share.Value) / Topology.ReplicasPerPartition);
        int Held(int partition, int team) => placer.Previous[partition].Count(node => node >= 0 && teamOf[node] == team);
        FairShare[] sizes = [.. Enumerable.Range(0, teamOf.Max() + 1).Select(team => new FairShare(UpTo(team + 1) - UpTo(team), 1))];
        int[][] candidates =
        [
            .. placer.RingOrder.Select((ring, partition) =>
                ring.Select(node => teamOf[node]).Distinct().OrderByDescending(team => Held(partition, team)).ToArray()),
        ];
        return new SingleAssignment(sizes, tolerancePercent: 0, candidates)
            .Choose(kept: partition => Held(partition, candidates[partition][0]) > 1 ? candidates[partition][0] : -1);
    }
}
