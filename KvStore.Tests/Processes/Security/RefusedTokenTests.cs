using System.Text.RegularExpressions;
using KvStore.Daemon.Hosting;
using KvStore.Protocol.Client;
using KvStore.Tests.Daemon.Ctl;
using KvStore.Tests.Processes.Api;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Security;

/// <summary>It has its own cluster, because a refused token changes what `doctor` says.</summary>
[Parallelizable]
internal sealed class RefusedTokenTests
{
    [Test]
    public async Task A_client_with_a_revoked_token_shows_in_the_log_the_status_and_the_page()
    {
        using var cluster = new KvdCluster(ClusterOptions.Secured with { HasApi = true });
        var node = cluster["n1"];
        var file = cluster.PathOf("token");
        await File.WriteAllTextAsync(file, cluster.OutputOf("token", "create", "shop", "--all-keys"));
        string[] put =
            ["put", "k", "v", "--timeout", "30s", "--token-file", file, "--endpoints", $"127.0.0.1:{node.Port}"];
        (await CtlRun.OfAsync(put)).Code.ShouldBe(0);
        cluster.Done("token", "revoke", "shop");
        cluster.OutputOf("cluster", "status").ShouldNotContain("shop");
        await using var client = await KvClient.ConnectAsync(node.LocalSocket);
        var failures = (await client.Admin.StatusAsync(node.LocalSocket)).Counts.Failures;

        (await CtlRun.OfAsync(put)).Code.ShouldBe(7);

        (await client.Admin.StatusAsync(node.LocalSocket)).Counts.Failures.ShouldBeGreaterThan(failures);
        foreach (var words in (string[][])[["cluster", "status"], ["doctor"]])
            cluster.Operate(words).Out.ShouldMatch(@"token\s+shop\s+were\s+refused");
        cluster.Operate("check").Out.ShouldNotContain("shop");
        Eventually.Holds(() => node.Log.Contains("its token shop was revoked", StringComparison.Ordinal));
        using var api = cluster.Client(0, cluster.Secret("lookout", "--role", "monitor", "--expires", "30d"));
        (await api.SendAsync($"GET {StatusPage.DataPath}")).Text.ShouldContain("The token shop was revoked");
        await Eventually.HoldsAsync(async () =>
            (await api.SendAsync("GET /metrics")).Text.Contains("name=\"lookout\"", StringComparison.Ordinal));
        (await api.SendAsync("GET /v1/services")).Expect(200);
        await ShouldNameNoTokenAsync(node);
    }

    /// <summary>Each local user can read the HTTP port.</summary>
    private static async Task ShouldNameNoTokenAsync(KvdProcess node)
    {
        using var open = new ApiClient($"http://127.0.0.1:{node.HttpPort}");
        foreach (var path in (string[])[StatusPage.DataPath, "/metrics", "/clusterz", "/readyz"])
            Regex.Match((await open.SendAsync($"GET {path}")).Text, @".{0,99}\b(shop|lookout)\b").Value.ShouldBeEmpty();
        (await node.MetricAsync("kvd_token_requests_total{token=\"(other)\"}")).ShouldBePositive();
        (await node.MetricAsync("kvd_credential_expiry_timestamp_seconds")).ShouldBePositive();
    }
}
