using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Lifecycle;

/// <summary>A host gets another address.</summary>
[TestFixture]
[Parallelizable]
[Slow]
internal sealed class MovedNodeTests
{
    [TestCase("n1", TestName = "A_node_that_dials_the_others_is_known_by_its_new_address")]
    [TestCase("n3", TestName = "A_node_that_is_dialled_is_known_by_its_new_address")]
    public void Is_known_by_its_new_address(string name)
    {
        using var cluster = new KvdCluster(ClusterOptions.Failover);
        var before = cluster[name];
        before.Kill();
        using var moved = new KvdProcess(name, Path.GetDirectoryName(before.DataDirectory)!);
        moved.Start();
        Eventually.Holds(() => Kvctl.Run(cluster["n2"].Endpoint, "cluster", "status", "--json"),
            status => status.ExitCode == 0 && status.Out.Contains(moved.Endpoint, StringComparison.Ordinal));
        Eventually.Holds(() => moved.Log, log => log.Contains($"the cluster knows {name} by its new address {moved.Endpoint}", StringComparison.Ordinal));
    }

    [Test]
    public void Is_known_by_the_address_that_its_configuration_names()
    {
        using var cluster = new KvdCluster(ClusterOptions.Failover);
        var node = cluster["n2"];
        node.Stop();
        node.Start("--advertise", $"localhost:{node.Port}");
        Eventually.Holds(() => Kvctl.Run(cluster["n1"].Endpoint, "cluster", "status", "--json"),
            status => status.ExitCode == 0 && status.Out.Contains($"localhost:{node.Port}", StringComparison.Ordinal));
    }

    /// <summary>An operator who saw 'healthy' would remove the old address.</summary>
    [TestCase("127.0.0.1:1")]
    [TestCase("no-such-host.invalid:7400")]
    public void An_address_that_the_others_do_not_reach_is_reported_until_it_is_corrected(string wrong)
    {
        using var cluster = new KvdCluster(ClusterOptions.Failover);
        var node = cluster["n2"];
        node.Stop();
        node.Start("--advertise", wrong);
        Eventually.Holds(() => Kvctl.Run(cluster["n1"].Endpoint, "cluster", "status", "--json"),
            status => status.ExitCode == 10 && status.Out.Contains($"does not reach it at {wrong}", StringComparison.Ordinal));
        node.Log.ShouldContain($"does not accept the new address {wrong} of n2 yet");
        node.Stop();
        node.Start();
        Eventually.Holds(() => Kvctl.Run(cluster["n1"].Endpoint, "cluster", "status"), status => status.ExitCode == 0);
    }

    /// <summary>The nodes do not find each other, and the status must say why.</summary>
    [Test]
    public void When_all_hosts_have_new_addresses_the_status_says_so()
    {
        using var cluster = new KvdCluster(ClusterOptions.Failover);
        foreach (var node in cluster.Nodes) node.Kill();
        var moved = cluster.Nodes.Select(node => new KvdProcess(node.Name, Path.GetDirectoryName(node.DataDirectory)!))
            .ToList();
        try
        {
            KvdProcess.Start(moved);
            Eventually.Holds(() => Kvctl.Run(moved[0].LocalSocket, "cluster", "status").Out.ReplaceLineEndings(" "),
                status => status.Contains("If the hosts have new addresses", StringComparison.Ordinal));
        }
        finally
        {
            foreach (var node in moved) node.Dispose();
        }
    }

    /// <summary>The host was paused for a while. Meanwhile an operator started a clone of it elsewhere.</summary>
    [Test]
    public void A_process_stops_when_one_on_a_clone_of_its_directory_has_taken_over()
    {
        using var cluster = new KvdCluster(ClusterOptions.Failover);
        var paused = cluster["n3"];
        paused.Signal(19);
        using var copy = new KvdProcess("n3", Path.Combine(Path.GetDirectoryName(paused.DataDirectory)!, "copy"));
        paused.CopyDataTo(copy.DataDirectory);
        copy.Start();
        Eventually.Holds(() => Kvctl.Run(cluster["n1"].Endpoint, "cluster", "status", "--json"),
            status => status.ExitCode == 0 && status.Out.Contains(copy.Endpoint, StringComparison.Ordinal));
        paused.Signal(18);
        paused.WaitForExit();
        paused.ExitCode.ShouldBe(78, paused.Log);
        Eventually.Holds(() => paused.Log,
            log => log.Contains($"n3 runs at {copy.Endpoint} now, on a copy of this data directory", StringComparison.Ordinal));
    }
}
