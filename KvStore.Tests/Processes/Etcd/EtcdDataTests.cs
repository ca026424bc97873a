using System.Net;
using System.Text.Json;
using KvStore.Core.Node.Etcd.Messages;
using KvStore.Tests.Processes.Api;
using NUnit.Framework;
using Shouldly;
using static KvStore.Tests.Processes.Etcd.EtcdClient;

namespace KvStore.Tests.Processes.Etcd;

/// <summary>What <see cref="EtcdComparisonTests"/> cannot compare: kvd's own clients on the same keys, time, streams, and the gateway's format.</summary>
[TestFixture]
[Parallelizable]
internal sealed class EtcdDataTests
{
    private KvdCluster _cluster = null!;
    private EtcdClient _etcd = null!;

    [OneTimeSetUp]
    public async Task Start() => await (_etcd = (_cluster = new KvdCluster(ClusterOptions.Etcd)).Etcd()).PutAsync("up");

    [OneTimeTearDown]
    public void Stop()
    {
        _etcd.Dispose();
        _cluster.Dispose();
    }

    [Test]
    public async Task Both_kinds_of_client_share_the_records_and_their_history()
    {
        var first = await _etcd.PutAsync("shared", "1");
        _cluster.OutputOf("get", "{etcd}shared").ShouldBe("1");
        _cluster.OutputOf("put", "{etcd}shared", "2");
        _cluster.OutputOf("put", "{etcd}shared", "3", "--fast");
        _cluster.OutputOf("delete", "{etcd}shared");
        using var stream = (await _etcd.WatchAsync(Watch("shared", first))).Stream;
        var events = await stream.EventsAsync(4);
        events.Texts().ShouldBe(["shared=1", "shared=2", "shared=3", "-shared"]);
        events.Select(change => (change.Kv.ModRevision - first, change.Kv.Version)).ShouldBe([(0, 1), (1, 2), (2, 3), (3, 0)]);
        (await _etcd.GetAsync("shared", first + 1)).ShouldBe("2");
    }

    [Test]
    public void A_time_to_live_is_refused_under_the_prefix([Values("strong", "fast")] string mode)
    {
        var result = Kvctl.Run(_cluster.Nodes[1].Endpoint, "put", "{etcd}expiring", "1", "--ttl", "1h", "--consistency", mode);
        result.ExitCode.ShouldNotBe(0);
        result.Error.ShouldContain("lease");
        Kvctl.Run(_cluster.Nodes[1].Endpoint, "get", "{etcd}expiring").Out.ShouldBeEmpty();
    }

    [Test]
    public async Task The_expiry_of_a_lease_deletes_its_keys_in_one_revision()
    {
        // After an election, a lease has a grace of five election timeouts. The fixture's would take 50 s.
        using var cluster = new KvdCluster(ClusterOptions.Etcd with { HasFailover = true });
        using var etcd = cluster.Etcd();
        await etcd.PutAsync("up");
        using var stream = (await etcd.WatchAsync(Watch("leased/*"))).Stream;
        var lease = await etcd.GrantAsync(ttl: 5);
        await etcd.SendAsync(new TxnRequest { Success = { Op(Put("leased/a", "1", lease)), Op(Put("leased/b", "2", lease)) } });
        var events = await stream.EventsAsync(4);
        events.Texts().ShouldBe(["leased/a=1", "leased/b=2", "-leased/a", "-leased/b"]);
        events[3].Kv.ModRevision.ShouldBe(events[2].Kv.ModRevision);
        (await etcd.RenewAsync(lease)).ShouldBe(0);
    }

    [Test]
    public async Task Concurrent_transactions_through_all_nodes_lose_no_update()
    {
        await _etcd.PutAsync("counter", "0");
        await Task.WhenAll(Enumerable.Range(0, 9).Select(async worker =>
        {
            using var etcd = _cluster.Etcd(worker % 3);
            for (var added = 0; added < 20;)
            {
                var seen = (await etcd.SendAsync(Range("counter"))).Kvs[0];
                var unchanged = new Compare { Key = seen.Key, Target = Compare.Types.Target.Mod, ModRevision = seen.ModRevision };
                var next = Put("counter", $"{int.Parse(seen.Value.Span, provider: null) + 1}");
                if ((await etcd.SendAsync(new TxnRequest { Compare = { unchanged }, Success = { Op(next) } })).Succeeded) added++;
            }
        }));
        (await _etcd.GetAsync("counter")).ShouldBe("180");
    }

