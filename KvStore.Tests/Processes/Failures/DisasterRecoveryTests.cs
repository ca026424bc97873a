using KvStore.Daemon.Backup;
using KvStore.Daemon.Config;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Failures;

/// <summary>A secret and a snapshot bring a destroyed cluster back, and a snapshot brings back a prefix.</summary>
[Slow]
[Parallelizable]
internal sealed class DisasterRecoveryTests
{
    [Test]
    public async Task A_running_client_continues_with_its_old_connection_string()
    {
        using var cluster = new KvdCluster(ClusterOptions.Static with { HasFailover = true }).Start();
        var connection = cluster.Done("token", "create", "shop", "--prefix", "shop/").Out.Trim();
        var filler = cluster.PathOf("filler.jsonl");
        var lines = Enumerable.Range(0, 2000).Select(i => $$"""{"key":"filler/{{i}}","value":"v"}""");
        await File.WriteAllLinesAsync(filler, lines);
        cluster.Done("import", filler);
        await using var client = await KvClient.ConnectAsync(connection);
        await client.PutAsync("shop/1", "book", WriteOptions.Strong);
        var (exported, snapshot) = (cluster.Done("export").Out, cluster.PathOf("last.snapshot"));
        cluster.Done("snapshot", "save", snapshot);

        var hasBegun = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var seesPen = client.WatchAsync("shop/").AnyAsync(update =>
        {
            hasBegun.TrySetResult();
            return update.Records.ContainsKey("shop/2"u8.ToArray());
        }).AsTask();
        await hasBegun.Task.WaitAsync(TimeSpan.FromSeconds(60));

        cluster.Destroy();
        await Should.ThrowAsync<KvException>(async () => await client.GetAsync("shop/1", ReadOptions.Quorum));
        cluster.Start();
        await Should.ThrowAsync<KvException>(async () => await client.GetAsync("shop/1", ReadOptions.Quorum), "an empty cluster must not answer");

        // The watch must outlast more refusals than it allows for a revoked token.
        var before = Refusals(cluster);
        Eventually.Holds(() => Refusals(cluster), count => seesPen.IsCompleted || count > before + (3 * RetryPolicy.SecondOpinions));
        var restored = Kvctl.RunWithInput(cluster.Nodes[0].LocalSocket, await File.ReadAllBytesAsync(snapshot), "snapshot", "restore", "-");
        restored.Out.ShouldContain("Tokens restored: shop.", customMessage: restored.ToString());
        cluster.Done("export").Out.ShouldBe(exported);

        Eventually.Holds(() => Read(client), value => value == "book");
        await client.PutAsync("shop/2", "pen", WriteOptions.Strong);
        Kvctl.Run(connection, "get", "shop/2", "--quorum").Out.ShouldBe("pen\n");
        (await seesPen.WaitAsync(TimeSpan.FromSeconds(60))).ShouldBeTrue();
    }

    [Test]
    public async Task An_unfinished_restore_does_not_become_the_newest_snapshot()
    {
        using var cluster = new KvdCluster(ClusterOptions.Static).Start();
        var socket = cluster.Nodes[0].LocalSocket;
        var directory = Directory.CreateDirectory(cluster.PathOf("backups")).FullName;
        cluster.Done("snapshot", "save", directory);
        var whole = Directory.GetFiles(directory).ShouldHaveSingleItem();
        var renamed = Path.Combine(directory, SnapshotDirectory.NameAt(DateTime.UtcNow.AddDays(-1)));
        File.Move(whole, renamed);
        await using var client = await KvClient.ConnectAsync(socket);
        await client.Admin.ChangeAsync(new ChangeRequest.MarkRestore(true));
        foreach (var node in cluster.Nodes)
            Eventually.Holds(() => Kvctl.Run(node.LocalSocket, "cluster", "status").Out, text => text.Contains("A restore"));

        Kvctl.Run(socket, "snapshot", "save", directory, "--keep", "1").Error.ShouldContain("a restore has not finished");
        Directory.GetFiles(directory).ShouldBe([renamed]);
        var (code, _, error) = Kvctl.Run(socket, "snapshot", "save", cluster.PathOf("part.snapshot"));
        code.ShouldBe(10);
        error.ShouldContain("a restore has not finished");

        cluster.Done("snapshot", "restore", renamed, "--merge", "--tokens");
        cluster.Done("snapshot", "save", directory);
    }

    [Test]
    public void Tokens_return_only_when_asked_for_and_with_the_same_secret()
    {
        using var cluster = new KvdCluster(ClusterOptions.Static with { HasFailover = true }).Start();
        var snapshot = cluster.PathOf("last.snapshot");
        cluster.Done("token", "create", "shop", "--all-keys");
        var web = cluster.OutputOf("token", "create", "web", "--all-keys");
        var vault = cluster.OutputOf("token", "create", "vault", "--role", "backup");
        cluster.With("deleted", "v").Done("snapshot", "save", snapshot);
        cluster.Destroy();
        cluster.Start().Done("token", "create", "vault", "--role", "backup");

        string[] restore = ["snapshot", "restore", snapshot, "--only-token"];
        cluster.Operate([.. restore, "vault"]).Error.ShouldContain("with another secret");
        cluster.Operate([.. restore, "wbe"]).Error.ShouldContain("no token of that name");
        cluster.Done([.. restore, "web", "--plan"]).Out.ReplaceLineEndings(" ")
            .ShouldMatch("web would be restored.*Rights: read and write all keys .* retired since is valid again");
        cluster.Done("token", "list").Out.ShouldNotContain("web");
        cluster.Done([.. restore, "web"]).Out.ShouldContain("web works again");
        cluster.Done([.. restore, "web", "--json"]).Json.GetProperty("changed").GetBoolean().ShouldBeFalse();
        Kvctl.Run(web, "get", "deleted", "--quorum").ExitCode.ShouldBe(3);
        Kvctl.Run(vault, "get", "deleted", "--quorum").ExitCode.ShouldBe(7);

        cluster.Done("snapshot", "restore", snapshot, "--merge").Error.ShouldContain("lacks these tokens of the snapshot: shop");
        cluster.Done("token", "list").Out.ShouldNotContain("shop");
        cluster.Done("snapshot", "restore", snapshot, "--merge", "--tokens").Out.ShouldContain("Tokens restored: shop.");
        File.ReadAllBytes(snapshot).AsSpan().IndexOf(SecretFile.Read(cluster.SecretPath)).ShouldBe(-1);

        cluster.Destroy();
        cluster.NewSecret(Path.GetFileName(cluster.SecretPath));
        cluster.Start().Done("snapshot", "restore", snapshot).Error.ShouldContain("this cluster has another secret");
        cluster.Operate("snapshot", "restore", snapshot, "--only-token", "shop").Error.ShouldContain("another secret");
        cluster.Done("token", "list").Out.ShouldNotContain("shop");
    }

