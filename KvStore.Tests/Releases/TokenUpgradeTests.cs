using KvStore.Tests.Processes;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Releases;

/// <summary>Read prefixes and updates of tokens beside release 0.4.0, which knows neither.</summary>
[Slow]
[OldRelease]
[Parallelizable]
internal sealed class TokenUpgradeTests
{
    private const string Commit = "131f7b03";
    private const int Unauthorized = 7;

    [Test]
    public void Its_kvctl_has_the_rights_keeps_them_in_a_rotation_and_never_widens_them()
    {
        var old = new ReleaseBuild(Commit);
        using var cluster = new KvdCluster(ClusterOptions.Secured).With("w/k", "v").With("r/k", "v");
        cluster.Done("token", "create", "shop", "--prefix", "w/", "--read-prefix", "r/");
        Operate("token", "list").ShouldContain("shop: write w/;");
        var line = Operate("token", "rotate", "shop");
        Operate("token", "rotate", "shop", "--finish");
        foreach (var command in (string[])["get w/k", "put w/k v", "get r/k", "scan r/", "history show r/k"])
            old.Kvctl(line, command.Split(' ')).ExitCode.ShouldBe(0, command);
        foreach (var command in (string[])["put r/k v", "delete r/k", "lock r/lock -- true", "get x/k", "put x/k v"])
            old.Kvctl(line, command.Split(' ')).ExitCode.ShouldBe(Unauthorized, command);

        var file = cluster.PathOf("new.snapshot");
        cluster.Done("snapshot", "save", file);
        using var watch = new BackgroundProcess(old.Program, "ctl", "--endpoints", line, "watch", "r/").Prints("synced");
        cluster.Done("token", "update", "shop", "--no-read-prefix");
        watch.End().ExitCode.ShouldBe(Unauthorized);
        Operate("token", "revoke", "shop");
        Operate("snapshot", "restore", file, "--merge", "--tokens");
        cluster.OutputOf("token", "list").ShouldContain("shop: write w/;");

        string Operate(params string[] words)
        {
            var result = old.Kvctl(cluster.Nodes[0].LocalSocket, words);
            result.ExitCode.ShouldBe(0, $"{result}");
            return result.Out.Trim();
        }
    }

    [Test]
    public void Its_nodes_get_no_read_prefix_and_the_operator_learns_why()
    {
        using var old = new KvdCluster(ClusterOptions.Static with { Program = new ReleaseBuild(Commit).Program }).Start();
        var file = old.PathOf("new.snapshot");
        string[] create = ["token", "create", "shop", "--prefix", "w/", "--read-prefix", "r/"];
        using (var newer = new KvdCluster(ClusterOptions.Static))
        {
            File.Copy(old.SecretPath, newer.SecretPath, overwrite: true);
            newer.Start().Done(create);
            newer.Done("snapshot", "save", file);
        }

        old.Operate(create).Error.ShouldContain("read prefixes need release 0.5");
        old.Done("snapshot", "restore", file).Error.ShouldContain("loses its read prefixes");
        old.Operate("token", "update", "shop", "--role", "read").Error.ShouldContain("need release 0.5");
        old.OutputOf("token", "list").ShouldContain("shop: write w/;");
    }
}
