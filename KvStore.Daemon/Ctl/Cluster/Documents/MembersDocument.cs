using System.Text;
using KvStore.Daemon.Reporting;
using KvStore.Daemon.Reporting.Legacy;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Cluster.Documents;

/// <summary>The members of the cluster, as one node knows them.</summary>
internal static class MembersDocument
{
    public const string Schema = "kvd.members/1";

    public static DocumentWriter Json(TopologyReply topology) => new DocumentWriter(Schema, ok: true)
        .Text("cluster_id", ClusterIdText.Write(topology.ClusterId))
        .Wide("topology_version", topology.Version)
        .Preferences(topology)
        .List("nodes", topology.Members, (item, member) => item
            .Wide("id", member.Node)
            .Text("name", member.Name)
            .Text("address", member.Address)
            .Optional("zone", member.Zone)
            .TeamAndAbsence(member)
            .Number("weight", member.Weight)
            .Text("membership", MembershipOf(member))
            .Flag("reachable", member.Liveness == Liveness.Unknown ? null : member.Liveness == Liveness.Up)
            .OldMemberState(member));

    public static string Text(TopologyReply topology)
    {
        var text = new StringBuilder();
        text.Append($"Cluster {ClusterIdText.Write(topology.ClusterId)}, {topology.Members.Count} members, topology version {topology.Version}.\n");
        if (topology.PreferredZones.Count > 0)
            text.Append(HumanText.Wrap($"Primaries prefer zone {string.Join(", then ", topology.PreferredZones)}."));
        string[] team = LayoutFields.HasTeams(topology) ? ["TEAM"] : [];
        var table = new TextTable(["ID", "NAME", "ADDRESS", "ZONE", .. team, "WEIGHT", "STATE"])
            .Right(["ID", .. team, "WEIGHT"]);
        foreach (var member in topology.Members.OrderBy(member => member.Name, NameOrder.Instance))
        {
            table.Add([
                $"{member.Node}", member.Name, member.Address, member.Zone, .. LayoutFields.TeamCell(topology, member),
                $"{member.Weight}", LayoutFields.StateCell(StateOf(member), member)]);
        }

        table.AppendTo(text);
        return text.ToString();
    }

    public static string JsonSchema() => Shape.Document(
        Schema, ok: true, "The members of the cluster, as the queried node sees them.",
        [
            new("cluster_id", Shape.Pattern(ClusterIdText.Pattern), "the cluster ID"),
            new("topology_version", Shape.Wide, "version of the topology"),
            LayoutFields.PreferredZones,
            new("nodes", Shape.List(Shape.Object([
                new Field("id", Shape.Wide, "node ID, never reused"),
                new Field("name", Shape.Text, "node name"),
                new Field("address", Shape.Text, "advertised host:port"),
                RecordFields.Zone,
                .. LayoutFields.OfMember,
                new Field("weight", Shape.Integer, "its share of the key space relative to the others"),
                new Field(
                    "membership", Shape.OneOf([.. Enum.GetNames<MemberState>().Select(name => name.ToLowerInvariant())]),
                    "whether the node is active, is leaving, or was lost and awaits a replacement (vacant)"),
                new Field("reachable", Shape.Flag.OrNull(), "whether the queried node receives its heartbeats"),
                OldFields.MemberState])), "the members"),
        ]);

    /// <summary>One word for both.</summary>
    private static string StateOf(TopologyMember member) => member switch
    {
        { Liveness: Liveness.Down } => "down",
        { State: MemberState.Vacant or MemberState.Leaving } => MembershipOf(member),
        { Liveness: Liveness.Up } => "up",
        _ => "unknown",
    };

    private static string MembershipOf(TopologyMember member) => member.State.ToString().ToLowerInvariant();
}
