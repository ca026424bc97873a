using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Reporting;

/// <summary>Teams, absence and preferred zones, as all documents about members have them.</summary>
internal static class LayoutFields
{
    public static Field PreferredZones { get; } =
        new("preferred_zones", Shape.List(Shape.Text), "the zones that should lead, the best one first");

    public static Field[] OfMember =>
    [
        new("team", Shape.Integer.OrNull(), "the members of a team replicate with each other; null if it has none"),
        new("absent", Shape.Flag, "whether a repair has given its replicas to other nodes, until it is healthy again"),
    ];

    public static DocumentWriter Preferences(this DocumentWriter document, TopologyReply topology) =>
        document.Texts(PreferredZones.Name, topology.PreferredZones);

    public static DocumentWriter TeamAndAbsence(this DocumentWriter document, TopologyMember member) =>
        document.Number("team", member.Team == 0 ? null : member.Team).Flag("absent", member.IsAbsent);

    public static bool HasTeams(TopologyReply topology) => topology.Members.Any(member => member.Team != 0);

    /// <summary>The cell of a table's column TEAM. Empty if the table has no such column.</summary>
    public static string[] TeamCell(TopologyReply topology, TopologyMember member) =>
        !HasTeams(topology) ? [] : [member.Team == 0 ? "-" : $"{member.Team}"];

    /// <summary>The cell of a table's column STATE.</summary>
    public static string StateCell(string state, TopologyMember member) => member.IsAbsent ? $"{state}, absent" : state;
}
