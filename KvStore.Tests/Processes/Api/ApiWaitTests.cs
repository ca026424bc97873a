using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Api;

/// <summary>Requests that wait, leases and locks over HTTP.</summary>
[TestFixture]
[Parallelizable]
internal sealed class ApiWaitTests
{
    private KvdCluster _cluster = null!;
    private ApiClient _api = null!;

    [OneTimeSetUp]
    public void Start() => _api = (_cluster = new KvdCluster(ClusterOptions.Api)).Client();

    [OneTimeTearDown]
    public void Stop()
    {
        _api.Dispose();
        _cluster.Dispose();
    }

    [SetUp]
    public Task NoRequestWaits() => _cluster.AwaitWatchersAsync(any: false);

    [Test]
    public async Task A_wait_ends_with_a_put_a_delete_and_an_expiry([Values("keys/w/k?", "keys?prefix=w/&")] string target)
    {
        var tag = (await _api.SendAsync($"GET /v1/{target}")).ETag;
        (await _api.SendAsync($"GET /v1/{target}wait=100ms", null, $"If-None-Match: {tag}")).Expect(304).ETag.ShouldBe(tag);
        (await AfterAsync("PUT /v1/keys/w/k")).ShouldBeTrue();
        (await AfterAsync("DELETE /v1/keys/w/k")).ShouldBeFalse();
        tag = (await _api.SendAsync("PUT /v1/keys/w/k?ttl=1s", "v")).Expect(200).ETag;
        if (target.Contains("prefix")) tag = (await _api.SendAsync($"GET /v1/{target}")) is { Body.Length: > 0 } page ? page.ETag : tag;
        HasRecord(await _api.SendAsync($"GET /v1/{target}wait=1m", null, $"If-None-Match: {tag}")).ShouldBeFalse();

        async Task<bool> AfterAsync(string write)
        {
            var waiting = _api.SendAsync($"GET /v1/{target}wait=1m", null, $"If-None-Match: {tag}");
            await _cluster.AwaitWatchersAsync(any: true);
            (await _api.SendAsync(write, write.StartsWith('P') ? "v" : null)).Expect(200);
            tag = (await waiting).ETag;
            return HasRecord(await waiting);
        }

        static bool HasRecord(ApiReply reply) => reply.Status != 404 && reply.Expect(200).Body.Length > 0;
    }

    [Test]
    public async Task A_client_that_waits_in_a_loop_reaches_every_state()
    {
        using var writer = _cluster.Client(node: 1);
        var tag = (await _api.SendAsync("GET /v1/keys?prefix=loop/")).ETag;
        for (var i = 1; i <= 50; i++)
        {
            // The write races with each step of the wait: its first read, the start of its watch, and its second read.
            var waiting = _api.SendAsync("GET /v1/keys?prefix=loop/&wait=30s", null, $"If-None-Match: {tag}");
            for (var step = 0; step < i % 5; step++) await writer.SendAsync("GET /v1/keys/other?read=quorum");
            (await writer.SendAsync($"PUT /v1/keys/loop/{i}", "v")).Expect(200);
            (await waiting).Expect(200).Keys.Length.ShouldBe(i);
            tag = (await waiting).ETag;
        }
    }

    [Test]
    public async Task Waits_for_one_key_get_it_in_their_own_formats()
    {
        var tag = "absent";
        foreach (var value in (string[])["small", new('x', 100_000), new('y', 100_000), "small again"])
        {
            const string target = "/v1/keys/formats?wait=1m";
            var waits = ((string[])[$"GET {target}", $"GET {target}&format=json", $"HEAD {target}"])
                .Select(request => _api.SendAsync(request, null, $"If-None-Match: {tag}")).ToList();
            await _cluster.AwaitWatchersAsync(any: true);

            tag = (await _api.SendAsync("PUT /v1/keys/formats", value)).Expect(200).ETag;

            (await waits[0]).Expect(200).Text.ShouldBe(value);
            (await waits[1]).Expect(200)["value"].ShouldContain(value);
            (await waits[2]).Expect(200).Headers["Content-Length"].ShouldBe($"{value.Length}");
        }
    }

