using System.Text.Json;
using KvStore.Tests.Processes.Tools;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Lifecycle;

/// <summary>A node that has lost acknowledged state is quarantined. It rejoins with an empty store when the others no longer need its data.</summary>
[TestFixture]
[Parallelizable]
[Slow]
internal sealed class RejoinProcessTests
{
    private static readonly object[] s_losses =
    [
        new object[] { "wal", (string path) => Directory.Delete(path, recursive: true), "wal is missing" },
        new object[] { "store", (string path) => Directory.Delete(path, recursive: true), "store is missing" },
        new object[] { "store", (string path) => StorageCommandTests.Flip(Newest(path, "MANIFEST*"), 20), "is corrupt at offset 0" },
        new object[] { "wal", (string path) => StorageCommandTests.Flip(Newest(path, "*.wal"), 4100), "its WAL is corrupt" },
    ];

    [TestCaseSource(nameof(s_losses))]
    public void A_node_without_its_log_or_its_store_waits_until_no_node_needs_its_data(string part, Action<string> lose, string reason)
    {
        using var cluster = new KvdCluster(ClusterOptions.Failover);
        Kvctl.Run(cluster.Endpoints, "put", "key", "v", "--strong").ExitCode.ShouldBe(0);
        var (node, other) = (cluster["n2"], cluster["n3"]);
        node.Kill();
        other.Kill();
        lose(Path.Combine(node.DataDirectory, part));
        var kept = Path.Combine(node.DataDirectory, part == "wal" ? "store" : "wal");
        node.Start();
        var status = Eventually.Holds(() => Kvctl.Run(cluster["n1"].Endpoint, "cluster", "status", "--json").Out,
            status => status.Contains("cannot rejoin yet", StringComparison.Ordinal));
        status.ShouldContain("\"standing_still\"");
        status.ShouldContain(reason);
        Kvctl.Run(node.Endpoint, "get", "key").Error.ShouldContain("n2 is quarantined");
        Directory.GetFiles(kept, "old-*").ShouldBeEmpty();
        using var http = new HttpClient();
        using var ready = http.Send(new HttpRequestMessage(HttpMethod.Get, $"http://127.0.0.1:{node.HttpPort}/readyz"));
        ready.Content.ReadAsStringAsync().GetAwaiter().GetResult().ShouldContain("[-] well: quarantined");
        node.MetricAsync("kvd_corruptions_total").GetAwaiter().GetResult()
            .ShouldBe(reason.Contains("corrupt", StringComparison.Ordinal) ? 1 : 0);

        other.Start();
        Rejoins(cluster, node);
        Kvctl.Run(node.Endpoint, "get", "key", "--local").Out.ShouldContain("v");
        Eventually.Holds(() => Kvctl.Run(node.Endpoint, "get", "key", "--nearest"), own => own.Out == "v\n");
    }

    /// <summary>The node's WAL is intact, but the store that belongs to it is gone.</summary>
    [Test]
    public void What_only_its_log_has_reaches_the_others()
    {
        using var cluster = new KvdCluster(ClusterOptions.Failover);
        var node = cluster["n2"];
        cluster.PutAlone(node, "alone", "v");
        Directory.Delete(Path.Combine(node.DataDirectory, "store"), recursive: true);
        node.Start();
        Rejoins(cluster, node);
        Kvctl.Run(cluster["n1"].Endpoint, "get", "alone", "--quorum").Out.ShouldBe("v\n", node.Log);
    }

    [TestCase("n1", TestName = "A_node_that_dials_the_others_rejoins_after_losing_acknowledged_state")]
    [TestCase("n3", TestName = "A_node_that_is_dialled_rejoins_after_losing_acknowledged_state")]
    public void A_node_on_an_old_clone_of_its_directory_rejoins(string name)
    {
        using var cluster = new KvdCluster(ClusterOptions.Failover);
        var node = cluster[name];
        node.Stop();
        var (old, newest) = (node.DataDirectory + ".old", node.DataDirectory + ".newest");
        node.CopyDataTo(old);
        node.Start();
        Eventually.Holds(() => Kvctl.Run(cluster["n2"].Endpoint, "cluster", "status"), status => status.ExitCode == 0);
        for (var i = 0; i < 10; i++) Kvctl.Run(cluster.Endpoints, "put", $"k{i}", "v", "--strong").ExitCode.ShouldBe(0);
        node.Kill();
        Directory.Move(node.DataDirectory, newest);
        Directory.Move(old, node.DataDirectory);
        node.Start();
        Rejoins(cluster, node);
        node.Log.ShouldContain($"{name} runs on an old copy of its data directory");

        // The cluster has continued without the member that owns the newest directory.
        node.Stop();
        Directory.Delete(node.DataDirectory, recursive: true);
        Directory.Move(newest, node.DataDirectory);
        node.Launch();
        node.WaitForExit();
        node.ExitCode.ShouldBe(0, node.Log);
        Eventually.Holds(() => node.Log, log => log.Contains($"{name} was removed from the cluster", StringComparison.Ordinal));
    }

    /// <summary>Waits until the node has a new number and all its replicas, and the files of the previous member are gone.</summary>
    private static void Rejoins(KvdCluster cluster, KvdProcess node)
    {
        Eventually.Holds(() => Kvctl.Run(cluster.Endpoints, "cluster", "status", "--json"),
            status => status.ExitCode == 0 && NumberOf(node, status.Json) > 3);
        Eventually.Holds(() => Directory.GetFiles(node.DataDirectory, "old-*", SearchOption.AllDirectories).Length, count => count == 0);
    }

    private static int NumberOf(KvdProcess node, JsonElement status) =>
        int.Parse(status.GetProperty("nodes").EnumerateArray().Single(member => member.GetProperty("name").GetString() == node.Name).GetProperty("id")
            .GetString()!, System.Globalization.CultureInfo.InvariantCulture);

    private static string Newest(string directory, string pattern) => Directory.GetFiles(directory, pattern).Order(StringComparer.Ordinal).Last();
}
