using KvStore.Tests.Processes;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Releases;

/// <summary>Snapshots, increments and their tables beside the real builds of the releases.</summary>
[TestFixture]
[Slow]
[OldRelease]
[Parallelizable]
internal sealed class BackupUpgradeTests
{
    [Test]
    public void A_chain_begins_before_an_upgrade_and_continues_after_it([ValueSource(typeof(Release), nameof(Release.WithoutHistories))] string commit)
    {
        var old = new ReleaseBuild(commit);
        using var cluster = new KvdCluster(new ClusterOptions { Program = old.Program, IsSecured = true, HasFailover = true }).With("a", "1");
        var directory = Directory.CreateDirectory(cluster.PathOf("backups")).FullName;
        string[] save = ["snapshot", "save", "--incremental", directory, "--json"];
        cluster.Done(save).Last.GetProperty("consistent").GetBoolean().ShouldBeFalse();
        cluster.Operate(save).Out.ShouldContain("increments need release 0.3");

        // A node that stops flushes its memtables. So each release writes a table here that the other one reads.
        cluster.With("b", "2");
        foreach (var node in cluster.Nodes) cluster.Restart(node, KvdBinary.Path);
        cluster.With("c", "3").Restart(cluster.Nodes[2], old.Program);
        cluster.Done("repair");
        cluster.Nodes[2].Log.ShouldNotContain("corrupt");
        cluster.Restart(cluster.Nodes[2], KvdBinary.Path);
        var increment = cluster.Done(save).Last;
        (increment.GetProperty("records").GetString(), increment.GetProperty("full_partitions").GetInt32()).ShouldBe(("2", 0));
        Old("snapshot", "restore", increment.GetProperty("file").GetString()!, "--merge").Error.ShouldContain("kind 4");

        cluster.Operate("token", "create", "vault", "--role", "backup").Error.ShouldContain("finalize-upgrade");
        cluster.Operate("history", "enable", "b").Error.ShouldContain("finalize-upgrade");
        KvdCluster.Retry(() => cluster.Nodes[0].LocalSocket, "cluster", "finalize-upgrade");
        KvdCluster.Retry(() => cluster.Nodes[0].LocalSocket, "history", "enable", "b");
        cluster.Done("token", "create", "vault", "--role", "backup");
        Old("token", "rotate", "vault").ExitCode.ShouldBe(0);
        cluster.OutputOf("token", "list").ShouldContain("vault: backup");
        cluster.Done("snapshot", "save", cluster.PathOf("new.snapshot"), "--strict");
        cluster.Done("delete", "b");
        Old("snapshot", "restore", cluster.PathOf("new.snapshot"), "--merge").ExitCode.ShouldBe(0);
        cluster.OutputOf("get", "b", "--quorum").ShouldBe("2");

        // The release's kvctl is an author, too, through each node.
        foreach (var node in cluster.Nodes) old.Kvctl(node.LocalSocket, "put", "b", "local").ExitCode.ShouldBe(0);
        old.Kvctl(cluster.OutputOf("token", "create", "old"), "put", "b", "token").ExitCode.ShouldBe(0);
        cluster.OutputOf("history", "show", "b").ShouldMatch(@"old from 127.0.0.1 +token\n.* on n3 +local\n.* on n2 +local\n.* on n1 +local\n");

        ProcessResult Old(params string[] words) => old.Kvctl(cluster.Nodes[0].LocalSocket, words);
    }
}
