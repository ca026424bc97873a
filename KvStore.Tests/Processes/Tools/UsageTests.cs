using System.Text.Json;
using System.Text.RegularExpressions;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Tests.Processes.Api;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Tools;

/// <summary>`du`, `top --by` and bounded adds on a secured cluster with all listeners.</summary>
[TestFixture]
[Parallelizable]
internal sealed class UsageTests
{
    private KvdCluster _cluster = null!;
    private KvClient _client = null!;
    private string _all = null!;

    [OneTimeSetUp]
    public async Task Start()
    {
        _cluster = new KvdCluster(ClusterOptions.Etcd with { IsSecured = true });
        _client = await KvClient.ConnectAsync(_cluster.OutputOf("token", "create", "writer", "--all-keys"));
        _all = _cluster.Secret("all", "--all-keys");
    }

    [OneTimeTearDown]
    public async Task Stop()
    {
        await _client.DisposeAsync();
        _cluster.Dispose();
    }

    /// <summary>The prefix with a hash tag needs several parts, by its keys and by its folders.</summary>
    [TestCase("du/")]
    [TestCase("{du}/")]
    public async Task Sizes_equal_the_sums_of_a_scan(string prefix)
    {
        var keys = Enumerable.Range(0, 12_000).Select(i => prefix + (i % 3) switch { 0 => $"f{i % 2_500}/{i}", 1 => $"f-big/{i}/x", _ => $"f{i}" }).ToList();
        await WriteAsync(keys.Select((key, i) => WriteOperation.Put(key, new byte[i % 997])));
        await WriteAsync(keys.Where((_, i) => i % 7 == 0).Select(key => WriteOperation.Delete(key)));
        await _client.PutAsync($"{prefix}f-big/expired", new byte[5_000], new() { Ttl = TimeSpan.FromMilliseconds(1) });
        await Eventually.HoldsAsync(async () => await _client.GetAsync($"{prefix}f-big/expired") is { Found: false });
        var records = await _client.ScanRecordsAsync(prefix).Select(record => (Key: record.KeyText, Bytes: record.Key.Length + record.Value.Length))
            .ToListAsync();
        var folders = records.GroupBy(record => record.Key[..(record.Key.IndexOf('/', prefix.Length) + 1)]).Where(folder => folder.Key != "").ToList();

        var sizes = JsonElement.Parse(_cluster.OutputOf("du", prefix, "--limit", "50", "--json"));
        (Number(sizes, "key_count"), BytesOf(sizes), Number(sizes, "folder_count"))
            .ShouldBe((records.Count, records.Sum(record => record.Bytes), folders.Count));
        Number(sizes, "direct_keys").ShouldBe(records.Count - folders.Sum(folder => folder.Count()));
        Rows("folders", "prefix").ShouldBe(Largest(folders.Select(folder => (folder.Key, folder.Sum(record => record.Bytes))), 50));
        Rows("largest_keys", "key").ShouldBe(Largest(records, 10));
        using var http = _cluster.Client(1, _all);
        (await http.SendAsync($"GET /v1/sizes?prefix={Uri.EscapeDataString(prefix)}&limit=50")).Expect(200).Text.Trim().ShouldBe(sizes.GetRawText());
        _cluster.OutputOf("du", prefix).ShouldMatch($@"(?s)^ *SIZE +KEYS +FOLDER\n[^\n]*f-big/\n.*other folders: .*{records.Count:N0} +\(total\)");

        IEnumerable<(string, int)> Rows(string list, string name) => sizes.GetProperty(list).EnumerateArray().Select(row => (Text(row, name), BytesOf(row)));

        static IEnumerable<(string, int)> Largest(IEnumerable<(string Key, int Bytes)> rows, int count) =>
            rows.OrderByDescending(row => row.Bytes).ThenBy(row => row.Key, StringComparer.Ordinal).Take(count);
    }

