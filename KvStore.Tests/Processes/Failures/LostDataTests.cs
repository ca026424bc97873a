using System.Text;
using System.Text.Json;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Failures;

/// <summary>Disks and hosts are lost, and an operator does what `kvctl cluster status` says.</summary>
[TestFixture]
[Parallelizable]
[Slow]
internal sealed class LostDataTests
{
    [Test]
    public void A_node_whose_disk_died_is_replaced_by_itself_with_an_empty_one()
    {
        using var cluster = new KvdCluster(ClusterOptions.Failover);
        Put(cluster.Endpoints, "key", "v");
        var node = cluster["n3"];
        node.Kill();
        Directory.Delete(node.DataDirectory, recursive: true);
        node.Start();
        AwaitStatus(cluster["n1"], "n3 has lost its data directory: the node at its address is not a member", "run 'sudo kvctl cluster replace n3'");
        Replace("n3", cluster["n1"], node);
        cluster.WaitUntilWritable();
        Kvctl.Run(node.Endpoint, "get", "key", "--local").Out.ShouldBe("v\n");
        Eventually.Holds(() => Kvctl.Run(node.Endpoint, "get", "key", "--nearest"), own => own.Out == "v\n");

        // The node's old disk might turn up again.
        Eventually.Holds(() => Kvctl.Run(node.Endpoint, "gc", "why"), why => why.Out.Contains("'sudo kvctl gc forget 3'", StringComparison.Ordinal));
        Told(Kvctl.Run(node.Endpoint, "gc", "forget", "3")).ShouldContain("no longer kept for n3 (node 3)");
        Eventually.Holds(() => Kvctl.Run(node.Endpoint, "gc", "why"),
            why => why.Out.StartsWith("Nothing blocks garbage collection", StringComparison.Ordinal));
    }

    [Test]
    public void With_two_of_three_disks_lost_the_cluster_recovers_from_the_third()
    {
        using var cluster = new KvdCluster(ClusterOptions.Failover);
        Put(cluster.Endpoints, "key", "v");
        var left = cluster["n1"];
        Eventually.Holds(() => Kvctl.Run(left.Endpoint, "get", "key", "--nearest"), read => read.Out == "v\n");
        foreach (var node in cluster.Nodes.Skip(1))
        {
            node.Kill();
            Directory.Delete(node.DataDirectory, recursive: true);
        }

        AwaitStatus(left, "n2 and n3 may still be running", "'sudo kvctl cluster recover --lost n2 --lost n3 --plan'");
        Eventually.Holds(() => Told(Kvctl.Run(left.LocalSocket, "cluster", "replace", "n2")),
            said => said.Contains("no node can join now: n2 cannot be reached", StringComparison.Ordinal));
        Kvctl.Run(left.Endpoint, "cluster", "recover", "--lost", "n2", "--lost", "n3", "--yes").Error.ShouldContain("through its local socket");
        Kvctl.Run(left.LocalSocket, "cluster", "recover", "--lost", "n2", "--yes")
            .Error.ShouldContain("n3 cannot be reached, and may have what the others lack");
        Kvctl.Run(left.LocalSocket, "cluster", "recover", "--lost", "n1", "--lost", "n2", "--lost", "n3", "--yes")
            .Error.ShouldContain("n1 is this node itself");
        Told(Kvctl.Run(left.LocalSocket, "cluster", "recover", "--lost", "n2", "--lost", "n3", "--plan")).ShouldSatisfyAllConditions(
            said => said.ShouldContain("n1            16  2"), said => said.ShouldContain("Nothing was changed"));
        Eventually.Holds(() => Kvctl.Run(left.Endpoint, "put", "alone", "v", "--fast"), put => put.ExitCode == 0);
        Told(Kvctl.Run(left.LocalSocket, "cluster", "recover", "--lost", "n2", "--lost", "n3", "--yes")).ShouldContain("16 of 16 partitions recover from");
        Kvctl.Run(left.Endpoint, "get", "alone").Out.ShouldBe("v\n");
        Eventually.Holds(() => Kvctl.Run(left.Endpoint, "get", "key", "--quorum"), read => read.Out == "v\n");
        AwaitStatus(left, "n2 is lost, n3 is lost", "refuse strong writes");
        Told(Kvctl.Run(left.LocalSocket, "cluster", "recover", "--lost", "n2", "--lost", "n3", "--yes")).ShouldContain("Already done");

        foreach (var node in cluster.Nodes.Skip(1))
        {
            node.Start();
            Replace(node.Name, left, node);
        }

        cluster.WaitUntilWritable();
        Put(cluster.Endpoints, "key", "w");
    }

