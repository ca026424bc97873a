using System.Text.Json;
using KvStore.Core.Io;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Ring;
using KvStore.Protocol.Messages;
using KvStore.Tests.Processes;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Releases;

/// <summary>Clusters below the floor open at the floor. record-levels.sh says what its archives hold.</summary>
[Parallelizable]
internal sealed class StoredLevelTests
{
    private const string Identical = "All replicas of 16 partitions are identical and intact.\n";

    [TestCaseSource(typeof(Release), nameof(Release.Compatible))]
    public void A_cluster_with_a_dead_member_opens_whole_at_the_floor(string commit)
    {
        using var cluster = new RecordedCluster(commit);
        KvdProcess.Start(cluster.Nodes[..2]);
        RecordedCluster.AwaitRecords(cluster.Nodes[1], "--quorum", cluster.Release.Acknowledged);
        cluster.Run("add", "counter", "1", "--max", "5");
        AwaitRecordedFloor(cluster.Nodes[..2]);
    }

    /// <summary>n1 and n2 hold what 0.7.0 made of the entries, and this build applies them on n3.</summary>
    [Test]
    public async Task Old_entries_give_the_same_records([Range(1, 6)] int level)
    {
        using var cluster = new RecordedCluster(Release.Newest, $"level-{level}");
        KvdProcess.Start(cluster.Nodes[..2]);
        RecordedCluster.AwaitRecords(cluster.Nodes[0], "--quorum", cluster.Release.Committed);

        cluster.Nodes[2].Start();
        RecordedCluster.AwaitRecords(cluster.Nodes[2], "--nearest", cluster.Release.Committed);
        cluster.Run("repair").Out.ShouldBe(Identical);
        (await cluster.Nodes[2].MetricAsync("kvd_snapshot_installed_total")).ShouldBe(0, "it has applied the entries");
        AwaitRecordedFloor(cluster.Nodes);
    }

    [Test]
    public async Task An_etcd_history_of_level_2_keeps_its_rows_and_gets_the_larger_limits()
    {
        using var cluster = new RecordedCluster(Release.Newest, "level-2");
        cluster.SetClocksBack();
        var etcd = $"127.0.0.1:{KvdBinary.FreePort()}";
        cluster.Nodes[0].Start("--etcd", etcd);
        cluster.Nodes[1].Start();

        using var http = new HttpClient();
        await Eventually.HoldsAsync(async () =>
        {
            var answer = await CallAsync("lease/grant", """{"ID":10,"TTL":9000000000}""");
            answer.ShouldNotContain("finalize");
            return answer.Contains("9000000000", StringComparison.Ordinal);
        });
        var put = JsonElement.Parse(await CallAsync("kv/put", """{"key":"ZTE=","value":"Mw=="}"""));
        var revision = long.Parse(put.GetProperty("header").GetProperty("revision").GetString()!);
        (await CallAsync("kv/range", $$"""{"key":"ZTE=","revision":{{revision - 1}}}""")).ShouldContain("Mg==");
        (await CallAsync("kv/range", $$"""{"key":"ZTE=","revision":{{revision - 3}}}""")).ShouldContain("MQ==");
        (await CallAsync("kv/range", """{"key":"ZTE=","revision":6}""")).ShouldContain("compacted");

        async Task<string> CallAsync(string path, string json)
        {
            using var response = await http.PostAsync(new Uri($"http://{etcd}/v3/{path}"), new StringContent(json));
            return await response.Content.ReadAsStringAsync();
        }
    }

    [TestCase("removal", 3, "retire")]
    [TestCase("transfer", 4, "join")]
    public void An_interrupted_operation_ends(string archive, int members, string kind)
    {
        using var cluster = new RecordedCluster(Release.Newest, archive);
        var stored = TopologyOf(cluster.Nodes[0]).Operations.Single(operation => operation.IsOpen);
        $"{stored.Kind}".ShouldBe(kind, StringCompareShould.IgnoreCase);

        var nodes = cluster.Nodes[..members];
        KvdProcess.Start(nodes);
        cluster.Run("op", "wait", $"{stored.Id}");
        TopologyOf(nodes[0]).Members.Length.ShouldBe(members);
        RecordedCluster.AwaitRecords(nodes[^1], "--nearest", cluster.Release.Committed);
        cluster.Run("repair").Out.ShouldBe(Identical);
        if (kind != "join") return;
        cluster.Run("rollback", "manual/transfer/deleted");
        cluster.Run("get", "manual/transfer/deleted").Out.ShouldBe("first\n");
    }

    [Test]
    public void An_interrupted_transfer_opens_whole_with_a_dead_member()
    {
        using var cluster = new RecordedCluster(Release.Newest, "transfer");
        KvdProcess.Start(cluster.Nodes.Where(node => node.Name != "n3"));
        RecordedCluster.AwaitRecords(cluster.Nodes[0], "--quorum", cluster.Release.Committed);
    }

    [Test]
    public void One_old_directory_is_enough_for_a_forced_recovery()
    {
        using var cluster = new RecordedCluster(Release.Newest, "level-2");
        cluster.Nodes[0].Start();
        cluster.Run("cluster", "recover", "--lost", "n2", "--lost", "n3", "--yes");
        RecordedCluster.AwaitRecords(cluster.Nodes[0], "--quorum", cluster.Release.Committed);
        AwaitRecordedFloor(cluster.Nodes[..1]);
    }

    private static void AwaitRecordedFloor(KvdProcess[] nodes) => Eventually.Holds(
        () => nodes.Select(TopologyOf).ToList(),
        all => all.TrueForAll(topology => !topology.IsRaised && topology.Level.Number == FeatureLevel.Floor.Number));

    private static Topology TopologyOf(KvdProcess node) =>
        ClusterFile.Read(new OsFileSystem(), node.DataDirectory)!.Topology;
}