    [Test]
    public async Task A_stream_filters_reports_progress_and_cancels()
    {
        var deletions = Watch("filtered");
        (deletions.WatchId, deletions.PrevKv) = (7, true);
        deletions.Filters.Add(WatchCreateRequest.Types.Filter.Noput);
        using var stream = (await _etcd.WatchAsync(deletions)).Stream;
        await _etcd.PutAsync("filtered", "1");
        await _etcd.SendAsync(Delete("filtered"));
        var response = await stream.NextAsync();
        (response.WatchId, response.Events.Texts().Single(), response.Events[0].PrevKv.Value).ShouldBe((7, "-filtered", Bytes("1")));

        var revision = await _etcd.PutAsync("elsewhere");
        await stream.SendAsync(new WatchRequest { ProgressRequest = new EmptyRequest() });
        response = await stream.NextAsync();
        (response.WatchId, response.Header.Revision, response.Events.Count).ShouldBe((-1, revision, 0));

        await stream.SendAsync(new WatchRequest { CreateRequest = deletions });
        (await stream.NextAsync()).CancelReason.ShouldContain("duplicate watch ID");
        await stream.SendAsync(new WatchRequest { CancelRequest = new WatchCancelRequest { WatchId = 7 } });
        response = await stream.NextAsync();
        (response.WatchId, response.Canceled).ShouldBe((7, true));
    }

    [Test]
    public async Task Progress_is_withheld_below_the_start_revision()
    {
        var future = Watch("future");
        future.StartRevision = await _etcd.PutAsync("elsewhere") + 20;
        using var stream = (await _etcd.WatchAsync(future)).Stream;
        do await stream.SendAsync(new WatchRequest { ProgressRequest = new EmptyRequest() });
        while (await _etcd.PutAsync("elsewhere") < future.StartRevision);
        await stream.SendAsync(new WatchRequest { ProgressRequest = new EmptyRequest() });
        (await stream.NextAsync()).Header.Revision.ShouldBeGreaterThanOrEqualTo(future.StartRevision);
    }

    [Test]
    public async Task A_watcher_that_stops_reading_misses_and_repeats_nothing()
    {
        const int puts = 200;
        using var watcher = _cluster.Etcd(1);
        var (opened, created) = await watcher.WatchAsync(Watch("large"));
        using var stream = opened;
        for (var i = 0; i < puts; i++) await _etcd.PutAsync("large", new string('x', 128 << 10));
        (await stream.EventsAsync(puts)).Select(change => change.Kv.ModRevision - created.Header.Revision)
            .ShouldBe(Enumerable.Range(1, puts).Select(n => (long)n));
    }

    [Test]
    public async Task The_gateway_has_the_format_of_etcd()
    {
        using var http = new ApiClient(_cluster.EtcdUrl(2));
        var revision = (await http.SendAsync("POST /v3/kv/put", """{"key":"Z3c=","value":"dg==","unknown":1}""")).Expect(200).Lines[0]
            .GetProperty("header").GetProperty("revision").GetString();
        (await http.SendAsync("POST /v3beta/kv/range", """{"key":"Z3c="}""")).Text.ShouldEndWith(
            $$"""},"kvs":[{"key":"Z3c=","create_revision":"{{revision}}","mod_revision":"{{revision}}","version":"1","value":"dg=="}],"count":"1"}""");
        (await http.SendAsync("POST /v3/kv/range", "{}")).Expect(400).Text.ShouldBe(
            """{"error":"etcdserver: key is not provided","code":3,"message":"etcdserver: key is not provided"}""");
        (await http.SendAsync("POST /v3/kv/range", """{"key":"Z3c=","sort_order":"UP"}""")).Expect(400);
        (await http.SendAsync("GET /version")).Expect(200)["etcdserver"].ShouldBe("3.5.24");
        (await http.SendAsync("GET /health")).Expect(200)["health"].ShouldBe("true");
        (await http.SendAsync("GET /livez")).Expect(200).Text.ShouldBe("ok\n");
        string[] checks = ["data_corruption", "serializable_read", "linearizable_read", "non_learner"];
        (await http.SendAsync("GET /readyz?verbose")).Expect(200).Text
            .ShouldBe($"{string.Concat(checks.Select(check => $"[+]{check} ok\n"))}ok\n");
        foreach (var check in checks) (await http.SendAsync($"GET /readyz/{check}")).Expect(200).Text.ShouldBe("ok\n");
        (await http.SendAsync("GET /livez/linearizable_read")).Expect(404);
        using var health = _etcd.Open<HealthCheckResponse>("Health/Watch");
        await health.SendAsync(new HealthCheckRequest());
        (await health.NextAsync()).Status.ShouldBe(HealthCheckResponse.Types.Status.Serving);
        (await RefusalOf(_etcd.CallAsync<HealthCheckResponse>("Health/Check", new HealthCheckRequest { Service = "x" }))).ShouldStartWith("NotFound");
        (await http.SendAsync("POST /v3/kv/put", """{"key":"Z3c="}""", "Origin: http://example.org")).Expect(403);
    }