    [Test]
    public async Task Activity_covers_all_listeners_and_nodes_but_a_token_sees_only_its_prefixes()
    {
        using var web = _cluster.Client(1, _cluster.Secret("web", "--prefix", "web/"));
        using var monitor = _cluster.Client(2, _cluster.Secret("monitor", "--role", "monitor"));
        using var all = _cluster.Client(0, _all);
        using var etcd = _cluster.Etcd(2);
        await etcd.LogInAsync("coredns", _cluster.Secret("coredns", "--prefix", "{etcd}"));
        await Eventually.HoldsAsync(async () =>
        {
            await _client.GetAsync("hot/native");
            await etcd.PutAsync("hot");
            await web.SendAsync("PUT /v1/keys/web/hot", "v");
            await web.SendAsync("GET /v1/keys/hot/forbidden");
            string[] expected = ["writer hot/native", "coredns {etcd}hot", "web web/hot"];
            return !expected.Except(Keys(await ActivityAsync(all))).Any() && Keys(await ActivityAsync(web)).Contains("web web/hot");
        });

        var own = await ActivityAsync(web);
        Keys(own).ShouldAllBe(row => row == "web web/hot");
        own.GetProperty("top_clients").EnumerateArray().ShouldAllBe(row => row.GetProperty("token").GetString() == "web");
        Keys(await ActivityAsync(monitor)).ShouldBeEmpty();
        (await web.SendAsync("GET /v1/sizes?prefix=hot/")).Expect(403);
        (await monitor.SendAsync("GET /v1/sizes")).Expect(403);
        using ApiClient second = _cluster.Client(1, _all), third = _cluster.Client(2, _all);
        (await second.SendAsync("GET /metrics")).Text
            .ShouldMatch(@"kvd_token_errors_total\{token=""web""\} ([2-9]|\d\d)");
        (await third.SendAsync("GET /metrics")).Text
            .ShouldMatch(@"kvd_token_requests_total\{token=""coredns""\} [1-9]");
        using var top = BackgroundProcess.Kvctl(_cluster.Nodes[0].LocalSocket, "top", "--by", "token");
        await Eventually.HoldsAsync(async () =>
        {
            await etcd.PutAsync("hot");
            await web.SendAsync("GET /v1/keys/hot/forbidden");
            return HasRow(reads: true, errors: true, "web") && HasRow(reads: false, errors: false, "coredns");
        });
        top.Out.ShouldContain("READS/S  WRITES/S  ERRORS/S  CLIENT");

        // A client that does not read has writes.
        bool HasRow(bool reads, bool errors, string token) => Regex.IsMatch(
            top.Out,
                $@"(?m)^ *{Rate(reads)} +{(reads ? @"\S+" : Rate(true))} +{Rate(errors)} +{token} from 127\.0\.0\.1$");

        static string Rate(bool isPositive) => isPositive ? @"(0\.[1-9]|[1-9]\S*)" : "0";

        static async Task<JsonElement> ActivityAsync(Api.ApiClient http) => (await http.SendAsync("GET /v1/activity")).Expect(200).Lines.Single();

        static string[] Keys(JsonElement activity) =>
            [.. activity.GetProperty("top_keys").EnumerateArray().Select(row => $"{row.GetProperty("token")} {Text(row, "key")}")];
    }

    [Test]
    public async Task Concurrent_orders_sell_exactly_the_stock()
    {
        await _client.PutAsync("stock/book", "100");
        var left = await Task.WhenAll(Enumerable.Range(0, 160).Select(_ => _client.AddWithinAsync("stock/book", -1, min: 0).AsTask()));
        left.OfType<long>().Order().ShouldBe(Enumerable.Range(0, 100).Select(number => (long)number));

        var refused = _cluster.Operate("add", "stock/book", "-1", "--min", "0");
        (refused.ExitCode, refused.Error.Contains("the sum would be below the min", StringComparison.Ordinal)).ShouldBe((4, true));
        _cluster.OutputOf("add", "stock/book", "-1", "--min", "-1", "--max", "5").ShouldBe("-1");
        using var http = _cluster.Client(1, _all);
        (await http.SendAsync("POST /v1/add/stock/book?by=7&max=5")).Expect(412);
        (await http.SendAsync("POST /v1/add/stock/book?min=6&max=5")).Expect(400);
        (await http.SendAsync("POST /v1/batch", """{"op":"add","key":"stock/book","value":7,"max":5}""")).Expect(412);
        (await http.SendAsync("POST /v1/add/stock/book?by=6&max=5")).Expect(200)["sum"].ShouldBe("5");
    }

    [Test]
    public async Task A_UUID_is_one_idempotency_key_for_all_ways_in()
    {
        var uuid = Guid.NewGuid();
        using var http = _cluster.Client(1, _all);
        (await http.SendAsync("POST /v1/add/once", null, $"Idempotency-Key: \"{uuid}\"")).Expect(200)["request_id"].ShouldBe($"{uuid}");
        _cluster.OutputOf("add", "once", "--request-id", $"{uuid:N}".ToUpperInvariant()).ShouldBe("1");
        (await _client.AddAsync("once", 1, new() { RequestId = IdempotencyId.Of(uuid) })).ShouldBe(1);
        _cluster.Done("outcome", $"{uuid}", "--key", "once");
        (await http.SendAsync("POST /v1/add/once?by=2", null, $"Idempotency-Key: {uuid}")).Expect(409);
    }

    private static int Number(JsonElement row, string name) => row.GetProperty(name).GetInt32();

    private static int BytesOf(JsonElement row) => Number(row, "key_bytes") + Number(row, "value_bytes");

    private static string Text(JsonElement row, string name) => row.GetProperty(name).GetProperty("utf8").GetString()!;

    private async Task WriteAsync(IEnumerable<WriteOperation> operations)
    {
        foreach (var some in operations.Chunk(1_000))
            (await _client.BatchAsync(some, new() { Timeout = TimeSpan.FromMinutes(1) }, perPartition: true)).ShouldAllBe(result => result.Error == default);
    }
}
