using System.Globalization;
using System.Text;
using KvStore.Core.Health;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Reporting;

/// <summary>The table of nodes in `cluster status`. Zones are headings, because a column would be too wide.</summary>
internal static class StatusTable
{
    private const string NotKnown = "-";

    private static readonly string[] s_figures = ["PRIMARIES", "DATA", "LAG", "FSYNC", "SKEW"];

    public static void AppendTo(StringBuilder text, ClusterHealth cluster)
    {
        var topology = cluster.Topology;
        string[] team = LayoutFields.HasTeams(topology) ? ["TEAM"] : [];
        var table = new TextTable(["NODE", .. team, "STATE", .. s_figures]).Right([.. team, .. s_figures]);
        var hasZones = topology.Members.Any(member => member.Zone.Length > 0);
        var zones = cluster.Members.GroupBy(member => member.Member.Zone)
            .OrderBy(zone => zone.Key.Length == 0).ThenBy(zone => zone.Key, NameOrder.Instance);
        foreach (var zone in zones)
        {
            if (hasZones) table.AddHeading(Heading(zone.Key, [.. topology.PreferredZones]));
            foreach (var member in zone.OrderBy(member => member.Member.Name, NameOrder.Instance))
            {
                var name = hasZones ? $"  {member.Member.Name}" : member.Member.Name;
                var state = LayoutFields.StateCell(member.State.Name(), member.Member);
                table.Add([name, .. LayoutFields.TeamCell(topology, member.Member), state, .. Figures(member)]);
            }
        }

        text.Append(table);
    }

    /// <summary>Formats the lag. That of an unreachable node is unknown, unless a leader reports one.</summary>
    public static string Lag(MemberHealth member) => member is { Status: null, LagMs: 0 }
        ? NotKnown
        : SpokenDuration.Of(TimeSpan.FromMilliseconds(member.LagMs));

    private static string Heading(string zone, List<string> preferred) => preferred.IndexOf(zone) switch
    {
        _ when zone.Length == 0 => "no zone",
        < 0 => $"zone {zone}",
        0 => $"zone {zone} (preferred)",
        var rank => $"zone {zone} (preference {rank + 1})",
    };

    private static string[] Figures(MemberHealth member) => member.Status is not { } status
        ? [NotKnown, NotKnown, Lag(member), NotKnown, NotKnown]
        :
        [
            status.PrimaryCount.ToString(CultureInfo.InvariantCulture), HumanText.Bytes(status.DataBytes), Lag(member),
            SpokenDuration.Of(TimeSpan.FromMicroseconds(status.FsyncP95Us)),
            SpokenDuration.Of(TimeSpan.FromMilliseconds(status.SkewMs)),
        ];
}