    [Test]
    public async Task The_gateway_sends_a_response_of_several_parts_whole([Values(60_000, 100_000, 1_000_000)] int bytes)
    {
        using var http = new ApiClient(_cluster.EtcdUrl(2));
        await _etcd.PutAsync("big", new string('x', bytes));
        var reply = await http.SendAsync("POST /v3/kv/range", """{"key":"Ymln"}""").WaitAsync(TimeSpan.FromSeconds(30));
        reply.Expect(200).Lines[0].GetProperty("kvs")[0].GetProperty("value").GetBytesFromBase64().Length.ShouldBe(bytes);
    }

    [Test]
    public async Task A_watch_of_the_gateway_ends_after_its_cancellation()
    {
        using var http = new ApiClient(_cluster.EtcdUrl(2));
        await _etcd.SendAsync(Delete("up"));
        await _etcd.PutAsync("up");
        await _etcd.CallAsync<EmptyResponse>("KV/Compact", new CompactionRequest { Revision = 3 });
        var lines = (await http.SendAsync("POST /v3/watch", """{"create_request":{"key":"dXA=","start_revision":2}}""")).Expect(200).Lines;
        lines.Length.ShouldBe(2);
        lines[1].GetProperty("result").GetProperty("compact_revision").GetString().ShouldBe("3");
        lines[1].GetProperty("result").GetProperty("canceled").ValueKind.ShouldBe(JsonValueKind.True);
    }

    [TestCase("1234567890123456789", "1234567890123456789")]
    [TestCase("9223372036854775807", "9223372036854775807")]
    [TestCase("-9007199254740993", "-9007199254740993")]
    [TestCase("9123456789e9", "9123456789000000000")]
    public async Task The_gateway_rounds_no_number(string written, string id)
    {
        using var http = new ApiClient(_cluster.EtcdUrl(2));
        (await http.SendAsync("POST /v3/lease/grant", $$"""{"ID": {{written}},"TTL":600}"""))
            .Expect(200)["ID"].ShouldBe(id);
        (await http.SendAsync("POST /v3/kv/put", $$"""{"key":"aWQ=","lease":{{written}}}""")).Expect(200);
        var txn = $$"""{"compare":[{"key":"aWQ=","target":4,"lease":{{written}}}]}""";
        (await http.SendAsync("POST /v3/kv/txn", txn))["succeeded"].ShouldBe("True");
        (await http.SendAsync("POST /v3/kv/put", """{"key":1234567890123456}""")).Expect(400);
    }

    [Test]
    public async Task The_refusal_of_a_compressed_message_names_the_accepted_encoding()
    {
        using var response = await StatusAsync("x", isCompressed: true);
        response.Headers.GetValues("grpc-accept-encoding").ShouldBe(["identity"]);
    }

    [Test]
    public async Task Each_member_lists_all_and_names_the_same_leader()
    {
        var leaders = new List<ulong>();
        for (var node = 0; node < 3; node++)
        {
            using var etcd = _cluster.Etcd(node);
            var members = (await etcd.CallAsync<MemberListResponse>("Cluster/MemberList", new EmptyRequest())).Members;
            members.SelectMany(member => member.ClientURLs).ShouldBe([_cluster.EtcdUrl(0), _cluster.EtcdUrl(1), _cluster.EtcdUrl(2)], ignoreOrder: true);
            leaders.Add((await etcd.CallAsync<StatusResponse>("Maintenance/Status", new EmptyRequest())).Leader);
            members.Select(member => member.ID).ShouldContain(leaders[^1]);
        }

        leaders.Distinct().ShouldHaveSingleItem();
    }