    /// <summary>
    /// The images were made one after the other while clients wrote, so n3 has the newest replicas. It may be killed when the others have done their
    /// part.
    /// </summary>
    [Test]
    public void All_hosts_are_restored_from_last_nights_images([Values] bool isKilled)
    {
        using var cluster = new KvdCluster(ClusterOptions.Failover);
        foreach (var node in cluster.Nodes)
        {
            for (var i = 0; i < 20; i++) Put(cluster.Endpoints, $"k{i}", $"before {node.Name}");
            node.Stop();
            node.CopyDataTo(node.DataDirectory + ".image");
            node.Start();
            cluster.WaitUntilWritable();
        }

        Put(cluster.Endpoints, "k0", "later");
        foreach (var node in cluster.Nodes) node.Stop();
        foreach (var node in cluster.Nodes)
        {
            Directory.Delete(node.DataDirectory, recursive: true);
            Directory.Move(node.DataDirectory + ".image", node.DataDirectory);
            node.Start();
        }

        AwaitStatus(cluster["n1"], "n1 is quarantined", "'sudo kvctl cluster recover --plan'");
        foreach (var node in cluster.Nodes) TestContext.Out.WriteLine($"--- {node.Name}\n{node.Log}");
        Told(Kvctl.Run(cluster["n1"].LocalSocket, "cluster", "recover", "--plan")).ShouldContain("16 of 16 partitions would recover from");
        var recovery = Task.Run(() => Kvctl.Run(cluster["n1"].LocalSocket, "cluster", "recover", "--yes"));
        if (isKilled)
        {
            Eventually.Holds(() => cluster["n1"].Log.Contains("n3 continues with 16 partitions", StringComparison.Ordinal));
            cluster["n3"].Kill();
            cluster["n3"].Start();
        }

        Told(recovery.GetAwaiter().GetResult()).ShouldContain("16 of 16 partitions recover from");
        cluster.WaitUntilWritable();
        for (var i = 0; i < 20; i++) Kvctl.Run(cluster.Endpoints, "get", $"k{i}", "--quorum").Out.ShouldBe("before n3\n");
        Put(cluster.Endpoints, "k0", "again");
    }

    [Test]
    public void Diverged_logs_wait_for_an_operator()
    {
        using var cluster = new KvdCluster(ClusterOptions.Failover);
        var witness = cluster["n1"];
        Fork(cluster, firstWrites: 100, secondWrites: 10);
        for (var i = 0; i < 10; i++) AwaitApplied(cluster["n2"], $"k{i}");

        // n1 refuses n3 before it learns from n2 that the two continued together, so no majority is left.
        cluster["n2"].Stop();
        witness.Start();
        AwaitStatus(witness, "n3 is quarantined");
        cluster["n2"].Start();
        AwaitStatus(witness, "n1 is quarantined", "Save them first", "'sudo kvctl cluster recover --plan'");
        Told(Kvctl.Run(witness.LocalSocket, "cluster", "recover", "--plan")).ShouldContain("drops acknowledged writes of both");

        // The operator follows the runbook.
        foreach (var node in cluster.Nodes) node.Stop();
        string[] saved = [ExportAlone(witness), ExportAlone(cluster["n2"])];
        saved[0].AsSpan().Count("first history").ShouldBe(100);
        saved[1].AsSpan().Count("second history").ShouldBe(10);
        KvdProcess.Start(cluster.Nodes);
        AwaitStatus(witness, "'sudo kvctl cluster recover --plan'");
        Told(Eventually.Holds(() => Kvctl.Run(witness.LocalSocket, "cluster", "recover", "--yes"), recovered => recovered.ExitCode == 0))
            .ShouldContain("drops acknowledged writes of both");
        AwaitStatus(witness, "degraded", "n3 ran on an old copy", "all 3 nodes are up", "'sudo kvctl cluster acknowledge'");
        witness.MetricAsync("kvd_rolled_back_nodes").GetAwaiter().GetResult().ShouldBe(1);
        Kvctl.Run(witness.LocalSocket, "cluster", "acknowledge").Out.ShouldContain("no longer reports that n3");
        cluster.WaitUntilWritable();
        Eventually.Holds(() => Kvctl.Run(witness.LocalSocket, "repair"), repair => repair.ExitCode == 0)
            .Out.ShouldContain("identical and intact");
        cluster.Nodes.ShouldAllBe(node => !node.Log.Contains("bug in kvd", StringComparison.Ordinal));
        foreach (var records in saved)
            Kvctl.RunWithInput(witness.LocalSocket, Encoding.UTF8.GetBytes(records), "import", "--if-absent", "-").ExitCode.ShouldBe(0);
        Kvctl.Run(witness.LocalSocket, "export", "k").Out.AsSpan().Count(" history").ShouldBe(100);

        string ExportAlone(KvdProcess node)
        {
            node.Start();
            var export = Eventually.Holds(() => Kvctl.Run(node.LocalSocket, "export", "--local"), result => result.ExitCode == 0);
            node.Stop();
            export.Error.ShouldContain("may be stale");
            return export.Out;
        }
    }

