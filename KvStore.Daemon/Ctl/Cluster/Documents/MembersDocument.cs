using System.Text;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Cluster.Documents;

/// <summary>The members of the cluster, as one node knows them.</summary>
internal static class MembersDocument
{
    public const string Schema = "kvd.members/1";

    private static readonly Fields<TopologyMember> s_member = new Fields<TopologyMember>()
        .Add("id", Shape.Wide, member => member.Node, "node ID, never reused")
        .Add("name", Shape.Text, member => member.Name, "node name")
        .Add("address", Shape.Text, member => member.Address, "advertised host:port")
        .Include(LayoutFields.OfMember, member => member)
        .Add("weight", Shape.Integer, member => member.Weight, "its share of the key space relative to the others")
        .Add("membership", Shape.Word<MemberState>(), member => member.State,
            "whether the node is active, is leaving, or was lost and awaits a replacement (vacant)")
        .Add("reachable", Shape.Flag.OrNull(),
            member => member.Liveness == Liveness.Unknown ? null : member.Liveness == Liveness.Up,
            "whether the queried node receives its heartbeats");

    private static readonly Fields<TopologyReply> s_fields = new Fields<TopologyReply>()
        .Add("cluster_id", Shape.Id, topology => topology.ClusterId, "the cluster ID")
        .Add("topology_version", Shape.Wide, topology => topology.Version, "version of the topology")
        .Include(LayoutFields.OfCluster, topology => topology)
        .Add("nodes", s_member.List, topology => topology.Members, "the members");

    public static DocumentWriter Json(TopologyReply topology) => s_fields.Json(Schema, topology);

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

        return $"{text}{table}";
    }

    public static string JsonSchema() => s_fields.JsonSchema(
        Schema, "The members of the cluster, as the queried node sees them.");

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
