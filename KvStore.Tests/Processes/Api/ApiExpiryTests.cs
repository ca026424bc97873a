using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Tests.Processes.Etcd;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Api;

/// <summary>Writes that change or keep only an expiry, over HTTP and with the .NET client.</summary>
[Parallelizable]
internal sealed class ApiExpiryTests
{
    private const string Later = "2100-01-01T00:00:00.000Z";

    private KvdCluster _cluster = null!;
    private ApiClient _api = null!;

    [OneTimeSetUp]
    public void Start() => _api = (_cluster = new KvdCluster(ClusterOptions.Etcd)).Client();

    [OneTimeTearDown]
    public void Stop()
    {
        _api.Dispose();
        _cluster.Dispose();
    }

    [Test]
    public async Task The_routes_change_only_the_expiry_or_only_the_value()
    {
        var old = (await _api.SendAsync("PUT /v1/keys/one", "old")).Expect(200).ETag;
        var changed = await _api.SendAsync($"PUT /v1/expiry/one?expires_at={Later}", null, $"If-Match: {old}");
        (await _api.SendAsync("GET /v1/keys/one")).ETag.ShouldBe(changed.Expect(200).ETag);
        (await _api.SendAsync("DELETE /v1/expiry/one", null, $"If-Match: {old}")).Expect(412);
        (await StateOfAsync("one")).ShouldBe(("old", Later));
        (await _api.SendAsync("PUT /v1/keys/one?keep_ttl=true", "new")).Expect(200);
        (await StateOfAsync("one")).ShouldBe(("new", Later));
        (await _api.SendAsync("DELETE /v1/expiry/one")).Expect(200);
        (await StateOfAsync("one")).ShouldBe(("new", null));

        (await _api.SendAsync("PUT /v1/expiry/one?expires_at=2001-01-01T00:00:00Z")).Expect(200);
        foreach (var request in (string[])["PUT /v1/expiry/one?ttl=1h", "DELETE /v1/expiry/one"])
        {
            var absent = (await _api.SendAsync(request)).Expect(404);
            (absent["error"], absent["outcome"]).ShouldBe(("not_found", "not_applied"));
        }

        (await _api.SendAsync("GET /v1/keys/one")).Expect(404);
    }

    [Test]
    public async Task A_batch_has_these_operations_and_fails_as_a_whole()
    {
        const string batch = $$"""
            {"op":"add","key":"{b}n","value":2} {"op":"expire","key":"{b}n","expires_at":"{{Later}}"}
            {"op":"put","key":"{b}n","value":"5","keep_ttl":true} {"op":"add","key":"{b}n"}
            """;
        var lines = (await _api.SendAsync("POST /v1/batch", batch)).Expect(200).Lines;
        (lines[0].GetProperty("sum").GetString(), lines[3].GetProperty("sum").GetString()).ShouldBe(("2", "6"));
        const string failing = """{"op":"persist","key":"{b}n"} {"op":"expire","key":"{b}none","ttl":"1h"}""";
        (await _api.SendAsync("POST /v1/batch", failing)).Expect(404)["key"].ShouldContain("{b}none");
        (await StateOfAsync("%7Bb%7Dn")).ShouldBe(("6", Later));
    }

    [TestCase("PUT /v1/expiry/bad", "either ttl or expires_at")]
    [TestCase($"PUT /v1/expiry/bad?ttl=1s&expires_at={Later}", "either ttl or expires_at")]
    [TestCase("PUT /v1/expiry/bad?ttl=", "ttl must be a duration")]
    [TestCase("PUT /v1/expiry/bad?ttl=1s&write=fast", "no parameter 'write'")]
    [TestCase("DELETE /v1/expiry/bad?ttl=1s", "no parameter 'ttl'")]
    [TestCase("PUT /v1/keys/bad?keep_ttl&ttl=1s", "only a put without a time to live")]
    [TestCase("PUT /v1/keys/bad?keep_ttl&write=fast", "only a strong write")]
    public async Task A_contradiction_is_refused(string request, string message) =>
        (await _api.SendAsync(request)).Expect(400)["message"].ShouldContain(message);

    [Test]
    public async Task A_key_with_an_etcd_history_gets_no_expiry_and_keeps_its_creation()
    {
        const string key = "%7Betcd%7Dk";
        using var etcd = _cluster.Etcd();
        await etcd.PutAsync("k", "old");
        var created = (await etcd.SendAsync(EtcdClient.Range("k"))).Kvs[0].CreateRevision;
        (await _api.SendAsync($"PUT /v1/expiry/{key}?ttl=1h")).Expect(400);
        (await _api.SendAsync($"PUT /v1/keys/{key}?keep_ttl", "new")).Expect(200);
        (await _api.SendAsync($"DELETE /v1/expiry/{key}")).Expect(200);
        var record = (await etcd.SendAsync(EtcdClient.Range("k"))).Kvs[0];
        (record.Value.ToStringUtf8(), record.CreateRevision, record.Version).ShouldBe(("new", created, 3));
    }

    [Test]
    public async Task The_client_tells_whether_there_was_a_record()
    {
        await using var kv = await KvClient.ConnectAsync(_cluster.Endpoints);
        (await kv.ExpireAsync("net", TimeSpan.FromHours(1)), await kv.PersistAsync("net")).ShouldBe((false, false));
        await kv.PutAsync("net", "1");
        (await kv.ExpireAsync("net", TimeSpan.FromHours(1))).ShouldBeTrue();
        var expiryMs = (await kv.GetAsync("net")).ExpiresAtMs.ShouldNotBeNull();
        var keep = new WriteOptions { KeepsTtl = true };
        await kv.PutAsync("net", "2", keep);
        await kv.BatchAsync([WriteOperation.Put("net", "3")], keep);
        await kv.UpdateAsync("net", value => $"{value}4", keep);
        (await kv.GetStringAsync("net"), (await kv.GetAsync("net")).ExpiresAtMs).ShouldBe(("34", expiryMs));
        (await kv.PersistAsync("net"), (await kv.GetAsync("net")).ExpiresAtMs).ShouldBe((true, null));
        (await Should.ThrowAsync<KvException>(async () => await kv.DeleteAsync("net", keep))).Code
            .ShouldBe(KvError.InvalidRequest);
    }

    private async Task<(string, string?)> StateOfAsync(string key)
    {
        var read = (await _api.SendAsync($"GET /v1/keys/{key}")).Expect(200);
        return (read.Text, read.Headers.GetValueOrDefault("Kvd-Expires-At"));
    }
}