    [Test]
    public async Task An_open_cluster_lists_no_roles_and_no_users([Values("Role", "User")] string kind)
    {
        using var http = new ApiClient(_cluster.EtcdUrl(2));
        (await _etcd.CallAsync<EmptyResponse>($"Auth/{kind}List", new EmptyRequest())).Header.ShouldNotBeNull();
        (await http.SendAsync($"POST /v3/auth/{kind.ToLowerInvariant()}/list", "{}")).Expect(200);
    }

    [Test]
    [Slow]
    public async Task A_quiet_watch_is_notified_of_progress_within_seconds()
    {
        using var stream = (await _etcd.WatchAsync(new(Watch("quiet")) { ProgressNotify = true })).Stream;
        var revision = await _etcd.PutAsync("elsewhere");
        await Eventually.HoldsAsync(async () => (await stream.NextAsync()).Header.Revision >= revision, Eventually.Promptly);
    }

    /// <summary>The gateway's client has no timer of its own, so it gets its error after the node's cleanup.</summary>
    [Test]
    public async Task A_failed_lock_call_leaves_its_place_to_a_later_call_with_the_lease()
    {
        using var http = new ApiClient(_cluster.EtcdUrl(2));
        await _etcd.PutAsync("again/holder");
        var request = new LockRequest { Name = Bytes("again"), Lease = await _etcd.GrantAsync() };
        var failing = http.SendAsync("POST /v3/lock/lock", request.ToString(), "Grpc-Timeout: 2S");
        await Eventually.HoldsAsync(async () => failing.IsCompleted || await CountAsync("again/*") == 2);
        var later = _etcd.CallAsync<LockResponse>("Lock/Lock", request);
        (await failing).Text.ShouldContain("deadline exceeded");
        await _etcd.SendAsync(Delete("again/holder"));
        (await CountAsync((await later).Key.ToStringUtf8())).ShouldBe(1);
    }

    [Test]
    public async Task A_lock_call_that_is_late_by_any_margin_leaves_no_key()
    {
        using var http = new ApiClient(_cluster.EtcdUrl(2));
        var lease = await _etcd.GrantAsync();
        var outcomes = new HashSet<bool>();
        for (var us = 16; us < 50_000 || (us < 5_000_000 && outcomes.Count < 2); us += us / 8)
        {
            var request = new LockRequest { Name = Bytes($"late{us}"), Lease = lease };
            var reply = await http.SendAsync("POST /v3/lock/lock", request.ToString(), $"Grpc-Timeout: {us}u");
            var isLate = reply.Text.Contains("\"error\"", StringComparison.Ordinal);
            (await CountAsync($"late{us}/*")).ShouldBe(isLate ? 0 : 1, reply.Text);
            outcomes.Add(isLate);
        }

        outcomes.ShouldBe([true, false], ignoreOrder: true);
    }

    [TestCase("KV/RangeStream", "use Range$")]
    [TestCase("Auth/UserAdd", "kvctl token")]
    [TestCase("Cluster/MemberRemove", "kvctl cluster")]
    [TestCase("Maintenance/Snapshot", "kvctl snapshot save")]
    public async Task A_call_that_is_left_out_names_its_replacement(string method, string advice) =>
        (await RefusalOf(_etcd.CallAsync<EmptyResponse>(method, new EmptyRequest()))).ShouldMatch($"^Unimplemented: .*{advice}");

    [TestCase("http://127.0.0.1:2379")]
    [TestCase("#initially=[127.0.0.1:2379;127.0.0.2:2379]")]
    [TestCase("127.0.0.1:2379%2C127.0.0.2:2379")]
    public async Task The_target_of_a_client_passes_as_its_authority(string target)
    {
        using var response = await StatusAsync(target, isCompressed: false);
        response.TrailingHeaders.GetValues("grpc-status").ShouldBe(["0"]);
    }

    private async Task<long> CountAsync(string keys) => (await _etcd.SendAsync(Range(keys))).Count;

    private async Task<HttpResponseMessage> StatusAsync(string target, bool isCompressed)
    {
        byte[] message = [Convert.ToByte(isCompressed), 0, 0, 0, 0];
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });
        using var request = new HttpRequestMessage(HttpMethod.Post, $"{_cluster.EtcdUrl(0)}/etcdserverpb.Maintenance/Status")
        {
            Version = HttpVersion.Version20,
            VersionPolicy = HttpVersionPolicy.RequestVersionExact,
            Content = new ByteArrayContent(message) { Headers = { ContentType = new("application/grpc") } },
            Headers = { TE = { new("trailers") } },
        };
        request.Headers.TryAddWithoutValidation("Host", target);
        return await http.SendAsync(request);
    }
}
