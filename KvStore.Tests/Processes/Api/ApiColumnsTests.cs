using System.Globalization;
using System.Text.Json;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Api;

/// <summary>Listings and gets of many keys in columns.</summary>
[Parallelizable]
internal sealed class ApiColumnsTests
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
    public async Task Columns_say_what_the_lines_say()
    {
        await PutAsync("same/empty", "");
        await PutAsync("same/expiring?ttl=1h", "h\u00e9\n");
        await PutAsync("same/large", new string('v', 200_000));
        var lease = (await _api.SendAsync("POST /v1/leases/same/leased?ttl=1h")).Expect(200)["lease"];
        await PutAsync($"same/leased?lease={lease}", "v");

        foreach (var options in (string[])["", "&keys_only", "&limit=2", "&start=same/f", "&start=same/z"])
        {
            var lines = (await _api.SendAsync($"GET /v1/keys?prefix=same/{options}")).Expect(200);
            var columns = await _api.SendAsync($"GET /v1/keys?prefix=same/{options}", null, ColumnRecord.Accept);
            ColumnRecord.AllIn(columns).ShouldBe(lines.Lines.Select(RecordOf), options);
            foreach (var header in (string[])["ETag", "Kvd-Cursor", "Kvd-Achieved"])
                columns.Headers.GetValueOrDefault(header).ShouldBe(lines.Headers.GetValueOrDefault(header), header);
        }

        var keys = KeysOf("same/leased", "same/none", "same/expiring", "same/empty", "same/large", "same/leased");
        var records = ColumnRecord.AllIn(await _api.SendAsync("POST /v1/get", keys, ColumnRecord.Accept));
        records.ShouldBe((await _api.SendAsync("POST /v1/get", keys)).Lines.Select(line =>
            RecordOf(line) with { Key = "", Flags = line.GetProperty("found").GetBoolean() ? (byte)0 : (byte)1 }));
        ($"{records[0].Lease:x16}", records[1].Flags, records[2].ExpiresAtMs > 0).ShouldBe((lease, (byte)1, true));
        ColumnRecord.AllIn(await _api.SendAsync("POST /v1/get", "[]", ColumnRecord.Accept)).ShouldBeEmpty();
    }

    [Test]
    public async Task Flags_mark_common_prefixes_deleted_keys_and_reads_that_may_be_stale()
    {
        foreach (var key in (string[])["flags/a", "flags/dir/1", "flags/dir/2", "flags/gone"]) await PutAsync(key, "v");
        (await _api.SendAsync("DELETE /v1/keys/flags/gone")).Expect(200);
        var folders = await ListAsync("prefix=flags/&delimiter=/");
        (folders.Length, folders[0].Flags, folders[1]).ShouldBe((2, (byte)0, new("flags/dir/", "", "", 0, 0, 8)));
        ColumnRecord.AllIn(await _api.SendAsync("POST /v1/get", KeysOf("flags/gone"), ColumnRecord.Accept))
            .ShouldBe([new("", "", "", 0, 0, 1)]);

        await Eventually.HoldsAsync(async () => await ListAsync("prefix=flags/a&read=nearest") is [{ Flags: 2 }]);
        var stale = await _api.SendAsync("POST /v1/get?read=nearest", KeysOf("flags/none"), ColumnRecord.Accept);
        ColumnRecord.AllIn(stale).ShouldHaveSingleItem().Flags.ShouldBe((byte)3);
    }

    [TestCase("application/vnd.kvd.records, application/x-ndjson", "application/vnd.kvd.records")]
    [TestCase("application/json;q=0.5, Application/Vnd.Kvd.Records", "application/vnd.kvd.records")]
    [TestCase("application/vnd.kvd.records;q=0.5, application/json", "application/json")]
    [TestCase("application/vnd.kvd.records;q=0", "application/x-ndjson")]
    [TestCase("application/*", "application/x-ndjson")]
    public async Task Only_a_client_that_ranks_them_first_gets_columns(string accept, string type) =>
        (await _api.SendAsync("GET /v1/keys?prefix=none/", null, $"Accept: {accept}")).Expect(200)
            .Headers["Content-Type"].ShouldBe(type);

    [Test]
    public async Task A_value_that_does_not_fit_fails_only_its_key()
    {
        await PutAsync("fit/large", new string('v', (Limits.ReplyBytes / 2) + 1));
        var keys = KeysOf("fit/large", "fit/large", "fit/none");
        var records = ColumnRecord.AllIn(await _api.SendAsync("POST /v1/get?timeout=1m", keys, ColumnRecord.Accept));
        records[..2].Select(record => (int)record.Flags).ShouldBe([0, 4], ignoreOrder: true);
        records[2].Flags.ShouldBe((byte)1);
        var failed = records.Single(record => record.Flags == 4);
        var error = JsonElement.Parse(failed.Value);
        (failed.Line, $"{error.GetProperty("error")}", $"{error.GetProperty("key").GetProperty("utf8")}")
            .ShouldBe(("413", "too_large", "fit/large"));
    }

    [Test]
    public async Task Waits_for_one_page_get_it_in_their_own_formats()
    {
        const string wait = "GET /v1/keys?prefix=waits/&wait=1m";
        await PutAsync("waits/a", "1");
        var known = $"If-None-Match: {(await _api.SendAsync("GET /v1/keys?prefix=waits/")).ETag}";
        (await _api.SendAsync("GET /v1/keys?prefix=waits/", null, known, ColumnRecord.Accept)).Expect(304);
        var lines = _api.SendAsync(wait, null, known);
        var columns = _api.SendAsync(wait, null, known, ColumnRecord.Accept);
        var delta = _api.SendAsync(wait, null, known, ColumnRecord.Accept, "Kvd-Delta: true");
        await _cluster.AwaitWatchersAsync(any: true);
        await PutAsync("waits/b", "2");

        (await lines).Keys.ShouldBe(["waits/a", "waits/b"]);
        ColumnRecord.AllIn(await columns).ShouldBe((await lines).Lines.Select(RecordOf));
        ((await columns).ETag, (await delta).ETag).ShouldBe(((await lines).ETag, (await lines).ETag));

        // A request that arrives late may find that the node has forgotten the old page.
        if ((await delta).Headers.ContainsKey("Kvd-Delta-Of")) (await delta).Keys.ShouldBe(["waits/b"]);
        else ColumnRecord.AllIn(await delta).Length.ShouldBe(2);
    }

    /// <summary>The pages come from pooled arrays.</summary>
    [Test]
    public async Task Concurrent_clients_each_get_their_own_records()
    {
        await using var kv = await KvClient.ConnectAsync(_cluster.Endpoints);
        var patient = new WriteOptions(Timeout: TimeSpan.FromMinutes(1));
        await Task.WhenAll(Enumerable.Range(0, 4).Select(async client =>
        {
            var value = new string((char)('a' + client), 200);
            var keys = Enumerable.Range(1_000, 1_000).Select(n => $"{{own{client}}}{n}").ToList();
            await kv.BatchAsync(keys.Select(key => WriteOperation.Put(key, value)), patient);
            for (var round = 0; round < 5; round++)
            {
                var page = await ListAsync($"prefix=%7Bown{client}%7D&timeout=1m");
                page.Select(record => (record.Key, record.Value)).ShouldBe(keys.Select(key => (key, value)));
            }
        }));

        var cut = await _api.SendAsync(
            "GET /v1/keys?prefix=%7Bown0%7D&limit=5", null, ColumnRecord.Accept, "Kvd-Single-Page: true");
        (ColumnRecord.AllIn(cut).Length, cut.Headers.ContainsKey("Kvd-Cursor")).ShouldBe((0, true));
    }

    [TestCase("""{"key":"a","key":"b"}""", "a field appears twice")]
    [TestCase("""{"key":"a"}\n{"key":[1, 2]}""", "line 2: \"key\" must be a string")]
    [TestCase("""{"key":{"utf8":"a","base64":"YQ=="}}""", """not {"utf8":"a","base64":"YQ=="}""")]
    [TestCase("""{"key":{"base64":"!"}}""", "is not a string in base64")]
    [TestCase("""{"key":"\ud800"}""", "half of a surrogate pair")]
    [TestCase("""{"key":"a","value":1}""", "unknown field \"value\"")]
    [TestCase("""[{"key":""}]""", "a key has 1 to")]
    [TestCase("{}", "\"key\" is missing")]
    public async Task A_malformed_key_fails_the_whole_request(string body, string message) =>
        (await _api.SendAsync("POST /v1/get", body.Replace("\\n", "\n"), ColumnRecord.Accept)).Expect(400)["message"]
            .ShouldContain(message);

    private static string KeysOf(params string[] keys) => string.Concat(keys.Select(key => $$"""{"key":"{{key}}"}"""));

    private static ColumnRecord RecordOf(JsonElement line)
    {
        string TextOf(string name) => line.GetProperty(name) is { ValueKind: JsonValueKind.Object } bytes
            ? bytes.GetProperty("utf8").GetString()!
            : line.GetProperty(name).GetString() ?? "";
        return new ColumnRecord(
            TextOf("key"), TextOf("value"), TextOf("revision"),
            TextOf("expires_at") == "" ? 0
                : line.GetProperty("expires_at").GetDateTimeOffset().ToUnixTimeMilliseconds(),
            ulong.Parse($"0{TextOf("lease")}", NumberStyles.HexNumber, CultureInfo.InvariantCulture), Flags: 0);
    }

    private async Task<ColumnRecord[]> ListAsync(string query) =>
        ColumnRecord.AllIn(await _api.SendAsync($"GET /v1/keys?{query}", null, ColumnRecord.Accept));

    private async Task PutAsync(string target, string value) => (await _api.SendAsync(
        $"PUT /v1/keys/{target}{(target.Contains('?') ? '&' : '?')}timeout=1m", value)).Expect(200);
}
