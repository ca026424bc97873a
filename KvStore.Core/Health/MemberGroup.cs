namespace KvStore.Core.Health;

/// <summary>One member, or several about which a status says the same, such as a zone that is down.</summary>
/// <param name="Members">The first one speaks for all.</param>
/// <param name="Zone">Not null if they are all nodes of this zone.</param>
internal sealed record MemberGroup(IReadOnlyList<MemberHealth> Members, string? Zone = null)
{
    public MemberHealth First => Members[0];

    public string Names => Spoken.And(Members.Select(member => member.Member.Name));

    /// <summary>The worst finding with its subject: "zone a is down", or "n4 and n5 are down".</summary>
    public string Clause => (Zone, Members.Count, First.Findings[0].What) switch
    {
        (not null, _, var what) => $"zone {Zone} {what}",
        (_, 1, var what) => $"{Names} {what}",
        (_, _, ['i', 's', ' ', .. var rest]) => $"{Names} are {rest.Replace(" its ", " their ")}",
        (_, _, var what) => $"each of {Names} {what}",
    };

    /// <summary>Groups the members that have findings, in the order of their first ones.</summary>
    /// <param name="keyOf">Members with equal keys form a group, too. Null = the member stays alone.</param>
    public static IEnumerable<MemberGroup> Of(
        ClusterHealth cluster, IEnumerable<MemberHealth> members, Func<MemberHealth, object?> keyOf)
    {
        var down = cluster.Members.GroupBy(member => member.Member.Zone)
            .Where(zone => zone.Key.Length > 0 && zone.Count() > 1 && zone.Count() < cluster.Members.Count)
            .Where(zone => zone.All(member => member is { State: HealthState.Down, IsVacant: false }))
            .Select(zone => zone.Key).ToHashSet();

        // A group shows the advice of its first member, so members that still take replicas come first.
        return members.Where(member => member.Findings.Count > 0)
            .GroupBy(member => ZoneOf(member) ?? keyOf(member) ?? member)
            .Select(group => group.OrderBy(member => !member.Member.TakesReplicas).ToList())
            .Select(group => new MemberGroup(group, ZoneOf(group[0])));

        string? ZoneOf(MemberHealth member) => down.Contains(member.Member.Zone) ? member.Member.Zone : null;
    }
}
