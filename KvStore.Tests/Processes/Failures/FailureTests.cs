using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Failures;

/// <summary>Real processes that are killed.</summary>
[TestFixture]
[Parallelizable]
internal sealed class FailureTests
{
    [Test]
    public void With_two_of_three_dead_strong_writes_are_refused_and_local_reads_answer()
    {
        using var cluster = new KvdCluster(ClusterOptions.Failover with { Partitions = 64 });
        Kvctl.Run(cluster.Endpoints, "put", "k", "v", "--strong").ExitCode.ShouldBe(0);
        Eventually.Holds(() => Kvctl.Run(cluster.Nodes[0].Endpoint, "get", "k", "--nearest"), r => r.Out == "v\n");
        cluster.Nodes[1].Kill();
        cluster.Nodes[2].Kill();

        for (var attempt = 0; attempt < 5; attempt++)
        {
            var put = Kvctl.Run(cluster.Nodes[0].Endpoint, "put", "k", "w", "--strong", "--timeout", "2s", "--json");
            put.ExitCode.ShouldBeOneOf(5, 6);
            put.Json.GetProperty("outcome").GetString().ShouldBe(put.ExitCode == 5 ? "not_applied" : "unknown");
        }

        var refused = Eventually.Holds(
            () => Kvctl.Run(cluster.Nodes[0].Endpoint, "put", "k", "w", "--strong", "--timeout", "2s", "--json"), r => r.ExitCode == 5);
        refused.Json.GetProperty("error").GetString().ShouldBe("no_quorum");
        Kvctl.Run(cluster.Nodes[0].Endpoint, "get", "k", "--quorum", "--timeout", "2s").ExitCode.ShouldBe(5);
        Kvctl.Run(cluster.Nodes[0].Endpoint, "get", "k", "--timeout", "2s").ExitCode.ShouldBe(5);
        var local = Kvctl.Run(cluster.Nodes[0].Endpoint, "get", "k", "--local", "--json");
        local.ExitCode.ShouldBe(0, local.ToString());
        local.Json.GetProperty("detached").GetBoolean().ShouldBeTrue();
    }

    [Test]
    public void After_kill_9_of_all_three_everything_acknowledged_is_there()
    {
        using var cluster = new KvdCluster(ClusterOptions.Failover);
        for (var i = 0; i < 50; i++)
            Kvctl.Run(cluster.Endpoints, "put", $"k{i}", $"v{i}", i % 2 == 0 ? "--strong" : "--fast").ExitCode.ShouldBe(0);
        foreach (var node in cluster.Nodes) node.Kill();
        KvdProcess.Start(cluster.Nodes);
        cluster.WaitUntilWritable();
        for (var i = 0; i < 50; i++) Kvctl.Run(cluster.Endpoints, "get", $"k{i}", "--quorum").Out.ShouldBe($"v{i}\n");
    }

    [Test]
    [Slow]
    public void A_node_on_a_cloned_directory_stops_and_says_why([Values("n1", "n3")] string name, [Values] bool startsFirst)
    {
        using var cluster = new KvdCluster(ClusterOptions.Failover);
        var original = cluster[name];
        original.Stop();
        using var copy = new KvdProcess("copy", Path.GetDirectoryName(original.DataDirectory)!);
        original.CopyDataTo(copy.DataDirectory);
        if (startsFirst)
        {
            copy.Start();

            // n1 dials the others. They dial n3, at the address of the original.
            if (name == "n1")
                Eventually.Holds(() => cluster["n2"].Log, log => log.Contains("n1 is not admitted yet: it does not answer at", StringComparison.Ordinal));
            Eventually.Holds(() => Kvctl.Run(cluster["n2"].Endpoint, "cluster", "status").Out,
                status => status.Contains($"{name} is down", StringComparison.Ordinal));
        }

        original.Start();
        cluster.WaitUntilWritable();
        if (!startsFirst) copy.Launch();
        copy.WaitForExit();
        copy.ExitCode.ShouldBe(78, copy.Log);
        Eventually.Holds(() => copy.Log, log => log.Contains($"{name} runs on the original at {original.Endpoint}", StringComparison.Ordinal));

        // The node that the clone contacted first logs it: the original, or a node that then asked the original.
        Eventually.Holds(() => string.Concat(cluster.Nodes.Select(node => node.Log)),
            log => log.Contains("data directory is a copy", StringComparison.Ordinal)
                || log.Contains("claims to be this node", StringComparison.Ordinal));
        cluster.WaitUntilWritable();
    }

    [Test]
    public void A_node_transfers_its_primaries_and_exits_0_on_SIGTERM()
    {
        using var cluster = new KvdCluster(ClusterOptions.Failover with { Partitions = 64 });
        cluster.Nodes[0].Stop().ShouldBe(0, cluster.Nodes[0].Log);
        var put = Kvctl.Run(cluster.Nodes[1].Endpoint, "put", "k", "v", "--strong", "--timeout", "2s");
        put.ExitCode.ShouldBe(0, put.ToString());
    }
}
