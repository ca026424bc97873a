using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Reporting;

/// <summary>Teams, absence and preferred zones, as all documents about members have them.</summary>
internal static class LayoutFields
{
    public static readonly Fields<TopologyReply> OfCluster = new Fields<TopologyReply>()
        .Add("preferred_zones", Shape.Texts, topology => topology.PreferredZones,
            "the zones that should have the primaries, best first");

    public static readonly Fields<string> Zone = new Fields<string>()
        .Add("zone", Shape.OptionalText, zone => zone, "its failure zone");

    public static readonly Fields<TopologyMember> OfMember = new Fields<TopologyMember>()
        .Include(Zone, member => member.Zone)
        .Add("team", Shape.Integer.OrNull(), member => member.Team == 0 ? null : member.Team,
            "its team: a group of members that share their partitions")
        .Add("absent", Shape.Flag, member => member.IsAbsent,
            "whether a rebuild has given its replicas to other nodes, until it is healthy again");

    public static bool HasTeams(TopologyReply topology) => topology.Members.Any(member => member.Team != 0);

    /// <summary>The cell of a table's column TEAM. Empty if the table has no such column.</summary>
    public static string[] TeamCell(TopologyReply topology, TopologyMember member) =>
        !HasTeams(topology) ? [] : [member.Team == 0 ? "-" : $"{member.Team}"];

    /// <summary>The cell of a table's column STATE.</summary>
    public static string StateCell(string state, TopologyMember member) => member.IsAbsent ? $"{state}, absent" : state;
}