    [Test]
    public async Task A_change_inside_a_folded_prefix_does_not_end_a_wait()
    {
        const string list = "GET /v1/keys?prefix=f/&delimiter=/";
        await _api.SendAsync("PUT /v1/keys/f/a/1", "v");
        var waiting = _api.SendAsync($"{list}&wait=1m", null, $"If-None-Match: {(await _api.SendAsync(list)).ETag}");
        await _cluster.AwaitWatchersAsync(any: true);
        await _api.SendAsync("PUT /v1/keys/f/a/0", "v");
        await _api.SendAsync("PUT /v1/keys/f/b", "v");
        (await waiting).Expect(200).Keys.ShouldBe(["f/a/", "f/b"]);
    }

    [Test]
    public async Task A_position_gives_the_same_changes_at_every_node_and_fits_no_other_prefix()
    {
        const string Changes = "POST /v1/changes?prefix=changes/";
        (await _api.SendAsync("PUT /v1/keys/changes/a", "1")).Expect(200);
        var position = (await _api.SendAsync(Changes)).Expect(200)["position"];
        (await _api.SendAsync("DELETE /v1/keys/changes/a")).Expect(200);
        foreach (var port in _cluster.ApiPorts)
        {
            using var other = new ApiClient($"http://127.0.0.1:{port}");
            await Eventually.HoldsAsync(async () => (await other.SendAsync(Changes, $"{position}\n")).Expect(200).Text
                .Contains("\"reset\":false,\"changes\":[{\"key\":{\"utf8\":\"changes/a\"},\"value\":null"));
        }

        (await _api.SendAsync($"{Changes}b", position)).Expect(400).Text.ShouldContain("an empty body");
        foreach (var wrong in (string[])["?", position[..8], position[..^4], $"A{position}"])
            (await _api.SendAsync(Changes, wrong)).Expect(400).Text.ShouldContain("\"outcome\":null");
    }

    [Test]
    public async Task A_reader_of_changes_gets_only_the_last_value_of_a_busy_key()
    {
        const string Changes = "POST /v1/changes?prefix=%7Bbusy%7D/&timeout=1m";
        var position = (await _api.SendAsync(Changes)).Expect(200)["position"];
        for (var i = 0; i < 30; i++)
            (await _api.SendAsync("PUT /v1/keys/%7Bbusy%7D/a", $"{i}".PadRight(100_000))).Expect(200);
        var news = (await _api.SendAsync(Changes, position)).Expect(200).Text;
        news.Length.ShouldBeLessThan(101_000);
        news.ShouldContain("{\"utf8\":\"29 ");
    }

    [Test]
    public async Task A_listing_that_must_be_a_single_page_has_no_lines_if_more_follows()
    {
        const string List = "GET /v1/keys?prefix=single/&read=quorum", Single = "Kvd-Single-Page: true";
        foreach (var name in "ab") (await _api.SendAsync($"PUT /v1/keys/single/{name}", "v")).Expect(200);
        (await _api.SendAsync(List, null, Single)).Expect(200).Keys.ShouldBe(["single/a", "single/b"]);
        var empty = (await _api.SendAsync($"{List}&limit=1", null, Single)).Expect(200);
        empty.Text.ShouldBeEmpty();
        (await _api.SendAsync($"{List}&cursor={empty.Headers["Kvd-Cursor"]}")).Keys.ShouldBe(["single/a", "single/b"]);
    }

