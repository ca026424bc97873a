using System.Net;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Api;

/// <summary>Tokens and TLS of the HTTP API, on a secured cluster.</summary>
[TestFixture]
[Parallelizable]
internal sealed class ApiAccessTests
{
    private KvdCluster _cluster = null!;
    private string _shop = null!;

    [OneTimeSetUp]
    public void Start() => _shop = (_cluster = new KvdCluster(ClusterOptions.Api with { IsSecured = true })).Secret("shop", "--prefix", "shop/");

    [OneTimeTearDown]
    public void Stop() => _cluster.Dispose();

    [Test]
    public async Task No_route_serves_a_caller_without_a_valid_token(
        [Values(null, "Bearer", "Bearer 00112233445566778899aabbccddeeff", "Bearer zz", "Basic Og==", "Negotiate x")] string? field)
    {
        using var api = _cluster.Client();
        string[] headers = field is null ? [] : [$"Authorization: {field}"];
        foreach (var request in OpenApiCheck.Requests.Except(["GET /v1/openapi.json"]).Concat(["GET /metrics", "GET /status.json", "GET /clusterz"]))
            (await api.SendAsync(request, null, headers)).Expect(401).Headers["WWW-Authenticate"]
                .ShouldBe("Basic realm=\"kvd\", Bearer realm=\"kvd\"");
        foreach (var request in (string[])["GET /", "GET /livez", "GET /v1/openapi.json"]) (await api.SendAsync(request, null, headers)).Expect(200);
    }

    [Test]
    public async Task No_route_serves_keys_outside_a_token([Values] bool isMonitor)
    {
        using var api = _cluster.Client(secret: isMonitor ? _cluster.Secret("prometheus", "--role", "monitor") : _shop);
        string[] forAll = ["GET /v1/openapi.json", "GET /v1/whoami", "GET /v1/activity", "GET /v1/services"];
        foreach (var request in OpenApiCheck.Requests.Except(forAll))
        {
            var needsLease = request.Contains("/v1/l") && request.Split(' ')[0] is "PUT" or "DELETE";
            var body = request switch
            {
                "POST /v1/batch" => """{"op":"delete","key":"k"}""",
                "POST /v1/get" => """{"key":"shop/1"} {"key":"k"}""",
                _ => null,
            };
            var query = needsLease ? "?lease=0123456789abcdef" : request == "GET /v1/undo" ? "?key=k" : "";
            if (request == "PUT /v1/expiry/k") query = "?ttl=1s";
            (await api.SendAsync(request + query, body)).Expect(403);
        }

        for (var i = 0; i < 5; i++) _cluster.Done("put", "secret/key", "v");
        (await api.SendAsync("GET /v1/activity")).Expect(200).Text.ShouldNotContain(isMonitor ? "\"key\"" : "secret/");
        (await api.SendAsync("GET /v1/services")).Expect(200)["blockers"].ShouldContain("restricted");
        (await api.SendAsync("GET /metrics")).Expect(200).Text.ShouldContain("kvd_watchers");
        (await api.SendAsync("GET /v1/whoami")).Expect(200)["role"].ShouldBe(isMonitor ? "monitor" : "write");
    }

    [Test]
    public async Task Each_request_of_a_connection_has_its_own_token()
    {
        using var api = new ApiClient($"http://127.0.0.1:{_cluster.ApiPorts[0]}", handler: new SocketsHttpHandler { MaxConnectionsPerServer = 1 });
        var basic = $"Authorization: Basic {Convert.ToBase64String(Encoding.ASCII.GetBytes($"shop:{_shop}"))}";
        var reader = $"Authorization: Bearer {_cluster.OutputOf("token", "create", "reader", "--role", "read", "--all-keys")}";
        (await api.SendAsync("PUT /v1/keys/shop/1", "book", basic)).Expect(200);
        (await api.SendAsync("GET /v1/keys/shop/1")).Expect(401);
        (await api.SendAsync("PUT /v1/keys/shop/1", "pen", reader)).Expect(403);
        (await api.SendAsync("GET /v1/keys/shop/1", null, reader)).Expect(200).Text.ShouldBe("book");
    }

