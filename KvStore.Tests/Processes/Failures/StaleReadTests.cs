using System.Net;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Failures;

/// <summary>Reads that state no consistency, at a node that has missed writes.</summary>
[Parallelizable]
internal sealed class StaleReadTests
{
    private const int Stop = 19;
    private const int Continue = 18;

    private static readonly ClusterOptions s_options = ClusterOptions.Failover with { HasApi = true };

    [Test]
    public async Task A_node_that_resumes_shows_what_was_put_during_its_pause()
    {
        using var cluster = new KvdCluster(s_options);
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });
        var keys = Enumerable.Range(0, 12).Select(i => $"k{i}").ToArray();
        foreach (var key in keys) cluster.With(key, "old");
        foreach (var (round, node) in cluster.Nodes.Index())
        {
            // These gets begin the leases that must end during the pause.
            KvdCluster.Retry(() => node.Endpoint, ["get", .. keys]);
            node.Signal(Stop);
            var other = cluster.Nodes[(round + 1) % 3];
            foreach (var key in keys) KvdCluster.Retry(() => other.LocalSocket, "put", key, $"new{round}");
            var reads = Array.ConvertAll(keys, key => http.GetStringAsync(UrlOf(node, $"{key}?timeout=60s")));
            node.Signal(Continue);
            (await Task.WhenAll(reads)).ShouldAllBe(value => value == $"new{round}");
        }
    }

    [Test]
    public async Task A_node_that_starts_alone_answers_only_those_who_accept_stale_data()
    {
        using var cluster = new KvdCluster(s_options).With("app/DB", "old");
        var node = cluster["n3"];
        Eventually.Holds(() => Kvctl.Run(node.Endpoint, "get", "app/DB", "--nearest"), get => get.Out == "old\n");
        node.Stop();
        cluster.With("app/DB", "new").With("app/maintenance", "yes");
        cluster["n1"].Kill();
        cluster["n2"].Kill();
        node.Start();
        Eventually.Holds(() => Kvctl.Run(node.Endpoint, "get", "app/DB", "--local"), get => get.Out == "old\n");
        Kvctl.Run(node.Endpoint, "scan", "app/", "--consistency", "fast").Out.ShouldContain("old");

        string[][] commands =
        [
            ["get", "app/DB"], ["get", "app/DB", "app/other"], ["get", "app/maintenance", "--default", "no"],
            ["scan", "app/"], ["scan", "app/", "--count"],
        ];
        foreach (var run in commands.Select(words => Kvctl.Run(node.Endpoint, words)))
        {
            (run.ExitCode, run.Out).ShouldBe((5, ""), run.ToString());
            run.Error.ShouldContain("--local");
        }

        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });
        using var refusal = await http.GetAsync(UrlOf(node, "app/maintenance"));
        refusal.StatusCode.ShouldBe(HttpStatusCode.ServiceUnavailable);
        (await refusal.Content.ReadAsStringAsync()).ShouldContain("read=local");
        (await http.GetStringAsync(UrlOf(node, "app/DB?read=local"))).ShouldBe("old");
    }

    private static Uri UrlOf(KvdProcess node, string key) => new($"http://127.0.0.1:{node.ApiPort}/v1/keys/{key}");
}