    /// <summary>
    /// n3 has written so much since, and was restarted, that n1 does not refuse it. The others could continue without n1, but they lack its writes.
    /// </summary>
    [Test]
    public void A_node_with_a_diverged_log_keeps_it()
    {
        using var cluster = new KvdCluster(ClusterOptions.Failover);
        var (witness, others) = (cluster["n1"], cluster.Nodes.Skip(1).ToList());
        Fork(cluster, firstWrites: 100, secondWrites: 1);

        // Entries of a later term get the indexes of the entries that n1 has.
        foreach (var other in others) other.Stop();
        KvdProcess.Start(others);
        Eventually.Holds(() => Kvctl.Run(others[0].Endpoint, "bench", "--mix", "put=1", "--ops", "2000", "--keys", "2000", "--no-fill"),
            bench => bench.ExitCode == 0);
        others[1].Stop();
        others[1].Start();
        Put(others[0].Endpoint, "k0", "second history");
        witness.Start();
        AwaitStatus(others[0], "n1 is quarantined, because its log and that of another node have diverged", "old-copy.md");

        foreach (var node in cluster.Nodes) node.Stop();
        witness.Start();
        Eventually.Holds(() => Kvctl.Run(witness.Endpoint, "get", "k99", "--local"), read => read.Out == "first history\n");
    }

    [Test]
    public void A_replaced_node_proves_that_a_member_was_rolled_back_and_keeps_its_data()
    {
        using var cluster = new KvdCluster(ClusterOptions.Failover);
        var (witness, member) = (cluster["n1"], cluster["n2"]);
        Fork(cluster, firstWrites: 10, secondWrites: 1);
        using var successor = new KvdProcess("n4", Path.GetDirectoryName(witness.DataDirectory)!);
        successor.Start();
        Replace("n1", member, successor);

        witness.Start();
        AwaitStatus(member, "degraded", "n3 ran on an old copy", "'sudo kvctl cluster acknowledge'");
        Eventually.Holds(() => witness.Log, log => log.Contains("only this node may have some acknowledged writes", StringComparison.Ordinal));
        witness.Log.ShouldNotContain("empty its data directory");

        foreach (var node in cluster.Nodes.Append(successor)) node.Stop();
        witness.Start();
        Eventually.Holds(() => Kvctl.Run(witness.LocalSocket, "export", "--local"), export => export.Out.AsSpan().Count("first history") == 10);
    }

    /// <summary>The other hosts hang while an operator declares them lost. They have all strong writes.</summary>
    [Test]
    public void A_node_that_was_recovered_alone_by_mistake_yields_to_the_majority()
    {
        using var cluster = new KvdCluster(ClusterOptions.Failover);
        Put(cluster.Endpoints, "key", "v");
        var (lone, others) = (cluster["n1"], cluster.Nodes.Skip(1).ToList());
        foreach (var other in others) other.Signal(19);
        Eventually.Holds(() => Kvctl.Run(lone.LocalSocket, "cluster", "recover", "--lost", "n2", "--lost", "n3", "--yes"),
            recovered => recovered.ExitCode == 0);
        foreach (var other in others) other.Signal(18);
        AwaitStatus(others[0], "n1 is quarantined, because the others continue without it", "mistaken-recovery.md");
        others.ShouldAllBe(other => other.IsRunning);
        Put(string.Join(',', others.Select(other => other.Endpoint)), "key", "w");
        Kvctl.Join(lone.LocalSocket, InvitationFor("n1", others[0])).Error.ReplaceLineEndings(" ").ShouldContain("mistaken-recovery.md");

        var kept = lone.DataDirectory + ".kept";
        lone.Stop();
        Directory.Move(lone.DataDirectory, kept);
        lone.Start();
        Replace("n1", others[0], lone);
        cluster.WaitUntilWritable();
        Kvctl.Run(lone.Endpoint, "get", "key", "--quorum").Out.ShouldBe("w\n");

        // An operator starts the node on its old data. It keeps that data, and the others continue.
        lone.Stop();
        Directory.Delete(lone.DataDirectory, recursive: true);
        Directory.Move(kept, lone.DataDirectory);
        lone.Start();
        AwaitStatus(others[0], "n1 is quarantined, because the others continue without it", "Before you delete any data");
        others.ShouldAllBe(other => other.IsRunning);
        Put(string.Join(',', others.Select(other => other.Endpoint)), "key", "x");
    }

