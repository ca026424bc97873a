using KvStore.Daemon.Config;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Lifecycle;

/// <summary>Real processes that get their cluster from the configuration, and the commands that a provisioning tool repeats.</summary>
[Slow]
[Parallelizable]
internal sealed class ConfiguredClusterTests
{
    [Test]
    public void Three_nodes_bootstrap_a_wiped_one_heals_and_a_fourth_joins()
    {
        using var cluster = new KvdCluster(ClusterOptions.Static with { Nodes = 4, HasFailover = true });
        cluster.Nodes[0].Start();
        var waiting =
            Eventually.Holds(() => cluster.Operate("cluster", "status"), status => status.Error.Contains("cannot reach", StringComparison.Ordinal));
        waiting.Error.ShouldContain(cluster.Nodes[2].Endpoint);
        cluster.Nodes[0].Log.ShouldNotContain($"reach {cluster.Nodes[0].Endpoint}");
        cluster.Operate("cluster", "status", "--wait", "300ms").ExitCode.ShouldBe(waiting.ExitCode);
        KvdProcess.Start(cluster.Nodes[1..3]);
        cluster.Done("cluster", "status", "--wait", "90s");
        cluster.Done("put", "key", "value", "--strong");
        cluster.Done("cluster", "secret").Out.ShouldBe(File.ReadAllText(cluster.SecretPath));
        Kvctl.Run(cluster.Nodes[0].Endpoint, "get", "key").ExitCode.ShouldBe(7, "the cluster is secured, even on loopback");

        cluster.Nodes[0].Kill();
        Directory.Delete(cluster.Nodes[0].DataDirectory, recursive: true);
        cluster.Nodes[0].Start();
        cluster.Done("cluster", "status", "--wait", "90s");
        cluster.Done("get", "key", "--quorum").Out.ShouldBe("value\n");

        cluster.Nodes[3].Start();
        Eventually.Holds(() => cluster.Operate("cluster", "status"), status => status.Out.Contains("all 4 nodes are up", StringComparison.Ordinal));
        foreach (var node in cluster.Nodes) node.Log.ShouldNotContain(File.ReadAllText(cluster.SecretPath).Trim());
    }

    [Test]
    public void Every_node_says_that_one_has_another_secret()
    {
        using var cluster = new KvdCluster(ClusterOptions.Static);
        KvdProcess.Start(cluster.Nodes[..2]);
        cluster.Variables[Settings.SecretFile.EnvironmentVariable] = cluster.NewSecret("other.secret");
        cluster.Nodes[2].Start();
        foreach (var node in cluster.Nodes)
            Eventually.Holds(() => Kvctl.Run(node.LocalSocket, "cluster", "status").Error.ReplaceLineEndings(" "),
                error => error.Contains("another secret", StringComparison.Ordinal));
    }

    [Test]
    public void Only_an_empty_node_needs_the_secret_and_an_old_one_admits_none()
    {
        using var cluster = new KvdCluster(ClusterOptions.Static with { Nodes = 4, HasFailover = true }).Start();
        var (member, fourth) = (cluster.Nodes[0], cluster.Nodes[3]);
        cluster.Done("cluster", "rotate-key");
        cluster.Done("cluster", "rotate-key", "--finish");
        fourth.Start();
        Eventually.Holds(() => fourth.Log, log => log.Contains("the cluster has another secret", StringComparison.Ordinal));
        fourth.Stop();

        File.WriteAllText(cluster.SecretPath, cluster.Done("cluster", "secret").Out);
        File.SetUnixFileMode(cluster.SecretPath, UnixFileMode.UserRead | UnixFileMode.OtherRead);
        member.Stop();
        member.Start();
        cluster.Done("cluster", "status", "--wait", "90s");
        fourth.Launch();
        Eventually.Holds(() => !fourth.IsRunning && fourth.Log.Contains("all users may read it", StringComparison.Ordinal));
        fourth.ExitCode.ShouldBe(ConfigException.ExitCode);

        File.SetUnixFileMode(cluster.SecretPath, UnixFileMode.UserRead);
        fourth.Start();
        Eventually.Holds(() => cluster.Operate("cluster", "status"), status => status.Out.Contains("all 4 nodes are up", StringComparison.Ordinal));
    }

