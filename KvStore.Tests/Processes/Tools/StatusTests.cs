using KvStore.Daemon.Ctl.Shared.Queries;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Tools;

/// <summary>`kvctl cluster status` on real processes: what it says, and its exit status.</summary>
[TestFixture]
[Parallelizable]
internal sealed class StatusTests
{
    [Test]
    public void The_status_is_true_while_nodes_stop_and_start()
    {
        using var cluster = new KvdCluster(ClusterOptions.Failover with { Partitions = 64 });
        Eventually.Holds(() => Kvctl.Run(cluster.Endpoints, "cluster", "status"), r => r.ExitCode == 0).Out.ShouldStartWith("healthy: all 3 nodes are up");

        cluster["n3"].Kill();
        AwaitDegraded(cluster, "n3", "down");
        cluster["n3"].Start();
        Eventually.Holds(() => Kvctl.Run(cluster.Endpoints, "cluster", "status"), r => r.ExitCode == 0);

        // An operator empties the disk, and bootstraps a cluster on the node. That does not make it a member of this one.
        cluster["n3"].Kill();
        Directory.Delete(cluster["n3"].DataDirectory, recursive: true);
        cluster["n3"].Start();
        AwaitDegraded(cluster, "n3", "stranger");
        Kvctl.Run(cluster["n3"].LocalSocket, "cluster", "init").ExitCode.ShouldBe(0);
        Kvctl.Run(cluster.Nodes[0].Endpoint, "cluster", "status").ExitCode.ShouldBe(10);
    }

    /// <summary>Otherwise the last screen of 'kvctl top' would blame a node for the user's Ctrl-C.</summary>
    [Test]
    public async Task A_survey_that_is_interrupted_says_nothing_about_the_members()
    {
        using var cluster = new KvdCluster(ClusterOptions.Failover with { Partitions = 64 });
        await using var client = await KvClient.ConnectAsync(new KvClientOptions { Endpoints = [cluster["n1"].Endpoint], CoordinatorOnly = true });
        cluster["n3"].Signal(19);
        using var interrupted = new CancellationTokenSource(TimeSpan.FromMilliseconds(300));
        var ended = await Should.ThrowAsync<KvException>(ClusterSurvey.AskAsync(client, TimeSpan.FromSeconds(30), interrupted.Token));
        ended.Code.ShouldBe(KvError.Cancelled);
    }

    [Test]
    public void The_health_endpoints_agree_with_the_status()
    {
        using var cluster = new KvdCluster(ClusterOptions.Failover with { Partitions = 64 });
        Eventually.Holds(() => Kvctl.Run(cluster.Endpoints, "cluster", "status"), r => r.ExitCode == 0);
        Page("n3", "livez").ShouldBe((200, "ok\n"));
        Page("n3", "readyz", status: 200)
            .Text.ShouldBe("[+] replay_done\n[+] topology_known\n[+] majority_heard\n[+] primaries_known\n[+] caught_up\n"
                + "[+] has_replicas\n[+] one_cluster\n"
                + "[+] quorum_can_write\n[+] not_stopping\n[+] well\n");
        Eventually.Holds(() => Page("n3", "clusterz"), page => page.Text.StartsWith("healthy: all 3 nodes are up", StringComparison.Ordinal))
            .Status.ShouldBe(200);

        Kvctl.Run(cluster.Endpoints, "node", "drain", "n3").ExitCode.ShouldBe(0);
        Eventually.Holds(() => Page("n3", "readyz"),
            page => page.Text.EndsWith("[-] well: leads nothing, because it is drained\n", StringComparison.Ordinal))
            .Status.ShouldBe(503);
        Page("n3", "clusterz").Text.ShouldContain("\nn3 leads nothing, because it is drained\n");
        Page("n1", "readyz").Status.ShouldBe(200);
        Kvctl.Run(cluster.Endpoints, "node", "drain", "n3", "--undo").ExitCode.ShouldBe(0);
        Page("n3", "readyz", status: 200);

        cluster["n1"].Kill();
        cluster["n2"].Kill();
        Eventually.Holds(() => Page("n3", "readyz"), page => page.Text.Contains("[-] majority_heard\n", StringComparison.Ordinal)).Status.ShouldBe(503);
        Page("n3", "livez").Status.ShouldBe(200);

        (int Status, string Text) Page(string node, string path, int? status = null) =>
            Eventually.Holds(() => Get(cluster[node], path), page => status is null || page.Status == status);
    }

    /// <summary>A browser loads the page of the surviving node.</summary>
    [Test]
    [Slow]
    [NonParallelizable]
    public async Task The_status_page_agrees_with_the_status()
    {
        using var browser = new Chromium();
        using var cluster = new KvdCluster(ClusterOptions.Failover with { Partitions = 64 });
        await using var tab = await browser.OpenAsync($"http://127.0.0.1:{cluster["n1"].HttpPort}/");
        Eventually.Holds(Read, said => said.Page == said.Kvctl);
        cluster["n2"].Kill();
        cluster["n3"].Kill();
        Eventually.Holds(Read, said => said.Page == said.Kvctl
            && said.Page.StartsWith("critical: n2 cannot be reached, n3 cannot be reached; 64 of 64", StringComparison.Ordinal));
        await tab.MentionsAsync("#events", "n3 ");

        (string Page, string Kvctl) Read()
        {
            var page = string.Concat(tab.TextsAsync("h1").GetAwaiter().GetResult());
            var status = Kvctl.Run(cluster["n1"].Endpoint, "cluster", "status", "--json").Json;
            return (page, $"{status.GetProperty("health").GetString()}: {status.GetProperty("sentence").GetString()}.");
        }
    }

    private static (int Status, string Text) Get(KvdProcess node, string path)
    {
        using var http = new HttpClient();
        using var response = http.Send(new HttpRequestMessage(HttpMethod.Get, new Uri($"http://127.0.0.1:{node.HttpPort}/{path}")));
        using var reader = new StreamReader(response.Content.ReadAsStream());
        return ((int)response.StatusCode, reader.ReadToEnd());
    }

    /// <summary>Other nodes take over a moment after a node is down. Until then the status is critical.</summary>
    private static void AwaitDegraded(KvdCluster cluster, string node, string state) => Eventually.Holds(
        () => Kvctl.Run(cluster.Nodes[0].Endpoint, "cluster", "status", "--json"),
        r => r.ExitCode == 10
            && r.Json.GetProperty("nodes").EnumerateArray().Single(n => n.GetProperty("name").GetString() == node).GetProperty("state").GetString() == state);
}
