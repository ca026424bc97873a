using System.Text;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Api;

/// <summary>Keys, listings and batches over HTTP, on an open cluster.</summary>
[TestFixture]
[Parallelizable]
internal sealed class ApiDataTests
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

    [Test]
    public async Task A_record_is_the_same_for_every_node_and_for_kvctl()
    {
        var put = (await _api.SendAsync("PUT /v1/keys/shop/motd?ttl=1h", "hello")).Expect(200);
        (put["achieved"], put.ETag).ShouldBe(("strong", $"\"{put["revision"]}\""));
        _cluster.OutputOf("get", "shop/motd").ShouldBe("hello");
        using var other = _cluster.Client(node: 2);
        var got = (await other.SendAsync("GET /v1/keys/shop%2Fmotd?read=quorum")).Expect(200);
        (got.Text, got.ETag, got.Headers["Kvd-Achieved"], got.Headers["X-Content-Type-Options"]).ShouldBe(("hello", put.ETag, "quorum", "nosniff"));
        (await other.SendAsync("GET /v1/keys/shop/motd?format=json")).Expect(200)["expires_at"].ShouldBe(got.Headers["Kvd-Expires-At"]);
        (await other.SendAsync("HEAD /v1/keys/shop/motd")).Expect(200).Headers["Content-Length"].ShouldBe("5");
        (await other.SendAsync("GET /v1/keys/shop/motd", null, $"If-None-Match: \"x\", W/{put.ETag}")).Expect(304);
        (await other.SendAsync("DELETE /v1/keys/shop/motd")).Expect(200)["existed"].ShouldBe("True");
        (await _api.SendAsync("GET /v1/keys/shop/motd")).Expect(404).ETag.ShouldBe("\"absent\"");
    }

    [Test]
    public async Task HEAD_and_conditional_gets_agree_with_a_plain_get_on_every_node([Values(0, 5, 300_000)] int bytes)
    {
        var (key, value) = ($"/v1/keys/sized/{bytes}", new string('v', bytes));
        var old = (await _api.SendAsync($"PUT {key}", "old")).Expect(200).ETag;
        var tag = (await _api.SendAsync($"PUT {key}?ttl=1h", value)).Expect(200).ETag;
        for (var node = 0; node < 3; node++)
        {
            using var api = _cluster.Client(node);
            var got = (await api.SendAsync($"GET {key}", null, $"If-None-Match: {old}")).Expect(200);
            (got.Text, got.ETag).ShouldBe((value, tag));
            var head = (await api.SendAsync($"HEAD {key}")).Expect(200);
            foreach (var name in (string[])["ETag", "Content-Length", "Content-Type", "Kvd-Expires-At"]) head.Headers[name].ShouldBe(got.Headers[name]);
            (await api.SendAsync($"HEAD {key}?wait=1m", null, $"If-None-Match: {old}")).Expect(200).Headers["Content-Length"].ShouldBe($"{bytes}");
            (await api.SendAsync($"GET {key}", null, $"If-None-Match: {tag}")).Expect(304);
            (await api.SendAsync($"HEAD {key}", null, $"If-None-Match: {tag}")).Expect(304);
            (await api.SendAsync($"HEAD {key}/none")).Expect(404).ETag.ShouldBe("\"absent\"");
            (await api.SendAsync($"GET {key}/none", null, $"If-None-Match: {tag}")).Expect(404);
        }
    }

    [TestCase("odd/a/../b//c/./", "odd/a/../b//c/./")]
    [TestCase("odd/a+b%20c%25%3F%23", "odd/a+b c%?#")]
    [TestCase("odd/%C3%A4%0A%E6%97%A5", "odd/ä\n日")]
    [TestCase("?key=odd/a+b%00", "odd/a b\0")]
    [TestCase("?key=..", "..")]
    public async Task A_key_is_neither_normalised_nor_decoded_twice(string written, string key)
    {
        (await _api.SendAsync($"PUT /v1/keys/{written}", "v")).Expect(200).Keys.ShouldBe([key]);
        (await _api.SendAsync($"GET /v1/keys?prefix={Uri.EscapeDataString(key)}")).Expect(200).Keys.ShouldBe([key]);
    }

    [TestCase(0, false)]
    [TestCase(300_000, true)]
    [TestCase(Limits.ValueBytes, false)]
    public async Task The_largest_key_and_any_value_arrive_whole(int bytes, bool isChunked)
    {
        var (key, value) = (string.Concat(Enumerable.Repeat("%ff", Limits.KeyBytes)), new byte[bytes]);
        new Random(bytes).NextBytes(value);
        (await _api.SendAsync($"PUT /v1/keys/{key}?timeout=1m", value, isChunked ? ["Transfer-Encoding: chunked"] : [])).Expect(200);
        (await _api.SendAsync($"GET /v1/keys/{key}?timeout=1m")).Expect(200).Body.AsSpan().SequenceEqual(value).ShouldBeTrue();
        (await _api.SendAsync($"DELETE /v1/keys/{key}")).Expect(200);
    }

    [Test]
    public async Task Conditions_guard_a_write_and_a_failure_has_the_current_revision()
    {
        (await _api.SendAsync("PUT /v1/keys/cas", "0", "If-Match: *")).Expect(412);
        var first = (await _api.SendAsync("PUT /v1/keys/cas", "1", "If-Match: \"absent\"")).Expect(200);
        (await _api.SendAsync("PUT /v1/keys/cas", "x", "If-None-Match: *")).Expect(412)["current_revision"].ShouldBe(first["revision"]);
        var second = (await _api.SendAsync("PUT /v1/keys/cas", "2", $"If-Match: {first.ETag}")).Expect(200);
        (await _api.SendAsync("GET /v1/keys/cas", null, $"If-Match: {first.ETag}")).Expect(412);
        (await _api.SendAsync("DELETE /v1/keys/cas", null, $"If-Match: {first.ETag}")).Expect(412)["outcome"].ShouldBe("not_applied");
        (await _api.SendAsync("DELETE /v1/keys/cas", null, $"If-Match: {second["revision"]}")).Expect(200);
    }

    [Test]
    public async Task An_add_with_an_idempotency_key_takes_effect_once_whichever_node_gets_it()
    {
        var id = $"Idempotency-Key: {DateTimeOffset.UtcNow.AddMinutes(10).ToUnixTimeMilliseconds()}:order-7";
        using var other = _cluster.Client(node: 1);
        (await _api.SendAsync("POST /v1/add/count?by=5", null, id)).Expect(200)["sum"].ShouldBe("5");
        (await other.SendAsync("POST /v1/add/count?by=5", null, id)).Expect(200)["sum"].ShouldBe("5");
        (await other.SendAsync("POST /v1/add/count?by=6", null, id)).Expect(409)["error"].ShouldBe("id_reused");
        (await other.SendAsync("POST /v1/add/count")).Expect(200)["sum"].ShouldBe("6");
        (await other.SendAsync("PUT /v1/keys/count?write=fast", "text")).Expect(200)["achieved"].ShouldBe("fast");
        (await other.SendAsync("POST /v1/add/count")).Expect(409)["error"].ShouldBe("not_a_number");
    }

    [TestCase("PUT /v1/keys/bad?tll=5s", "", 400, "no parameter 'tll'")]
    [TestCase("PUT /v1/keys/bad?ttl=5", "", 400, "ttl must be a duration such as 30s")]
    [TestCase("PUT /v1/keys/bad?ttl=", "", 400, "ttl must be")]
    [TestCase("PUT /v1/keys/bad?ttl=5s&ttl=6s", "", 400, "appears twice")]
    [TestCase("PUT /v1/keys/bad?ttl=5s&lease=0123456789abcdef", "", 400, "only one of")]
    [TestCase("PUT /v1/keys/bad?lease=0123456789abcdef", "", 409, "the lease has expired")]
    [TestCase("PUT /v1/keys/bad?write=fast", "If-Match: *", 400, "strong")]
    [TestCase("PUT /v1/keys/bad", "If-Match: null", 400, "If-Match must be")]
    [TestCase("PUT /v1/keys/bad", "If-Match: ", 400, "If-Match must be")]
    [TestCase("PUT /v1/keys/bad", "If-None-Match: \"\"", 400, "If-None-Match must be *")]
    [TestCase("PUT /v1/keys/bad", "Idempotency-Key: 6f9619ff", 400, "TIME:NAME")]
    [TestCase("PUT /v1/keys/bad", "Content-Encoding: gzip", 400, "no Content-Encoding header")]
    [TestCase("PUT /v1/keys/bad", "Transfer-Encoding: gzip, chunked", 400, "only Transfer-Encoding")]
    [TestCase("PUT /v1/keys/bad%zz", "", 400, "two hexadecimal digits")]
    [TestCase("PUT /v1/keys/bad?key=other", "", 400, "another in its query")]
    [TestCase("PUT /v1/keys/", "", 400, "no key")]
    [TestCase("POST /v1/add/bad", "", 400, "takes no body")]
    [TestCase("POST /v1/batch", "If-Match: *", 400, "no If-Match header")]
    [TestCase("POST /v1/batch", "", 400, "line 1")]
    [TestCase("POST /v1/keys/bad", "", 405, "GET, HEAD, PUT, DELETE")]
    [TestCase("PUT /v1/key/bad", "", 404, "no such route")]
    public async Task A_write_with_bad_input_is_refused_with_its_cause(string request, string header, int status, string message)
    {
        var refusal = (await _api.SendAsync(request, "5", header == "" ? [] : [header])).Expect(status);
        refusal["message"].ShouldContain(message);
        refusal["outcome"].ShouldBe("not_applied");
        (await _api.SendAsync("GET /v1/keys?prefix=bad")).Expect(200).Keys.ShouldBeEmpty();
    }

    [Test]
    public async Task A_body_above_the_limit_is_refused_before_it_is_sent_and_a_cut_one_stores_nothing()
    {
        const string head = "PUT /v1/keys/cut HTTP/1.1\r\nHost: x\r\nConnection: close\r\n";
        using var huge = await _api.BeginAsync($"{head}Expect: 100-continue\r\nContent-Length: {Limits.ValueBytes + 1}\r\n\r\n");
        var buffer = new byte[1000];
        Encoding.ASCII.GetString(buffer, 0, await huge.ReceiveAsync(buffer)).ShouldStartWith("HTTP/1.1 413 ");
        (await _api.SendAsync("PUT /v1/keys/cut", new byte[Limits.ValueBytes + 1], "Transfer-Encoding: chunked")).Expect(413);
        using var cut = await _api.BeginAsync($"{head}Content-Length: 10\r\n\r\nhalf");
        cut.Shutdown(System.Net.Sockets.SocketShutdown.Send);
        (await ApiClient.ReadToEndAsync(cut)).ShouldNotContain("200 OK");
        (await _api.SendAsync("GET /v1/keys/cut?read=quorum")).Expect(404);
    }

    /// <summary>The first put takes so long that the node has seen the end of the input before it reads the second.</summary>
    [TestCase("Content-Length: 3\r\n\r\none")]
    [TestCase("Transfer-Encoding: chunked\r\n\r\n3\r\none\r\n0\r\n\r\n")]
    public async Task Pipelined_requests_are_answered_in_order_also_after_a_half_close(string body)
    {
        const string head = "/v1/keys/piped HTTP/1.1\r\nHost: x\r\n";
        using var socket = await _api.BeginAsync($"PUT {head}Content-Length: 0\r\n\r\nPUT {head}{body}GET {head}\r\n");
        socket.Shutdown(System.Net.Sockets.SocketShutdown.Send);
        (await ApiClient.ReadToEndAsync(socket)).ShouldMatch("(?s)^(HTTP/1.1 200 .*applied.*){2}HTTP/1.1 200 .*\r\n\r\none$");
    }

    [Test]
    public async Task Pages_with_and_without_a_delimiter_have_every_line_once()
    {
        string[] keys = ["tree/a", .. Enumerable.Range(0, 700).Select(i => $"tree/b/{i:000}"), "tree/b0", "tree/c/d/e", "tree/c/f", "tree/g"];
        await BatchAsync("?per_partition=true", keys.Select(key => $$"""{"op":"put","key":"{{key}}","value":"v"}"""), 200);
        (await ListAsync("prefix=tree/&limit=301")).ShouldBe(keys);
        foreach (var limit in (int[])[1, 2, 1000])
            (await ListAsync($"prefix=tree/&delimiter=/&keys_only&limit={limit}")).ShouldBe(["tree/a", "tree/b/", "tree/b0", "tree/c/", "tree/g"]);
        (await ListAsync("prefix=tree/&start=tree/c/e")).ShouldBe(["tree/c/f", "tree/g"]);
        var cursor = (await _api.SendAsync("GET /v1/keys?prefix=tree/&limit=1")).Headers["Kvd-Cursor"];
        (await _api.SendAsync($"GET /v1/keys?prefix=tr&cursor={cursor}")).Expect(400)["message"].ShouldContain("cursor");
    }

    [Test]
    public async Task A_batch_is_atomic_and_its_failure_names_the_key()
    {
        const string put = """{"op":"put","key":"{b}1","value":"1"}""";
        const string check = """{"op":"check","key":"{b}2","if_present":true}""";
        (await BatchAsync("", [put, check], 412)).Keys.ShouldBe(["{b}2"]);
        (await _api.SendAsync("GET /v1/keys/%7Bb%7D1")).Expect(404);
        (await BatchAsync("", [put, """{"op":"add","key":"{b}2","value":7}"""], 200)).Lines[1].GetProperty("sum").GetString().ShouldBe("7");
        string[] spread = [.. Enumerable.Range(0, 20).Select(i => $$"""{"op":"delete","key":"spread{{i}}"}"""), check.Replace("{b}2", "none")];
        (await BatchAsync("", spread, 400))["message"].ShouldContain("one hash tag, as in '{");
        (await BatchAsync("?per_partition=true", spread, 207)).Lines.Select(line => line.GetProperty("ok").GetBoolean()).Distinct().Count().ShouldBe(2);
        await BatchAsync("", Enumerable.Repeat(put, Limits.BatchOperations + 1), 413);
    }

    [TestCase("Origin: https://other.example", 403)]
    [TestCase("Origin: null", 403)]
    [TestCase("Origin: http://127.0.0.1:1", 403)]
    [TestCase("Sec-Fetch-Site: cross-site", 403)]
    [TestCase("Host: other.example", 421)]
    public async Task An_open_cluster_refuses_other_web_pages_on_every_route(string header, int status)
    {
        foreach (var request in OpenApiCheck.Requests.Except(["GET /v1/openapi.json"]).Append("GET /status.json"))
            (await _api.SendAsync(request, null, header)).Expect(status);
        (await _api.SendAsync("GET /v1/whoami", null, $"Origin: http://127.0.0.1:{_cluster.ApiPorts[0]}")).Expect(200)["secured"].ShouldBe("False");
    }

    [TestCase("If-Match: \"REV-gzip\"", 200, 200)]
    [TestCase("If-Match: W/\"REV-zstd\"", 200, 200)]
    [TestCase("If-Match: \"REV-other\"", 412, 412)]
    [TestCase("If-Match: \"abc\"", 412, 412)]
    [TestCase("If-Match: \"abc\", \"absent\", \"REV\"", 200, 200)]
    [TestCase("If-Match: \"abc\", \"absent\"", 412, 412)]
    [TestCase("If-None-Match: \"REV-gzip\"", 304, 412)]
    [TestCase("If-None-Match: \"abc\", \"REV-br\"", 304, 412)]
    [TestCase("If-None-Match: \"abc\"", 200, 200)]
    public async Task Any_list_of_ETags_is_evaluated(string header, int ofGet, int ofPut)
    {
        header = header.Replace("REV", (await _api.SendAsync("PUT /v1/keys/tags", "old"))["revision"]);
        var get = (await _api.SendAsync("GET /v1/keys/tags?wait=10ms", null, header)).Expect(ofGet);
        get.Headers["Cache-Control"].ShouldBe("no-store, no-transform");
        (await _api.SendAsync("PUT /v1/keys/tags", "new", header)).Expect(ofPut);
        (await _api.SendAsync("GET /v1/keys/tags")).Text.ShouldBe(ofPut == 200 ? "new" : "old");
    }

    [Test]
    public async Task Only_one_of_many_writes_with_a_list_of_ETags_wins()
    {
        var header = $"If-Match: \"absent\", {(await _api.SendAsync("PUT /v1/keys/race", "0")).ETag}";
        var puts =
            await Task.WhenAll(Enumerable.Range(0, 8).Select(_ => _api.SendAsync("PUT /v1/keys/race", "1", header)));
        puts.Select(put => put.Status).Order().ShouldBe([200, .. Enumerable.Repeat(412, 7)]);
    }

    [TestCase("application/json", true)]
    [TestCase("text/plain;q=0.9, Application/JSON; charset=utf-8", true)]
    [TestCase("application/json, text/plain, */*", false)]
    [TestCase("application/json, */*;q=0.5", false)]
    [TestCase("application/json;q=0", false)]
    [TestCase(";;", false)]
    public async Task A_client_that_accepts_only_JSON_gets_documents_and_arrays(string accepted, bool isJson)
    {
        await _api.SendAsync("PUT /v1/keys/accept/a", "1\n2");
        await _api.SendAsync("PUT /v1/keys/accept/b/c", "3");
        (await GetAsync("/accept/a")).Text.ShouldStartWith(isJson ? "{\"schema\":\"kvd.read/1\"" : "1\n2");
        (await GetAsync("/accept/a?format=raw")).Text.ShouldBe("1\n2");
        (await GetAsync("?prefix=accept/none")).Text.ShouldBe(isJson ? "[]" : "");
        var lines = (await GetAsync("?prefix=accept/&delimiter=/")).Lines;
        (isJson ? lines.Single().GetArrayLength() : lines.Length).ShouldBe(2);

        Task<ApiReply> GetAsync(string rest) => _api.SendAsync($"GET /v1/keys{rest}", null, $"Accept: {accepted}");
    }

    [TestCase("read=quorum")]
    [TestCase("read=nearest&write=strong&format=raw")]
    public async Task One_URL_reads_writes_and_deletes_a_key(string query)
    {
        var url = $"/v1/keys/one-url?{query}";
        (await _api.SendAsync($"PUT {url}", query)).Expect(200)["achieved"].ShouldBe("strong");
        await Eventually.HoldsAsync(async () => (await _api.SendAsync($"GET {url}")).Text == query);
        (await _api.SendAsync($"DELETE {url}")).Expect(200)["existed"].ShouldBe("True");
    }

    [TestCase("PUT", "read=strong")]
    [TestCase("DELETE", "format=xml")]
    [TestCase("GET", "write=quorum")]
    public async Task An_ignored_parameter_must_still_be_valid(string method, string query) =>
        (await _api.SendAsync($"{method} /v1/keys/ignored?{query}")).Expect(400)["message"].ShouldContain("must be");

    [TestCase("[{\"targets\":[]}]\n", "application/json", "application/json")]
    [TestCase("[]", null, "application/octet-stream")]
    [TestCase("[]", "*/*", "application/octet-stream")]
    [TestCase("[]", "application/json, text/plain, */*", "application/octet-stream")]
    [TestCase("[]", "text/html, application/javascript", "application/octet-stream")]
    [TestCase("", "application/json", "application/octet-stream")]
    [TestCase("[] []", "application/json", "application/octet-stream")]
    [TestCase("\"\u00ff\"", "application/json", "application/octet-stream")]
    [TestCase("<script>alert(1)</script>", "text/html, application/json", "application/octet-stream")]
    public async Task A_raw_value_is_called_JSON_only_if_it_is_and_the_client_prefers_that(
        string value, string? accepted, string type)
    {
        (await _api.SendAsync("PUT /v1/keys/typed", Encoding.Latin1.GetBytes(value))).Expect(200);
        var accept = accepted is null ? "" : $"Accept: {accepted}\r\n";
        foreach (var method in (string[])["GET", "HEAD"])
        {
            foreach (var condition in (string[])["", "If-None-Match: \"old\"\r\n"])
            {
                using var socket = await _api.BeginAsync($"{method} /v1/keys/typed?format=raw&wait=1m HTTP/1.1\r\n"
                    + $"Host: x\r\nConnection: close\r\n{accept}{condition}\r\n");
                var response = await ApiClient.ReadToEndAsync(socket);
                response.ShouldContain($"Content-Type: {type}\r\n");
                response.ShouldContain($"Content-Length: {value.Length}\r\n");
                response.ShouldContain("X-Content-Type-Options: nosniff\r\n");
                response.ShouldEndWith($"\r\n\r\n{(method == "GET" ? value : "")}");
            }
        }
    }

    [TestCase("POST /v1/add/old", "", 200)]
    [TestCase("PUT /v1/keys/older", "", 200)]
    [TestCase("PUT /v1/keys/older", "a body", 400)]
    public async Task A_write_in_HTTP_10_needs_a_length_only_for_a_body(string request, string body, int status)
    {
        using var socket = await _api.BeginAsync($"{request} HTTP/1.0\r\nHost: x\r\nConnection: close\r\n\r\n{body}");
        (await ApiClient.ReadToEndAsync(socket)).ShouldStartWith($"HTTP/1.1 {status}");
    }

    [Test]
    public async Task Behind_a_proxy_that_replaces_Host_the_page_loads_and_writes_or_names_the_remedy()
    {
        const string origin = "Origin: http://proxy";
        (await _api.SendAsync("GET /page/main.js", null, origin)).Expect(200);
        (await _api.SendAsync("PUT /v1/keys/page", "v", origin, "Sec-Fetch-Site: same-origin")).Expect(200);
        (await _api.SendAsync("PUT /v1/keys/page", "v", origin, "Sec-Fetch-Site: same-site")).Expect(403);
        (await _api.SendAsync("PUT /v1/keys/page", "v", origin))
            .Expect(403)["message"].ShouldContain("Host $http_host");
    }

    [Test]
    public async Task A_get_of_several_keys_has_a_line_for_each_and_fails_as_a_read()
    {
        (await _api.SendAsync("PUT /v1/keys/many/a", "1")).Expect(200);
        var both = await _api.SendAsync("POST /v1/get?read=quorum", """[{"key":"many/none"},{"key":{"base64":"bWFueS9h"}}]""");
        both.Expect(200).Text.ShouldMatch("""^.*"many/none".*"found":false.*\n.*"many/a".*"value":{"utf8":"1"}.*"achieved":"quorum".*\n$""");
        (await _api.SendAsync("POST /v1/get", "[]")).Expect(200).Text.ShouldBeEmpty();
        (await _api.SendAsync("POST /v1/get", """{"kye":"k"}""")).Expect(400).Text.ShouldContain("\"outcome\":null");
        (await _api.SendAsync("POST /v1/get", string.Concat(Enumerable.Repeat("""{"key":"k"}""", 1_001)))).Expect(413);
        (await _api.SendAsync("PUT /v1/keys/many/large", new string('v', 6 << 20))).Expect(200);
        var large = await _api.SendAsync("POST /v1/get", string.Concat(Enumerable.Repeat("""{"key":"many/large"}""", 3)));
        large.Expect(413)["advice"].ShouldContain("fewer keys");
    }

    [Test]
    public async Task A_put_in_a_batch_ends_with_its_lease()
    {
        var id = (await _api.SendAsync("POST /v1/leases/{job}")).Expect(200)["lease"];
        await BatchAsync("", [$$"""{"op":"put","key":"{job}/claim","value":"","lease":"{{id}}"}"""], 200);
        (await _api.SendAsync("GET /v1/keys/{job}/claim")).Expect(200).Headers["Kvd-Lease"].ShouldBe(id);
        await BatchAsync("", [$$"""{"op":"put","key":"{job}/claim","value":"","lease":"{{id}}","ttl":"1s"}"""], 400);
        await BatchAsync("", [$$"""{"op":"delete","key":"{job}/claim","lease":"{{id}}"}"""], 400);
        (await BatchAsync("", [$$"""{"op":"put","key":"{other}","value":"","lease":"{{id}}"}"""], 409))["message"].ShouldContain("hash tag");
        (await _api.SendAsync($"DELETE /v1/leases/{{job}}?lease={id}")).Expect(200);
        (await _api.SendAsync("GET /v1/keys/{job}/claim")).Expect(404);
    }

    [Test]
    public async Task An_amount_keeps_all_64_bits()
    {
        (await _api.SendAsync("POST /v1/add/wide?by=1234567890123456789"))["sum"].ShouldBe("1234567890123456789");
        var batch = await BatchAsync("", ["""{"op":"add","key":"wide","value":1234567890123456789}"""], 200);
        batch["sum"].ShouldBe("2469135780246913578");
    }

    [TestCase("PUT /v1/keys?key=k", "/v1/keys/?key=KEY")]
    [TestCase("GET /v1/keys?key=k", "/v1/keys/?key=KEY")]
    [TestCase("POST /v1/add?key=k", "/v1/add/?key=KEY")]
    [TestCase("POST /v1/locks/", "/v1/locks/KEY")]
    [TestCase("GET /v1/keys/?prefix=k", "without a slash")]
    [TestCase("DELETE /v1/locks/k?lease=0123456789abcdef", "it has ended")]
    public async Task The_advice_fits_the_route(string request, string advice) =>
        (await _api.SendAsync(request))["advice"].ShouldContain(advice);

    [Test]
    public async Task The_node_serves_the_description_in_the_manual_and_its_other_port_serves_no_data()
    {
        (await _api.SendAsync("GET /v1/openapi.json")).Expect(200).Text.ShouldBe(await File.ReadAllTextAsync(OpenApiCheck.FilePath));
        using var http = new HttpClient();
        using var response = await http.GetAsync(new Uri($"http://127.0.0.1:{_cluster.Nodes[0].HttpPort}/v1/keys?prefix="));
        (await response.Content.ReadAsStringAsync()).ShouldContain("set api.listen");
    }

    private async Task<ApiReply> BatchAsync(string query, IEnumerable<string> lines, int status) =>
        (await _api.SendAsync($"POST /v1/batch{query}", string.Join('\n', lines))).Expect(status);

    private async Task<List<string>> ListAsync(string query)
    {
        var keys = new List<string>();
        for (var cursor = ""; cursor is not null;)
        {
            var page = (await _api.SendAsync($"GET /v1/keys?{query}&cursor={cursor}")).Expect(200);
            keys.AddRange(page.Keys);
            cursor = page.Headers.GetValueOrDefault("Kvd-Cursor");
        }

        return keys;
    }
}
