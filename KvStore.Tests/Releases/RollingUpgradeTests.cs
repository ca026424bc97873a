using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Tests.Processes;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Releases;

/// <summary>The real build of the newest release and this one in one cluster.</summary>
[TestFixture]
[NonParallelizable]
[Slow]
internal sealed class RollingUpgradeTests
{
    /// <summary>Each build has to read tables that the other one has written.</summary>
    private static readonly Dictionary<string, string> SmallMemTables = new() { ["KVD_STORAGE__MEMTABLE"] = "1MiB" };

    [Test]
    public async Task Nodes_are_upgraded_and_downgraded_one_by_one_under_load()
    {
        var released = new ReleaseBuild();
        using var cluster = new KvdCluster(new ClusterOptions { Program = released.Program, Variables = SmallMemTables, HasFailover = true });
        var isLevelKept = LevelOf(cluster) == FeatureLevel.Newest.Number;
        var backups = Directory.CreateDirectory(cluster.PathOf("backups")).FullName;
        released.Kvctl(cluster.Endpoints, "snapshot", "save", "--incremental", backups).ExitCode.ShouldBe(0);
        var written = new List<StoredValue>();
        await using (var load = await SteadyLoad.StartAsync(cluster, isLight: true))
        {
            foreach (var program in (string[])[KvdBinary.Path, released.Program, KvdBinary.Path])
            {
                foreach (var node in cluster.Nodes)
                {
                    load.Restart(node, program);
                    cluster.WaitUntilWritable();
                    written.AddRange(WriteWithBothClients(released, node, $"step/{written.Count:00}"));
                    StoredValue.Parse(released.Kvctl(node.Endpoint, "scan", "step/", "--quorum", "--json").Out).ShouldBe(written);
                    foreach (var asked in cluster.Nodes) CheckDefaultReads(asked, written);
                    released.Kvctl(node.Endpoint, "cluster", "status", "--json").Json.GetProperty("nodes")
                        .EnumerateArray().ShouldAllBe(member => member.GetProperty("reachable").GetBoolean());

                    // Both builds compute the digests of their replicas.
                    if (node == cluster["n2"]) Kvctl.Run(cluster.Endpoints, "repair").Out.ShouldBe("All replicas of 16 partitions are identical and intact.\n");
                }
            }

            load.Advance(1000);
        }

        StoredValue.Parse(Kvctl.Run(cluster.Endpoints, "scan", "step/", "--quorum", "--json").Out).ShouldBe(written);
        await ReplicaContents.EqualOnAll(cluster, TimeSpan.FromSeconds(30));

        KvdCluster.Retry(() => cluster.Endpoints, "cluster", "finalize-upgrade");
        Eventually.Holds(() => LevelOf(cluster), level => level == FeatureLevel.Newest.Number);
        ContinueChain(cluster, backups, written);
        cluster.Done("delete", "step/00/b");
        CheckManualHistory(cluster, changes: written.Count + 1);

        cluster.Done("delete", "step/00/a");
        released.Kvctl(cluster.Endpoints, "cluster", "status", "--json").Json.GetProperty("nodes").GetArrayLength().ShouldBe(3);
        released.Kvctl(cluster.Endpoints, "put", "step/00/b", "old kvctl").ExitCode.ShouldBe(0);
        cluster.Done("rollback", "step/00/a");
        released.Kvctl(cluster.Endpoints, "get", "step/00/a", "--quorum").Out.Trim().Length.ShouldBe(120_000);
        if (!isLevelKept) return;

        // Without a new feature level, even a final upgrade allows a downgrade.
        cluster.Restart(cluster["n3"], released.Program);
        cluster.WaitUntilWritable();
        await ReplicaContents.EqualOnAll(cluster, TimeSpan.FromSeconds(30));
    }

    [Test]
    public async Task A_cluster_that_was_never_finalized_since_level_2_is_upgraded_and_downgraded_under_load()
    {
        var released = new ReleaseBuild();
        using var cluster = new RecordedCluster(Release.Newest, "level-2");
        foreach (var node in cluster.Nodes) node.Program = released.Program;
        KvdProcess.Start(cluster.Nodes);
        cluster.Run("cluster", "status");

        await using var client = await KvClient.ConnectAsync(string.Join(',', cluster.Nodes.Select(n => n.Endpoint)));
        using var stop = new CancellationTokenSource();
        var added = 0;
        var load = Task.Run(async () =>
        {
            var patient = new WriteOptions { Timeout = Eventually.Deadline };
            for (; !stop.IsCancellationRequested; added++) await client.AddAsync("load", 1, patient);
        });
        foreach (var program in (string[])[KvdBinary.Path, released.Program, KvdBinary.Path])
        {
            foreach (var node in cluster.Nodes)
            {
                node.Stop();
                node.Program = program;
                node.Start();
                cluster.Run("cluster", "status");
                var before = added;
                await Eventually.HoldsAsync(() => load.IsCompleted || added > before + 10);
                if (node == cluster.Nodes[1]) cluster.Run("repair").Out.ShouldStartWith("All replicas");
            }
        }

        await stop.CancelAsync();
        await load;
        cluster.Run("get", "load").Out.ShouldBe($"{added}\n");
        cluster.Run("delete", "load");
        cluster.Run("cluster", "finalize-upgrade");
        foreach (var node in cluster.Nodes) RecordedCluster.AwaitRecords(node, "--nearest", cluster.Release.Committed);
    }

    /// <summary>The node that is asked, and each primary, may be of either release.</summary>
    private static void CheckDefaultReads(KvdProcess node, List<StoredValue> written)
    {
        StoredValue.Parse(Kvctl.Run(node.Endpoint, "scan", "step/", "--json").Out).ShouldBe(written);
        Kvctl.Run(node.Endpoint, "get", "step/00/b").Out.ShouldBe("small\n");
        Kvctl.Run(node.Endpoint, "get", "step/00/b", "x", "y", "z", "--default", "none").Out
            .ShouldBe("small\nnone\nnone\nnone\n");
    }

    private static int LevelOf(KvdCluster cluster) =>
        cluster.Operate("cluster", "status", "--json").Json.GetProperty("feature_level").GetInt32();

    private static void ContinueChain(KvdCluster cluster, string backups, List<StoredValue> written)
    {
        cluster.Done("snapshot", "save", "--incremental", backups);
        Directory.GetFiles(backups, "*.snapshot").ShouldHaveSingleItem();
        StoredValue.Parse(cluster.OutputOf("snapshot", "export", backups, "step/")).ShouldBe(written);
    }

    /// <summary>The cluster began with this history, and both builds have added to it.</summary>
    private static void CheckManualHistory(KvdCluster cluster, int changes) =>
        cluster.OutputOf("history", "show", "--prefix", "step/", "--json").Split('\n').Length.ShouldBe(changes);

    private static StoredValue[] WriteWithBothClients(ReleaseBuild released, KvdProcess node, string key)
    {
        var large = new string('v', 120_000);
        foreach (var put in (ProcessResult[])[released.Kvctl(node.Endpoint, "put", $"{key}/a", large, "--if-absent"),
            Kvctl.Run(node.Endpoint, "put", $"{key}/b", "small", "--strong")])
            put.ExitCode.ShouldBe(0, put.ToString());
        return [StoredValue.Of(System.Text.Encoding.UTF8.GetBytes($"{key}/a"), System.Text.Encoding.UTF8.GetBytes(large), 0), new($"{key}/b", "small")];
    }
}
