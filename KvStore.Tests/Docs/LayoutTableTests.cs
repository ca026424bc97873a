using System.Text.RegularExpressions;
using KvStore.Core.Health;
using KvStore.Core.Node.Requests.Admin;
using KvStore.Protocol.Messages;
using KvStore.Tests.Daemon.Ctl;
using KvStore.Tests.Ring;
using KvStore.Tests.Tidy;
using NUnit.Framework;

namespace KvStore.Tests.Docs;

/// <summary>The guide's table of layouts comes from real placements.</summary>
internal sealed partial class LayoutTableTests
{
    private static readonly int[][] Layouts = [[3], [2, 1], [1, 1, 1], [5], [3, 2], [2, 2, 1], [6], [4, 2], [2, 2, 2], [9], [6, 3], [3, 3, 3]];

    [Test]
    public void The_guide_says_what_each_layout_survives()
    {
        var path = Path.Combine(SourceFiles.Root, "docs/how-to/grow.md");
        string[] lines =
        [
            "| hosts by site | pairs of nodes that may fail at once | site that may fail | failures in turn | data on the fullest node |",
            "|---|---|---|---|---|",
            .. Layouts.Select(Row),
        ];
        GoldenFile.CheckAt(path, Block().Replace(File.ReadAllText(path), $"\n{string.Join('\n', lines)}\n\n"));
    }

    private static string Row(int[] sites)
    {
        var cluster = SettledCluster.Of(string.Concat(sites.Select((hosts, site) => new string((char)('a' + site), hosts))), partitions: 1024);
        if (sites.Length == 2) cluster.Apply(new ChangeRequest.Rearrange { PreferredZones = ["a"], Regroups = true });
        var survival = Survival.Planned(DescribeTopology.Of(cluster.Topology, _ => default, _ => Liveness.Up));
        var site = survival.Zones.Survived == 0 ? "none" : survival.FatalZones.Count == 0 ? "any" : "the smaller";
        var fullest = cluster.Topology.Members.Max(member => cluster.ReplicasOn(member.Name)) * 100.0 / cluster.Topology.PartitionCount;
        return $"| {string.Join(" + ", sites)} | {survival.Pairs.Survived} of {survival.Pairs.All} | {site} | {FailuresInTurn(cluster)} | {fullest:F0} % |";
    }

    /// <summary>Each node fails when the last one has been rebuilt. The last failure is survived, but not rebuilt.</summary>
    private static int FailuresInTurn(SettledCluster cluster) => 1 + cluster.Topology.Members.TakeWhile(member =>
    {
        cluster.Stop(member.Name);
        cluster.Pass(SettledCluster.TimeoutMs);
        return cluster.ReplicasOn(member.Name) == 0;
    }).Count();

    [GeneratedRegex(@"(?<=<!-- generated: layouts -->\n).*?(?=<!-- end -->)", RegexOptions.Singleline)]
    private static partial Regex Block();
}