    /// <summary>n1 is cut off when an operator declares the others lost. They are restarted before they reach it again.</summary>
    [Test]
    public void Nodes_that_were_declared_lost_keep_their_data_when_they_return()
    {
        using var cluster = new KvdCluster(ClusterOptions.Failover);
        Put(cluster.Endpoints, "key", "v");
        var (lone, others) = (cluster["n1"], cluster.Nodes.Skip(1).ToList());
        foreach (var other in others) other.Kill();
        Eventually.Holds(() => Kvctl.Run(lone.LocalSocket, "cluster", "recover", "--lost", "n2", "--lost", "n3", "--yes"),
            recovered => recovered.ExitCode == 0);
        KvdProcess.Start(others);
        AwaitStatus(others[0], "n2 is quarantined, because the others continue without it, n3 is quarantined, because the others continue without it",
            "Before you delete any data");
        AwaitStatus(lone, "n2 was declared lost, but is running and may have newer writes", "n3 was declared lost, but is running and may have newer writes",
            "Before you delete any data");
        Kvctl.Join(others[0].LocalSocket, InvitationFor("n2", lone)).Error.ShouldContain("this node still has its data");

        // The operator follows the runbook.
        lone.Stop();
        foreach (var other in others)
        {
            other.Stop().ShouldBe(0, other.Log);
            other.Start();
        }

        Eventually.Holds(() => Kvctl.Run(others[0].Endpoint, "get", "key", "--quorum"), read => read.Out == "v\n");
    }

    /// <summary>
    /// n1 and n2 are cut off from each other, and on each an operator declares the others lost. Both continue until one changes the topology.
    /// </summary>
    [Test]
    public void Two_nodes_that_declared_each_other_lost_keep_their_data()
    {
        using var cluster = new KvdCluster(ClusterOptions.Failover);
        Put(cluster.Endpoints, "key", "v");
        var (first, second) = (cluster["n1"], cluster["n2"]);
        cluster["n3"].Kill();
        second.Kill();
        Eventually.Holds(() => Kvctl.Run(first.LocalSocket, "cluster", "recover", "--lost", "n2", "--lost", "n3", "--yes"),
            recovered => recovered.ExitCode == 0);
        first.Kill();
        second.Start();
        Eventually.Holds(() => Kvctl.Run(second.LocalSocket, "cluster", "recover", "--lost", "n1", "--lost", "n3", "--yes"),
            recovered => recovered.ExitCode == 0);
        first.Start();
        AwaitStatus(first, "n2 was declared lost, but is running and may have newer writes", "Before you delete any data");
        AwaitStatus(second, "n1 was declared lost, but is running and may have newer writes", "Before you delete any data");
        Eventually.Holds(() => Kvctl.Run(first.Endpoint, "op", "pause"), paused => paused.ExitCode == 0);
        AwaitStatus(second, "n2 is quarantined, because the others continue without it", "Before you delete any data");

        // The operator follows the runbook.
        first.Stop();
        second.Stop().ShouldBe(0, second.Log);
        second.Start();
        Eventually.Holds(() => Kvctl.Run(second.Endpoint, "get", "key", "--quorum"), read => read.Out == "v\n");
    }

    /// <summary>One of the members that the node knew has left too.</summary>
    [Test]
    public void A_node_that_was_removed_while_it_was_down_says_so_and_exits([Values] bool isCorrupt)
    {
        using var cluster = new KvdCluster(ClusterOptions.Failover);
        var away = cluster["n2"];
        away.Kill();
        cluster.Add("n4");
        cluster.Add("n5");
        foreach (var name in (string[])["n2", "n1"])
            Eventually.Holds(() => Kvctl.Run(cluster["n3"].Endpoint, "cluster", "leave", name), left => left.ExitCode == 0);
        if (isCorrupt) Directory.Delete(Path.Combine(away.DataDirectory, "wal"), recursive: true);
        away.Launch();
        away.WaitForExit();
        away.ExitCode.ShouldBe(0, away.Log);
        Eventually.Holds(() => away.Log, log => log.Contains("kvd: n2 was removed from the cluster", StringComparison.Ordinal));
    }