    [Test]
    public void The_empty_snapshot_of_a_new_cluster_is_not_restored_in_place_of_the_old_one()
    {
        using var cluster = new KvdCluster(ClusterOptions.Static with { HasFailover = true }).Start();
        var directory = Directory.CreateDirectory(cluster.PathOf("snapshots")).FullName;
        var old = Path.Combine(directory, "kvd-20200101T000000Z.snapshot");
        cluster.Done("put", "k", "v");
        cluster.Done("snapshot", "save", old);
        cluster.Destroy();
        cluster.Start().Done("snapshot", "save", directory);

        var refused = cluster.Operate("snapshot", "restore", directory);
        refused.ExitCode.ShouldBe(2);
        refused.Error.ShouldContain(old);
        cluster.Done("snapshot", "verify", directory).Error.ShouldContain(old);
        cluster.Done("snapshot", "restore", old);
        cluster.Done("get", "k", "--quorum").Out.ShouldBe("v\n");
    }

    [Test]
    public async Task A_prefix_returns_to_its_state_in_the_newest_snapshot_of_a_directory()
    {
        using var cluster = new KvdCluster(ClusterOptions.Static).Start();
        var directory = Directory.CreateDirectory(cluster.PathOf("snapshots")).FullName;
        foreach (var key in (string[])["a/same", "a/changed", "a/deleted", "a/ttl", "b/other"]) cluster.Done("put", key, "old", "--strong");
        var saved = cluster.Done("export", "a/").Out;
        cluster.Done("snapshot", "save", directory);
        await File.WriteAllTextAsync(Path.Combine(directory, "kvd-20200101T000000Z.snapshot"), "an older one");
        cluster.Done("snapshot", "export", directory, "a/").Out.Split('\n').ShouldBe(saved.Split('\n'), ignoreOrder: true);

        foreach (var key in (string[])["a/changed", "a/new", "b/other"]) cluster.Done("put", key, "new", "--strong");
        cluster.Done("put", "a/ttl", "old", "--ttl", "1h", "--strong");
        cluster.Done("delete", "a/deleted", "--strong");
        await using var client = await KvClient.ConnectAsync(cluster.Done("token", "create", "app", "--all-keys").Out.Trim());
        await using var held = await client.LockAsync("a/lock");
        var changed = cluster.Done("export").Out;

        string[] restore = ["snapshot", "restore", directory, "--prefix", "a/"];
        cluster.Done([.. restore, "--overwrite", "--plan"]).Out.ShouldContain("would be added: 1, replaced: 2, deleted: 1, kept: 2.");
        var merge = cluster.Operate([.. restore, "--merge", "--plan"]);
        merge.ExitCode.ShouldBe(10, "a/changed would keep its new value");
        merge.Out.ShouldContain("would be added: 1, replaced: 0, deleted: 0, kept: 5.");
        cluster.Operate("snapshot", "restore", directory, "--prefix", "a/n", "--overwrite").Error.ShouldContain("has no key that begins with 'a/n'");
        cluster.Done("export").Out.ShouldBe(changed);

        cluster.Done([.. restore, "--overwrite"]).Out.ShouldStartWith("Records added: 1, replaced: 2, deleted: 1, kept: 2.\n");
        cluster.Done([.. restore, "--overwrite"]).Out.ShouldStartWith("Records added: 0, replaced: 0, deleted: 0, kept: 5.\n");
        cluster.Done("export", "a/").Out.ShouldBe(saved);
        cluster.Done("get", "b/other", "--quorum").Out.ShouldBe("new\n");
        cluster.Done("get", "a/lock", "--quorum");

        var drill = cluster.Done("snapshot", "drill", directory, "--json").Last;
        (drill.GetProperty("equal").GetBoolean(), drill.GetProperty("written").GetString()).ShouldBe((true, "5"));
        cluster.Done("get", "b/other", "--quorum").Out.ShouldBe("new\n");
    }

    private static double Refusals(KvdCluster cluster) =>
        cluster.Nodes.Sum(node => node.MetricAsync("kvd_access_refusals_total").GetAwaiter().GetResult());

    private static string Read(KvClient client)
    {
        try
        {
            return client.GetAsync("shop/1", ReadOptions.Quorum).AsTask().GetAwaiter().GetResult().ValueText ?? "";
        }
        catch (KvException failure)
        {
            return $"{failure.Code}: {failure.Message}";
        }
    }
}
