using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Failures;

/// <summary>Nodes start on cloned data directories.</summary>
[TestFixture]
[Parallelizable]
[Slow]
internal sealed class ClonedDirectoryTests
{
    /// <summary>n1 and n3 would be a majority that lacks the write, and n2 cannot tell it from one that was never acknowledged.</summary>
    [Test]
    public async Task An_old_clone_waits_for_the_only_node_with_the_last_write()
    {
        using var cluster = new KvdCluster(ClusterOptions.Failover);
        var (old, witness, unaware) = (cluster["n1"], cluster["n2"], cluster["n3"]);
        unaware.Stop();
        Put(witness, "first");
        old.Signal(19);
        old.CopyDataTo(old.DataDirectory + ".copy");
        old.Signal(18);
        Put(witness, "last");
        witness.Kill();
        old.Kill();
        Restore(old);
        old.Start();
        unaware.Start();
        AwaitStatus(unaware, "n1 runs on a cloned directory and waits to be admitted", "there is no answer from n2.", "'sudo kvctl node admit'");
        old.Log.ShouldContain("'sudo kvctl node admit'");
        Kvctl.Run(unaware.Endpoint, "cluster", "status").Out.ShouldNotContain("cut_off");
        (await old.MetricAsync("kvd_awaiting_admission")).ShouldBe(1);
        Kvctl.Run(unaware.Endpoint, "put", "later", "v", "--timeout", "2s").ExitCode.ShouldNotBe(0);

        witness.Start();
        Eventually.Holds(() => Kvctl.Run(unaware.Endpoint, "cluster", "status"), status => status.ExitCode == 0);
        Kvctl.Run(unaware.Endpoint, "get", "last", "--quorum").Out.ShouldBe("v\n");
    }

    [Test]
    public void All_nodes_resume_from_clones_and_an_operator_admits_one_while_a_node_is_down()
    {
        using var cluster = new KvdCluster(ClusterOptions.Failover);
        Put(cluster["n1"], "key");
        foreach (var node in cluster.Nodes) node.Stop();
        foreach (var node in cluster.Nodes) Move(node);
        cluster.WaitUntilWritable();
        cluster.Nodes.ShouldAllBe(node => node.Log.Contains("all other nodes have admitted", StringComparison.Ordinal));

        var moved = cluster["n1"];
        cluster["n2"].Stop();
        moved.Stop();
        Move(moved);
        AwaitStatus(cluster["n3"], "n1 runs on a cloned directory");
        Kvctl.Run(moved.Endpoint, "node", "admit").Error.ShouldContain("local socket");
        Kvctl.Run(moved.LocalSocket, "node", "admit").Out.ShouldStartWith("n1 is admitted");
        Kvctl.Run(moved.LocalSocket, "node", "admit").Out.ShouldContain("nothing was changed");
        Put(moved, "admitted");

        moved.Kill();
        moved.Start();
        Put(moved, "restarted");
        cluster["n2"].Start();
        cluster.WaitUntilWritable();
        Kvctl.Run(moved.Endpoint, "get", "key", "--quorum").Out.ShouldBe("v\n");

        void Move(KvdProcess node)
        {
            node.CopyDataTo(node.DataDirectory + ".copy");
            Restore(node);
            node.Start();
        }
    }

    private static void Restore(KvdProcess node)
    {
        Directory.Delete(node.DataDirectory, recursive: true);
        Directory.Move(node.DataDirectory + ".copy", node.DataDirectory);
    }

    private static void Put(KvdProcess node, string key) => Eventually.Holds(() => Kvctl.Run(node.Endpoint, "put", key, "v"), put => put.ExitCode == 0);

    private static void AwaitStatus(KvdProcess asked, params string[] parts) =>
        Eventually.Holds(() => Kvctl.Run(asked.Endpoint, "cluster", "status"), status => parts.All(status.Out.ReplaceLineEndings(" ").Contains));
}
