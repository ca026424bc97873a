using System.Text;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Processes;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Releases;

/// <summary>Watches, leases and locks during and after an upgrade from the real build of 0.1.</summary>
[TestFixture]
[NonParallelizable]
[Slow]
[OldRelease]
internal sealed class CoordinationUpgradeTests
{
    private const int Partitions = 16;

    private static readonly TimeSpan Ttl = TimeSpan.FromMinutes(10);

    private ReleaseBuild _old = null!;

    [OneTimeSetUp]
    public void BuildTheRelease() => _old = new ReleaseBuild("1092bb26");

    [Test]
    public async Task A_watch_needs_the_new_release_everywhere_and_the_rest_needs_a_final_upgrade()
    {
        using var cluster = new KvdCluster(new ClusterOptions { Program = _old.Program, Partitions = Partitions, HasFailover = true });
        await using var load = await SteadyLoad.StartAsync(cluster, isLight: true);
        Succeeds(_old.Kvctl(cluster.Endpoints, "put", "web/a", "1", "--strong"));

        Install(cluster, KvdBinary.Path, "n1", "n2");
        await WatchIsRefusedAsync(cluster);
        await NewWritesAreRefusedAsync(cluster);

        Install(cluster, KvdBinary.Path, "n3");
        WaitForLevel(cluster, level => level.Trial == FeatureLevel.Newest.Number);
        await WatchWorksAsync(cluster, "web/b", records: 2);
        await NewWritesAreRefusedAsync(cluster);

        // Neither the watch nor a refused write has left anything that the old release cannot read.
        load.Advance(300);
        Install(cluster, _old.Program, "n1");
        WaitForLevel(cluster, level => level == FeatureLevel.First);
        await WatchIsRefusedAsync(cluster);
        load.Advance(300);

        Install(cluster, KvdBinary.Path, "n1");
        KvdCluster.Retry(() => cluster.Endpoints, "cluster", "finalize-upgrade");
        WaitForLevel(cluster, level => level.Number == FeatureLevel.Newest.Number);
        await WatchWorksAsync(cluster, "web/c", records: 3);
        await using var client = await ConnectAsync(cluster.Nodes);
        foreach (var write in NewWrites(client, Utf8("web/a"), Utf8("lock"))) await write();
        load.Advance(300);

        var last = cluster["n3"];
        last.Stop().ShouldBe(0);
        last.Program = _old.Program;
        last.Launch();
        Eventually.Holds(() => !last.IsRunning);
        last.ExitCode.ShouldBe(70);
        last.Log.ShouldContain($"install kvd {FeatureLevel.Newest.Release} or newer here");
    }

    [Test]
    public async Task The_old_kvctl_reads_writes_saves_and_restores_at_the_new_level()
    {
        using var cluster = new KvdCluster(new ClusterOptions { Partitions = Partitions });
        var directory = Path.GetDirectoryName(cluster["n1"].DataDirectory)!;
        await using var client = await ConnectAsync(cluster.Nodes);
        await using var held = await client.LockAsync(Utf8("lock"), new LockOptions { Ttl = Ttl, Value = Utf8("host1") });
        await client.AddAsync(Utf8("counter"), 5);

        Succeeds(Old("cluster", "members"));
        Old("cluster", "status", "--json").Json.GetProperty("feature_level").GetInt32().ShouldBe(FeatureLevel.Newest.Number);
        Succeeds(Old("put", "plain", "value", "--if-absent"));
        StoredValue.Parse(Old("get", "lock", "--quorum", "--json").Out).ShouldBe([new("lock", "host1")]);
        StoredValue[] all = [new("counter", "5"), new("lock", "host1"), new("plain", "value")];
        StoredValue.Parse(Old("scan", "--quorum", "--json").Out).ShouldBe(all);
        var listed = Kvctl.Run(cluster.Endpoints, "leases", "--json").Json;
        (listed.GetProperty("fence").GetString(), listed.GetProperty("value").GetProperty("utf8").GetString()).ShouldBe(($"{held.Fence}", "host1"));

        var (ofOld, ofNew) = (Path.Combine(directory, "old.snapshot"), Path.Combine(directory, "new.snapshot"));
        Succeeds(Old("snapshot", "save", ofOld));
        Succeeds(Kvctl.Run(cluster.Endpoints, "snapshot", "save", ofNew));

        // The holder of a lock may reach a new cluster before the operator has restored it.
        await DeleteDataAsync(client);
        Succeeds(Kvctl.Run(cluster.Endpoints, "snapshot", "restore", ofOld));
        StoredValue.Parse(Old("scan", "--quorum", "--json").Out).ShouldBe(all);
        Kvctl.Run(cluster.Endpoints, "snapshot", "restore", ofOld).Error.ShouldContain("the cluster holds data");

        await held.ReleaseAsync();
        await DeleteDataAsync(client);
        Succeeds(Old("snapshot", "restore", ofNew));
        StoredValue.Parse(Old("scan", "--quorum", "--json").Out).ShouldBe([all[0], all[2]], "a snapshot has no leased record");

        ProcessResult Old(params string[] arguments) => _old.Kvctl(cluster.Endpoints, arguments);
    }

