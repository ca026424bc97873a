using System.Text.Json;
using KvStore.Tests.Processes;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Releases;

/// <summary>The second cluster of record.sh: two teams in two zones, and the absent n6 with stale replicas.</summary>
[Slow]
[Parallelizable]
internal sealed class StoredSitesTests
{
    private static readonly string[] s_memberFields = ["name", "zone", "team", "absent", "replicas", "preferred"];

    [TestCaseSource(typeof(Release), nameof(Release.WithSites))]
    public void The_placement_of_a_release_stays_and_its_absent_member_returns(string commit)
    {
        using var release = new Release(commit, "sites.tar.gz");
        var nodes = Enumerable.Range(1, 6).Select(number => NodeOf(release, number)).ToList();
        try
        {
            KvdProcess.Start(nodes[..5]);
            AwaitRecords(release, nodes[0], "--quorum");
            var recorded = JsonElement.Parse(File.ReadAllText(release.PathOf("ring.json")));
            StateOfN6(recorded).ShouldBe((true, 0));
            PlacementOf(Run("cluster", "ring", "--json").Json).ShouldBe(PlacementOf(recorded));

            nodes[5].Start();
            Eventually.Holds(Rebalance, ring => StateOfN6(ring) == (false, 8));
            AwaitRecords(release, nodes[5], "--nearest");
            Run("cluster", "finalize-upgrade");
            Run("repair").Out.ShouldBe("All replicas of 16 partitions are identical and intact.\n");
            HoldersOf(Run("cluster", "ring", "--json").Json).Distinct().Count().ShouldBe(2, "each team is whole again");
        }
        finally
        {
            foreach (var node in nodes) TestContext.Out.WriteLine($"--- {node.Name}\n{node.Log}");
            foreach (var node in nodes) node.Dispose();
        }

        ProcessResult Run(params string[] words) => KvdCluster.Retry(() => nodes[0].LocalSocket, words);

        JsonElement Rebalance()
        {
            Kvctl.Run(nodes[0].LocalSocket, "cluster", "rebalance");
            return Run("cluster", "ring", "--json").Json;
        }
    }

    /// <summary>Removes the signs of a cloned directory, whose admission would wait for the absent member.</summary>
    private static KvdProcess NodeOf(Release release, int number)
    {
        File.Delete(release.PathOf($"n{number}/origin"));
        File.SetLastWriteTimeUtc(release.PathOf($"n{number}/identity"), DateTime.UtcNow);
        var variables = new Dictionary<string, string> { ["KVD_STORAGE__WAL_SEGMENT"] = "4MiB" };
        return new KvdProcess($"n{number}", release.Root, variables) { Port = 17_500 + (10 * number) };
    }

    private static void AwaitRecords(Release release, KvdProcess node, string consistency) => Eventually.Holds(
        () => Kvctl.Run(node.Endpoint, "scan", consistency, "--json"),
        scan => scan.ExitCode == 0 && StoredValue.Parse(scan.Out).SequenceEqual(release.Committed));

    private static (bool IsAbsent, int Replicas) StateOfN6(JsonElement ring)
    {
        var member = ring.GetProperty("nodes").EnumerateArray().Single(node => node.GetProperty("name").ValueEquals("n6"));
        return (member.GetProperty("absent").GetBoolean(), member.GetProperty("replicas").GetInt32());
    }

    private static string[] PlacementOf(JsonElement ring) =>
    [
        $"{ring.GetProperty("preferred_zones")}",
        .. ring.GetProperty("nodes").EnumerateArray()
            .Select(node => string.Join(' ', s_memberFields.Select(field => node.GetProperty(field)))),
        .. HoldersOf(ring),
    ];

    private static IEnumerable<string> HoldersOf(JsonElement ring) =>
        from partition in ring.GetProperty("ring").EnumerateArray()
        let names = partition.GetProperty("held_by").EnumerateArray().Select(name => name.GetString())
        select string.Join(' ', names.Order(StringComparer.Ordinal));
}