    [Test]
    public void A_connection_string_is_derived_before_the_cluster_exists()
    {
        using var cluster = new KvdCluster(ClusterOptions.Static);
        var (members, tokens) = (cluster.Variables[Settings.Members.EnvironmentVariable], cluster.NewSecret("tokens.secret"));
        string[] files = ["--cluster-secret", cluster.SecretPath, "--secret-file", tokens];
        var line = cluster.Done(["token", "derive", "shop", "--members", members, .. files]).Out.Trim();
        cluster.Operate(["token", "derive", "shop", .. files]).Error.ShouldContain("--members is missing");
        cluster.Operate(["token", "derive", "shop", "--members", "host1", .. files]).Error.ShouldContain("a list of 3 to");
        cluster.Operate(["token", "derive", "a/b", "--members", members, .. files]).Error.ShouldContain("the name of a token has");

        cluster.Start();
        var early = Kvctl.Run(line, "put", "shop/1", "book", "--json").Json;
        (early.GetProperty("error").GetString(), early.GetProperty("retryable").GetBoolean()).ShouldBe(("unavailable", true));
        early.GetProperty("message").GetString()!.ShouldContain("has no tokens yet");
        cluster.Done("token", "create", "shop", "--prefix", "shop/", "--secret-file", tokens);
        Kvctl.Run(line, "put", "shop/1", "book").ExitCode.ShouldBe(0);
        cluster.Done("token", "revoke", "shop");
        Kvctl.Run(line, "get", "shop/1", "--json").Json.GetProperty("error").GetString().ShouldBe("unauthorized");
    }

    [Test]
    public void A_repeated_command_changes_nothing_and_says_so()
    {
        using var cluster = new KvdCluster(ClusterOptions.Static).Start();
        string[] create = ["token", "create", "shop", "--prefix", "shop/", "--secret-file", cluster.NewSecret("tokens.secret"), "--if-absent", "--json"];
        var (first, second) = (cluster.Done(create).Json, cluster.Done(create).Json);
        (first.GetProperty("changed").GetBoolean(), second.GetProperty("changed").GetBoolean()).ShouldBe((true, false));
        second.GetProperty("connect").GetString().ShouldBe(first.GetProperty("connect").GetString());
        Kvctl.Run(second.GetProperty("connect").GetString()!, "put", "shop/1", "book").ExitCode.ShouldBe(0);
        cluster.Done("token", "create", "shop", "--prefix", "shop/", "--if-absent").Out.ShouldBeEmpty();
        cluster.Operate("token", "create", "shop", "--if-absent").Error.ShouldContain("already exists, with other prefixes");
        cluster.Operate([.. create, "--role", "read"]).Out.ShouldContain("already exists, with the role write");
        cluster.Operate([.. create, "--expires", "1h"]).Out.ShouldContain("already exists, and never expires");
        cluster.NewSecret("tokens.secret");
        cluster.Operate(create).Out.ShouldContain("already exists, with another secret");

        string[] revoke = ["token", "revoke", "shop", "--if-present", "--json"];
        (cluster.Done(revoke).Json.GetProperty("changed").GetBoolean(), cluster.Done(revoke).Json.GetProperty("changed").GetBoolean()).ShouldBe((true, false));
        cluster.Operate("token", "revoke", "shop").ExitCode.ShouldBe(2);

        cluster.Done("cluster", "init", "--if-absent", "--partitions", "16", "--json").Json.GetProperty("changed").GetBoolean().ShouldBeFalse();
        cluster.Operate("cluster", "init", "--if-absent", "--partitions", "64").Error.ShouldContain("a cluster that has 16 partitions");
    }
}