    [Test]
    public void A_new_cluster_does_not_begin_with_a_node_of_the_old_release()
    {
        var directory = Directory.CreateTempSubdirectory("kvd-test-").FullName;
        KvdProcess[] nodes = [.. ((string[])["n1", "n2", "n3"]).Select(name => new KvdProcess(name, directory, KvdProcess.LongElectionTimeout))];
        try
        {
            nodes[2].Program = _old.Program;
            KvdProcess.Start(nodes);
            var refusal = $"n3 runs an older release than this cluster allows: install kvd {FeatureLevel.Newest.Release} or newer there";
            var invitation = KvdCluster.Retry(() => nodes[0].LocalSocket, "cluster", "init", "--json").Json.GetProperty("invitation").GetString()!;
            KvdCluster.Retry(() => nodes[1].LocalSocket, "cluster", "join", invitation);
            Eventually.Holds(() => _old.Kvctl(nodes[2].LocalSocket, "cluster", "join", invitation, "--timeout", "3s"),
                join => $"{join}".Contains(refusal, StringComparison.Ordinal));

            var init = Kvctl.Run(nodes[0].LocalSocket, "cluster", "init", "--nodes", string.Join(',', nodes.Select(node => node.Endpoint)));
            init.ExitCode.ShouldNotBe(0);
            init.Error.ShouldContain($"runs an older release than this cluster allows: install kvd {FeatureLevel.Newest.Release} or newer there");
        }
        finally
        {
            foreach (var node in nodes) node.Dispose();
            Directory.Delete(directory, recursive: true);
        }
    }

    private static void Install(KvdCluster cluster, string program, params string[] names)
    {
        foreach (var name in names) cluster.Restart(cluster[name], program);
        cluster.WaitUntilWritable();
    }

    private static void WaitForLevel(KvdCluster cluster, Func<FeatureLevel, bool> condition)
    {
        foreach (var node in cluster.Nodes) Eventually.Holds(() => LevelAtAsync(node).GetAwaiter().GetResult(), condition);

        static async Task<FeatureLevel> LevelAtAsync(KvdProcess node)
        {
            await using var client = await ConnectAsync([node], coordinatorOnly: true);
            return (await client.Admin.TopologyAsync()).Level;
        }
    }

    private static async Task WatchIsRefusedAsync(KvdCluster cluster)
    {
        foreach (var node in cluster.Nodes)
        {
            await using var client = await ConnectAsync([node]);
            var refusal = await Should.ThrowAsync<KvException>(async () => await client.WatchAsync(Utf8("web/")).FirstAsync());
            (refusal.Code, refusal.Message).ShouldBe((KvError.UnsupportedVersion, "a watch needs kvd 0.2 on every node"));
        }
    }

    private static async Task WatchWorksAsync(KvdCluster cluster, string key, int records)
    {
        using var timeout = new CancellationTokenSource(TimeSpan.FromSeconds(60));
        await using var client = await ConnectAsync(cluster.Nodes);
        await using var updates = client.WatchAsync(Utf8("web/"), cancellation: timeout.Token).GetAsyncEnumerator(timeout.Token);
        (await updates.MoveNextAsync()).ShouldBeTrue();
        updates.Current.Records.Count.ShouldBe(records - 1);
        await client.PutAsync(Utf8(key), Utf8("1"), WriteOptions.Strong, timeout.Token);
        while (updates.Current.Records.Count < records) (await updates.MoveNextAsync()).ShouldBeTrue();
        updates.Current.Events.ShouldHaveSingleItem().Key.ToArray().ShouldBe(Utf8(key));
    }

    /// <summary>Each node gets requests for partitions that it leads, and for those of the others.</summary>
    private static async Task NewWritesAreRefusedAsync(KvdCluster cluster)
    {
        var keys = Enumerable.Range(0, 200).Select(i => Utf8($"refused/{i}")).DistinctBy(key => KeyPartition.Of(key, Partitions)).ToList();
        foreach (var (node, coordinatorOnly) in cluster.Nodes.Select(node => (node, true)).Append((cluster["n1"], false)))
        {
            await using var client = await ConnectAsync([node], coordinatorOnly);
            foreach (var write in keys.SelectMany(key => NewWrites(client, key, key)))
            {
                var refusal = await Should.ThrowAsync<KvException>(write);
                (refusal.Code, refusal.Outcome).ShouldBe((KvError.UnsupportedVersion, Outcome.NotApplied), $"{node.Name}: {refusal.Message}");
                refusal.Message.ShouldContain("kvctl cluster finalize-upgrade");
            }

            Kvctl.Run(node.Endpoint, "leases").Out.ShouldBe("No leases.\n");
        }
    }

    private static Func<Task>[] NewWrites(KvClient client, byte[] counter, byte[] name) =>
    [
        async () => await client.AddAsync(counter, 1),
        async () => await client.PutAsync(counter, Utf8("1"), new WriteOptions(Condition: WriteCondition.IfPresent)),
        async () => await client.DeleteAsync(counter, new WriteOptions { ReturnsPrevious = true }),
        async () => await (await client.GrantAsync(name, Ttl)).RevokeAsync(),
        async () => await (await client.LockAsync(name)).ReleaseAsync(),
    ];

    private static async Task DeleteDataAsync(KvClient client)
    {
        foreach (var key in (string[])["counter", "plain"]) await client.DeleteAsync(Utf8(key), WriteOptions.Strong);
    }

    private static async Task<KvClient> ConnectAsync(IEnumerable<KvdProcess> nodes, bool coordinatorOnly = false) =>
        await KvClient.ConnectAsync(new KvClientOptions
        {
            Endpoints = [.. nodes.Select(node => node.Endpoint)],
            CoordinatorOnly = coordinatorOnly,
            Timeout = TimeSpan.FromSeconds(60),
            ConnectTimeout = TimeSpan.FromSeconds(60),
            PingInterval = TimeSpan.FromSeconds(60),
        });

    private static void Succeeds(ProcessResult result) => result.ExitCode.ShouldBe(0, result.ToString());

    private static byte[] Utf8(string text) => Encoding.UTF8.GetBytes(text);
}
