using System.Text.Json;
using KvStore.Tests.Processes;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Releases;

/// <summary>The kvctl of commit f1293fbd, built from the history, against today's nodes.</summary>
[Slow]
[OldRelease]
[Parallelizable]
internal sealed class FormerKvctlTests
{
    private const int ConditionFailed = 4;
    private const int Unauthorized = 7;

    [Test]
    public void It_reads_and_writes_on_an_open_cluster()
    {
        var release = new ReleaseBuild(Release.First);
        using var cluster = new KvdCluster(ClusterOptions.Default);
        var keys = Enumerable.Range(10, 6).Select(i => $"k/{i}").ToArray();
        foreach (var key in keys) Run(0, "put", key, $"v{key}", "--strong");
        Run(0, ["get", "--quorum", .. keys]).ShouldBe(string.Concat(keys.Select(key => $"v{key}\n")));
        Run(0, "scan", "k/", "--keys-only", "--quorum").ShouldBe(string.Concat(keys.Select(key => $"{key}\n")));
        Kvctl.Run(cluster.Endpoints, "get", "k/10").Out.ShouldBe("vk/10\n");

        var revision = JsonElement.Parse(Run(0, "put", "lock", "a", "--if-absent", "--ttl", "1h", "--json")).GetProperty("revision").GetString()!;
        Run(ConditionFailed, "put", "lock", "b", "--if-absent", "--json").ShouldContain("condition_failed");
        JsonElement.Parse(Run(0, "get", "lock", "--at-least", revision, "--json")).GetProperty("expires_at").ValueKind.ShouldBe(JsonValueKind.String);
        Run(0, "delete", "lock", "--if-version", revision);
        Run(0, ["delete", "--strong", .. keys]);
        Run(0, "scan", "--quorum").ShouldBeEmpty();

        foreach (var command in (string[][])[["cluster", "status"], ["cluster", "members"], ["cluster", "ring"], ["explain", "lock"]])
            Eventually.Holds(() => release.Kvctl(cluster.Endpoints, command), result => result.ExitCode == 0).Out.ShouldContain("n3");

        // It is given one node, and finds the others in the topology.
        string Run(int exitCode, params string[] words)
        {
            var result = release.Kvctl(cluster.Nodes[0].Endpoint, [.. words, "--timeout", "30s"]);
            result.ExitCode.ShouldBe(exitCode, $"{result}");
            return result.Out;
        }
    }

    [Test]
    public void A_secured_cluster_tells_it_what_to_do()
    {
        var release = new ReleaseBuild(Release.First);
        using var cluster = new KvdCluster(ClusterOptions.Secured);
        var refused = release.Kvctl(cluster.Nodes[0].Endpoint, "get", "shop/1");
        refused.ExitCode.ShouldBe(Unauthorized, $"{refused}");
        refused.Error.ShouldContain("this cluster is secured, and this client is too old");
    }
}