    [Test]
    public async Task A_client_that_reads_many_keys_is_refused_only_those_outside_its_token()
    {
        await using var client = await KvClient.ConnectAsync(_cluster.OutputOf("token", "create", "many", "--prefix", "shop/"));
        await Eventually.HoldsAsync(async () =>
            (await client.GetManyAsync(["other/{a}", "shop/{a}"])).Select(read => read.Error).SequenceEqual([KvError.Unauthorized, KvError.None]));
    }

    [Test]
    public async Task A_revoked_token_ends_its_wait()
    {
        var secret = _cluster.Secret("brief", "--all-keys");
        using var api = _cluster.Client(secret: secret);
        using var waiting = await api.BeginAsync(
            $"GET /v1/keys/never?wait=5m HTTP/1.1\r\nHost: x\r\nIf-None-Match: \"absent\"\r\nAuthorization: Bearer {secret}\r\n\r\n");
        await _cluster.AwaitWatchersAsync(any: true);
        _cluster.OutputOf("token", "revoke", "brief");
        (await ApiClient.ReadToEndAsync(waiting)).ShouldNotContain("never");
        (await api.SendAsync("GET /v1/keys/never")).Expect(401);
    }

    [Test]
    public async Task Basic_is_offered_to_all_but_browsers()
    {
        var handler = new SocketsHttpHandler { Credentials = new NetworkCredential("shop", _shop) };
        using var api = new ApiClient($"http://127.0.0.1:{_cluster.ApiPorts[0]}", handler: handler);
        (await api.SendAsync("PUT /v1/keys/shop/basic", "v")).Expect(200);
        foreach (var header in (string[])["Sec-Fetch-Site: none", "User-Agent: Mozilla/5.0 (KHTML, like Gecko)"])
            (await api.SendAsync("GET /v1/whoami", null, header)).Expect(401).Headers["WWW-Authenticate"]
                .ShouldBe("Bearer realm=\"kvd\"");
    }

    [Test]
    public async Task A_lease_of_another_hash_tag_is_named_only_to_a_token_that_may_list_it()
    {
        using var api = _cluster.Client(secret: _shop);
        using var other = _cluster.Client(secret: _cluster.Secret("narrow", "--prefix", "shop/{b}"));
        var lease = (await api.SendAsync("POST /v1/leases/shop/%7Ba%7D?ttl=1h"))["lease"];
        var put = $"PUT /v1/keys/shop/%7Bb%7D?lease={lease}";
        (await api.SendAsync(put, "v")).Expect(409)["message"]
            .ShouldBe("the lease exists, but its hash tag is 'a', and that of the key is 'b'");
        (await other.SendAsync(put, "v")).Expect(409)["message"].ShouldNotContain("'a'");
    }

    [Test]
    public async Task Every_node_verifies_by_the_CA_of_the_cluster_and_by_no_other([Values(0, 1, 2)] int node)
    {
        using var authority = X509Certificate2.CreateFromPem(_cluster.OutputOf("cluster", "ca"));
        var handler = new SocketsHttpHandler();
        handler.SslOptions.CertificateChainPolicy = new X509ChainPolicy
        {
            TrustMode = X509ChainTrustMode.CustomRootTrust,
            RevocationMode = X509RevocationMode.NoCheck,
            CustomTrustStore = { authority },
        };
        using var api = new ApiClient($"https://localhost:{_cluster.ApiPorts[node]}", _shop, handler);
        await Eventually.HoldsAsync(async () => (await api.SendAsync("GET /v1/whoami")).Status == 200);
        var value = new string('x', 1 << 20);
        (await api.SendAsync("PUT /v1/keys/shop/tls", value)).Expect(200);
        (await api.SendAsync("GET /v1/keys/shop/tls")).Expect(200).Text.ShouldBe(value);
        using var untrusting = new ApiClient($"https://localhost:{_cluster.ApiPorts[node]}", _shop);
        (await Should.ThrowAsync<HttpRequestException>(() => untrusting.SendAsync("GET /livez"))).InnerException.ShouldBeOfType<AuthenticationException>();
    }
}
