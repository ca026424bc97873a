using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Failures;

/// <summary>Five real nodes in two sites, with the commands of the guide and the runbooks.</summary>
[Parallelizable]
internal sealed class TwoSitesTests
{
    private const int Records = 200;

    [Test]
    [Slow]
    public void A_cluster_rebuilds_a_node_and_a_site_takes_them_back_and_recovers_from_the_loss_of_the_larger_site()
    {
        var variables = new Dictionary<string, string> { ["KVD_REPLICATION__DEAD_NODE_TIMEOUT"] = "3s", ["KVD_STORAGE__WAL_SEGMENT"] = "4MiB" };
        using var cluster = new KvdCluster(new ClusterOptions { Nodes = 5, Variables = variables, HasFailover = true });
        var file = cluster.PathOf("records.jsonl");
        File.WriteAllLines(file, Enumerable.Range(0, Records).Select(i => $$"""{"key":"k{{i}}","value":"v"}"""));
        cluster.Done("import", file);
        string[] arrange = ["cluster", "rebalance", "--prefer-zone", "berlin"];
        cluster.Operate(arrange).Error.ShouldContain("n1, n2, n3, n4 and n5 have no zone");
        arrange = [.. arrange, .. cluster.Nodes.SelectMany((node, i) => (string[])["--zone", $"{node.Name}={(i < 3 ? "berlin" : "paris")}"])];
        cluster.Done([.. arrange, "--plan"]).Out.ReplaceLineEndings(" ").ShouldContain("survives the loss of any one node, zone paris,");
        cluster.Done(arrange);
        cluster.Done(arrange).Out.ShouldStartWith("Nothing to change.");

        cluster["n2"].Kill();
        AwaitStatus(cluster["n1"], "n2 is down, and other nodes have its replicas");
        cluster["n2"].Start();
        AwaitBalance(cluster["n1"]);

        foreach (var node in cluster.Nodes[3..]) node.Kill();
        AwaitStatus(cluster["n1"], "'sudo kvctl cluster rebuild'");
        Eventually.Holds(() => cluster.Operate("cluster", "rebuild", "--plan"), plan => plan.Out.Contains("of n5", StringComparison.Ordinal));
        cluster.Done("cluster", "rebuild");
        KvdProcess.Start(cluster.Nodes[3..]);
        AwaitBalance(cluster["n1"]);

        foreach (var node in cluster.Nodes[..3]) node.Kill();
        var survivor = cluster["n4"].LocalSocket;
        AwaitStatus(cluster["n4"], "cluster recover --lost n1 --lost n2 --lost n3");
        KvdCluster.Retry(() => survivor, "cluster", "recover", "--lost", "n1", "--lost", "n2", "--lost", "n3", "--yes")
            .Out.ShouldNotContain("they restart empty");
        Directory.Delete(cluster["n1"].DataDirectory, recursive: true);
        cluster["n1"].Start();
        var invitation = KvdCluster.Retry(() => survivor, "cluster", "replace", "n1", "--json").Json.GetProperty("invitation").GetString()!;
        KvdCluster.Join(cluster["n1"].LocalSocket, invitation);
        AwaitBalance(cluster["n4"]);
        Kvctl.Run(survivor, "export").Out.Split('\n', StringSplitOptions.RemoveEmptyEntries).Length.ShouldBe(Records);
    }

    private static string Status(KvdProcess node) => Kvctl.Run(node.LocalSocket, "cluster", "status").Out.ReplaceLineEndings(" ");

    private static void AwaitStatus(KvdProcess node, string text) =>
        Eventually.Holds(() => Status(node), status => status.Contains(text, StringComparison.Ordinal));

    /// <summary>A busy machine may starve a node, which then waits again before it takes its share.</summary>
    private static void AwaitBalance(KvdProcess node) => Eventually.Holds(
        () => Status(node),
        status => status.StartsWith("healthy", StringComparison.Ordinal)
            && !status.Contains("absent") && !status.Contains("(op ") && !status.Contains("moving"));
}
