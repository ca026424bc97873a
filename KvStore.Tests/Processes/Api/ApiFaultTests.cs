using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Api;

/// <summary>What HTTP clients see while nodes stop and fail.</summary>
[TestFixture]
[Slow]
[Parallelizable]
internal sealed class ApiFaultTests
{
    private const string Absent = "If-None-Match: \"absent\"";

    [Test]
    public async Task Adds_and_a_wait_go_through_the_death_of_another_node()
    {
        using var cluster = new KvdCluster(ClusterOptions.Api with { HasFailover = true });
        using var api = cluster.Client();
        var waiting = api.SendAsync("GET /v1/keys?prefix=late/&wait=2m&timeout=1m", null, $"If-None-Match: {(await api.SendAsync("GET /v1/keys")).ETag}");
        var done = 0;
        var adders = Enumerable.Range(0, 16).Select(async counter =>
        {
            for (var sum = 1; sum <= 100; sum++, Interlocked.Increment(ref done))
                (await api.SendAsync($"POST /v1/add/counter{counter}?timeout=1m")).Expect(200)["sum"].ShouldBe($"{sum}");
        }).ToList();
        await Eventually.HoldsAsync(() => Volatile.Read(ref done) > 100);
        cluster.Nodes[2].Kill();
        await Task.WhenAll(adders);
        (await api.SendAsync("PUT /v1/keys/late/1", "v")).Expect(200);

        // On a busy machine, the failover may take so long that the wait reports it.
        var waited = await waiting;
        if (waited.Status == 503) waited["message"].ShouldContain("the watch is stale");
        else waited.Expect(200).Keys.ShouldBe(["late/1"]);
    }

    [Test]
    public async Task Without_a_quorum_writes_and_waits_fail_and_local_reads_answer()
    {
        using var cluster = new KvdCluster(ClusterOptions.Api with { HasFailover = true });
        using var api = cluster.Client();
        (await api.SendAsync("PUT /v1/keys/kept", "v")).Expect(200);
        await Eventually.HoldsAsync(async () => (await api.SendAsync("GET /v1/keys/kept?read=nearest")).Status == 200);
        var waiting = api.SendAsync("GET /v1/keys/never?wait=5m", null, Absent);
        await cluster.AwaitWatchersAsync(any: true);
        cluster.Nodes[1].Kill();
        cluster.Nodes[2].Kill();
        (await waiting).Expect(503);
        (await api.SendAsync("PUT /v1/keys/kept", "w")).Expect(503)["outcome"].ShouldBe("not_applied");
        (await api.SendAsync("GET /v1/keys/kept")).Expect(503)["error"].ShouldBe("no_quorum");
        (await api.SendAsync("GET /v1/keys/kept?read=local")).Expect(200).Text.ShouldBe("v");

        // These keys lie in different partitions, so each has its own answer.
        const string keys = """{"key":"kept"} {"key":"never"} {"key":"other"}""";
        ColumnRecord.AllIn(await api.SendAsync("POST /v1/get", keys, ColumnRecord.Accept))
            .ShouldAllBe(record => record.Flags == 4 && record.Line == "503");
        ColumnRecord.AllIn(await api.SendAsync("POST /v1/get?read=local", keys, ColumnRecord.Accept))
            .Select(record => (record.Value, (int)record.Flags)).ShouldBe([("v", 2), ("", 3), ("", 3)]);
    }

    [Test]
    public async Task A_write_whose_replicas_hang_has_an_unknown_outcome_and_its_repeat_tells_it()
    {
        using var cluster = new KvdCluster(ClusterOptions.Api);
        using var api = cluster.Client();
        var id = $"Idempotency-Key: {DateTimeOffset.UtcNow.AddMinutes(10).ToUnixTimeMilliseconds()}:once";
        foreach (var node in cluster.Nodes[1..]) node.Signal(19);
        (await api.SendAsync("POST /v1/add/counter?timeout=300ms", null, id)).Expect(504)["outcome"].ShouldBe("unknown");
        foreach (var node in cluster.Nodes[1..]) node.Signal(18);
        (await api.SendAsync("POST /v1/add/counter?timeout=1m", null, id)).Expect(200)["sum"].ShouldBe("1");
    }

    /// <summary>The followers hang, so the release and the waiter's last read end after it has left.</summary>
    [Test]
    public async Task A_waiter_that_leaves_during_an_outage_keeps_no_lock()
    {
        using var cluster = new KvdCluster(ClusterOptions.Api);
        const string key = "job";
        var name = KvdCluster.Retry(() => cluster.Endpoints, "put", "{job}other", "v", "--json").Json.GetProperty("primary");
        var primary = cluster[name.GetString()!];
        var followers = cluster.Nodes.Where(node => node != primary).ToList();
        using var api = new ApiClient($"http://127.0.0.1:{primary.ApiPort}");
        var lease = (await api.SendAsync($"POST /v1/locks/{key}?ttl=1h&timeout=1m")).Expect(200)["lease"];
        var wait = $"POST /v1/locks/{key}?ttl=1h&wait=2s HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: 0\r\n\r\n";
        using (await api.BeginAsync(wait))
        {
            await cluster.AwaitWatchersAsync(any: true);
            foreach (var node in followers) node.Signal(BackgroundProcess.SigStop);
            (await api.SendAsync($"DELETE /v1/locks/{key}?lease={lease}&timeout=2500ms")).Expect(504);
        }

        foreach (var node in followers) node.Signal(BackgroundProcess.SigCont);
        await api.SendAsync($"DELETE /v1/locks/{key}?lease={lease}&timeout=1m");
        await Eventually.HoldsAsync(async () => (await api.SendAsync($"POST /v1/locks/{key}")).Status == 200,
            Eventually.Promptly);
    }

    [Test]
    public async Task A_node_without_a_cluster_says_so_on_every_route_that_needs_one()
    {
        var (directory, port) = (Directory.CreateTempSubdirectory("kvd-test-"), KvdBinary.FreePort());
        using (var node = new KvdProcess("n1", directory.FullName))
        {
            node.Start("--api", $"127.0.0.1:{port}");
            await Eventually.HoldsAsync(() => node.Log.Contains("the HTTP API listens"));
            using var api = new ApiClient($"http://127.0.0.1:{port}");
            (await api.SendAsync("GET /v1/whoami")).Expect(200);
            foreach (var request in (string[])["GET /v1/keys/k", "PUT /v1/keys/k", "GET /v1/keys", "GET /v1/leases", "POST /v1/locks/k"])
                (await api.SendAsync(request)).Expect(503)["error"].ShouldBe("not_initialized");
        }

        directory.Delete(recursive: true);
    }

    [Test]
    public async Task A_node_that_stops_answers_its_waiting_requests_and_exits_cleanly()
    {
        using var cluster = new KvdCluster(ClusterOptions.Api);
        using var api = cluster.Client(node: 1);
        using var idle = await api.BeginAsync("GET /v1/whoami HTTP/1.1\r\nHost: x\r\n\r\n");
        var waiting = api.SendAsync("GET /v1/keys/never?wait=5m", null, Absent);
        await cluster.AwaitWatchersAsync(any: true);
        cluster.Nodes[1].Stop().ShouldBe(0, cluster.Nodes[1].Log);
        (await waiting).Expect(503);
        cluster.Nodes[1].Log.ShouldNotContain("did not finish");
    }
}
