using System.Net;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Failures;

/// <summary>All hosts bootstrap again without their data, and then one gets its data back.</summary>
[Slow]
[Parallelizable]
internal sealed class TwoClustersTests
{
    [Test]
    public async Task Both_sides_report_two_clusters_until_the_wrong_one_is_gone()
    {
        using var cluster = new KvdCluster(ClusterOptions.Static with { HasFailover = true }).Start();
        cluster.Done("put", "a", "old");
        foreach (var node in cluster.Nodes) node.Stop();
        foreach (var node in cluster.Nodes) Directory.Move(node.DataDirectory, $"{node.DataDirectory}.disk");
        cluster.Start();
        Mount(cluster.Nodes[0]);

        using var http = new HttpClient();
        foreach (var node in cluster.Nodes)
        {
            Eventually.Holds(() => Kvctl.Run(node.LocalSocket, "cluster", "status", "--json"), status => status.Out.Contains("two clusters"))
                .Json.GetProperty("health").GetString().ShouldBe("critical");
            Kvctl.Run(node.LocalSocket, "doctor", "--json").Out.ShouldContain("two clusters");
            Kvctl.Run(node.LocalSocket, "node", "safe-to-wipe", "n1").ExitCode.ShouldNotBe(0);
            await Eventually.HoldsAsync(async () => (await (await ReadyAsync(node)).Content.ReadAsStringAsync()).Contains("[-] one_cluster"));
        }

        foreach (var node in cluster.Nodes.Skip(1)) Mount(node);
        cluster.Done("cluster", "status", "--wait", "90s");
        cluster.Done("get", "a", "--quorum").Out.ShouldBe("old\n");
        await Eventually.HoldsAsync(async () => (await ReadyAsync(cluster.Nodes[0])).StatusCode == HttpStatusCode.OK);

        Task<HttpResponseMessage> ReadyAsync(KvdProcess node) => http.GetAsync(new Uri($"http://127.0.0.1:{node.HttpPort}/readyz"));
    }

    private static void Mount(KvdProcess node)
    {
        node.Kill();
        Directory.Delete(node.DataDirectory, recursive: true);
        Directory.Move($"{node.DataDirectory}.disk", node.DataDirectory);
        node.Start();
    }
}