    [Test]
    public async Task A_lease_takes_its_records_with_it()
    {
        var lease = (await _api.SendAsync("POST /v1/leases/%7Bweb%7D?ttl=1m")).Expect(200)["lease"];
        (await _api.SendAsync($"PUT /v1/keys/%7Bweb%7D/1?lease={lease}", "up")).Expect(200);
        (await _api.SendAsync("GET /v1/keys/%7Bweb%7D/1")).Expect(200).Headers["Kvd-Lease"].ShouldBe(lease);
        (await _api.SendAsync("GET /v1/leases?prefix=%7Bweb")).Expect(200)["keys"].ShouldBe("1");
        (await _api.SendAsync($"PUT /v1/leases/%7Bweb%7D?lease={lease}")).Expect(200);
        (await _api.SendAsync("DELETE /v1/leases/%7Bweb%7D")).Expect(400)["message"].ShouldContain("lease is missing");
        (await _api.SendAsync($"DELETE /v1/leases/%7Bweb%7D?lease={lease}")).Expect(200);
        (await _api.SendAsync("GET /v1/keys/%7Bweb%7D/1")).Expect(404);
        (await _api.SendAsync($"PUT /v1/leases/%7Bweb%7D?lease={lease}")).Expect(409)["error"].ShouldBe("lease_gone");
    }

    [Test]
    public async Task A_lock_on_a_record_without_a_lease_names_that_cause()
    {
        (await _api.SendAsync("PUT /v1/keys/plain", "v")).Expect(200);

        (await _api.SendAsync("POST /v1/locks/plain")).Expect(412)["message"].ShouldContain("a record that is not a lock");
    }

    [Test]
    public async Task A_lock_has_one_holder_and_passes_to_a_waiter_with_a_greater_fence()
    {
        using var other = _cluster.Client(node: 1);
        var first = (await _api.SendAsync("POST /v1/locks/job?ttl=1m", "first")).Expect(200);
        (await other.SendAsync("POST /v1/locks/job?wait=50ms")).Expect(412);
        Kvctl.Run(_cluster.Nodes[0].LocalSocket, "lock", "job", "--wait", "0s", "--", "true").ExitCode.ShouldNotBe(0);
        _cluster.OutputOf("leases", "job").ShouldContain(first["fence"]);
        await _cluster.AwaitWatchersAsync(any: false);
        var waiting = other.SendAsync("POST /v1/locks/job?wait=1m&ttl=1m");
        await _cluster.AwaitWatchersAsync(any: true);
        (await _api.SendAsync($"PUT /v1/locks/job?lease={first["lease"]}")).Expect(200);
        (await _api.SendAsync($"DELETE /v1/locks/job?lease={first["lease"]}")).Expect(200);
        var second = (await waiting).Expect(200);
        ulong.Parse(second["fence"], null).ShouldBeGreaterThan(ulong.Parse(first["fence"], null));
        (await _api.SendAsync($"PUT /v1/locks/job?lease={first["lease"]}")).Expect(412);
        (await _api.SendAsync($"DELETE /v1/locks/job?lease={first["lease"]}")).Expect(409);
        (await _api.SendAsync("DELETE /v1/keys/job")).Expect(400)["advice"].ShouldContain("--evict");
        _cluster.Done("lock", "job", "--evict");
        (await other.SendAsync($"PUT /v1/locks/job?lease={second["lease"]}")).Expect(412);
    }

    [Test]
    public async Task A_waiter_that_has_left_stops_waiting_and_gets_no_lock()
    {
        var held = (await _api.SendAsync("POST /v1/locks/left?ttl=1m")).Expect(200);
        using (await _api.BeginAsync("POST /v1/locks/left?wait=5m HTTP/1.1\r\nHost: x\r\nContent-Length: 0\r\n\r\n"))
            await _cluster.AwaitWatchersAsync(any: true);
        await _cluster.AwaitWatchersAsync(any: false);
        (await _api.SendAsync($"DELETE /v1/locks/left?lease={held["lease"]}")).Expect(200);
        (await _api.SendAsync("POST /v1/locks/left")).Expect(200);
    }
}