    /// <summary>n2 has a fast write that no other node has.</summary>
    [Test]
    public void What_only_a_removed_node_has_reaches_the_others_when_it_starts_once_more()
    {
        using var cluster = new KvdCluster(ClusterOptions.Failover);
        var away = cluster["n2"];
        cluster.PutAlone(away, "alone", "v");
        cluster.Add("n4");
        Eventually.Holds(() => Kvctl.Run(cluster["n3"].Endpoint, "cluster", "leave", "n2"), left => left.ExitCode == 0);
        Kvctl.Run(cluster["n3"].Endpoint, "get", "alone", "--quorum").ExitCode.ShouldNotBe(0);
        away.Launch();
        away.WaitForExit();
        away.ExitCode.ShouldBe(0, away.Log);
        Kvctl.Run(cluster["n3"].Endpoint, "get", "alone", "--quorum").Out.ShouldBe("v\n", away.Log);
    }

    /// <summary>
    /// Makes the logs diverge. Only n1 knows that n3 is outdated, and n1 is down. An operator admits n3, so n2 and n3 continue without the writes that n1
    /// and n3 had acknowledged.
    /// </summary>
    private static void Fork(KvdCluster cluster, int firstWrites, int secondWrites)
    {
        var (witness, unaware, old) = (cluster["n1"], cluster["n2"], cluster["n3"]);
        unaware.Stop();
        old.Stop();
        old.CopyDataTo(old.DataDirectory + ".image");
        old.Start();
        for (var i = 0; i < firstWrites; i++) Put(witness.Endpoint, $"k{i}", "first history");
        for (var i = 0; i < firstWrites; i++) AwaitApplied(witness, $"k{i}");
        witness.Stop();
        old.Stop();
        Directory.Delete(old.DataDirectory, recursive: true);
        Directory.Move(old.DataDirectory + ".image", old.DataDirectory);
        unaware.Start();
        old.Start();
        Eventually.Holds(() => Kvctl.Run(old.LocalSocket, "node", "admit"),
            admitted => admitted.Out.StartsWith("n3 is admitted", StringComparison.Ordinal));
        for (var i = 0; i < secondWrites; i++) Put(unaware.Endpoint, $"k{i}", "second history");
    }

    private static void Put(string endpoints, string key, string value) =>
        Eventually.Holds(() => Kvctl.Run(endpoints, "put", key, value, "--strong"), put => put.ExitCode == 0);

    /// <summary>A follower learns a little later that a write is committed. Only then does its export have the write when it runs alone.</summary>
    private static void AwaitApplied(KvdProcess node, string key) =>
        Eventually.Holds(() => Kvctl.Run(node.LocalSocket, "explain", key, "--json"), explained => explained.ExitCode == 0
            && explained.Json.GetProperty("nodes").EnumerateArray().Any(replica => replica.GetProperty("name").GetString() == node.Name
                && replica.GetProperty("found").ValueKind == JsonValueKind.True));

    /// <summary>Waits until one status contains all parts, because one part may become true a heartbeat after another.</summary>
    private static void AwaitStatus(KvdProcess asked, params string[] parts) =>
        Told(Eventually.Holds(() => Kvctl.Run(asked.Endpoint, "cluster", "status"), status => parts.All(status.Out.ReplaceLineEndings(" ").Contains)));

    /// <summary>Prints the output, and returns it without the line breaks that were added for a terminal.</summary>
    private static string Told(ProcessResult result)
    {
        TestContext.Out.WriteLine($"{result.Out}{result.Error}");
        return (result.Out + result.Error).ReplaceLineEndings(" ");
    }

    private static string InvitationFor(string name, KvdProcess member) =>
        Eventually.Holds(() => Kvctl.Run(member.LocalSocket, "cluster", "replace", name, "--json"), order => order.ExitCode == 0)
            .Json.GetProperty("invitation").GetString()!;

    /// <summary>Replaces a member with the commands that the status suggests.</summary>
    private static void Replace(string name, KvdProcess member, KvdProcess empty)
    {
        var invitation = InvitationFor(name, member);
        Eventually.Holds(() => Kvctl.Join(empty.LocalSocket, invitation), join => join.ExitCode == 0);
    }
}
