using KvStore.Tests.Chaos.Nodes;
using KvStore.Tests.Packaging;
using KvStore.Tests.Processes;
using KvStore.Tests.Systemd;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Manual;

[Slow]
[Parallelizable]
internal sealed class GoExampleTests
{
    [Test]
    public void The_example_needs_only_the_string_skips_a_dead_node_and_checks_the_key()
    {
        if (!SystemTool.Exists("go")) Assert.Ignore("go is not installed");
        using var cluster = new KvdCluster(ClusterOptions.Secured with { HasFailover = true }).With("{shop}/1", "book");
        var (program, token) = (cluster.PathOf("example"), cluster.TokenFor("shop", "{shop}/").Trim());
        File.WriteAllText($"{program}.go", new HowTo("../reference/other-languages.md")["example.go"]);
        Shell.Local.Run($"GOCACHE='{program}.cache' GOPATH='{program}.path' go build -o '{program}' '{program}.go'");
        cluster["n3"].Stop();
        cluster.WaitForPrimaries();

        for (var run = 0; run < 6; run++) Run(token).Out.Trim().ShouldBe("9");
        Run($"{token.Split('@')[0]}@{cluster["n1"].Endpoint}/{new string('A', 43)}").Error.ShouldContain("another key");

        ProcessResult Run(string connection)
        {
            File.WriteAllText($"{program}.token", connection);
            return Shell.Local.Try($"KVCTL_TOKEN_FILE='{program}.token' '{program}'");
        }
    }
}
