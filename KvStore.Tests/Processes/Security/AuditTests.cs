using System.Text.Json;
using System.Text.RegularExpressions;
using KvStore.Core.Node.Etcd.Messages;
using KvStore.Daemon.Config;
using KvStore.Protocol.Client;
using KvStore.Tests.Processes.Api;
using KvStore.Tests.Processes.Etcd;
using KvStore.Tests.Systemd;
using NUnit.Framework;
using Shouldly;
using static KvStore.Tests.Processes.Etcd.EtcdClient;

namespace KvStore.Tests.Processes.Security;

/// <summary>The audit log of real nodes, with the setting and the search of its guide.</summary>
[Parallelizable]
internal sealed class AuditTests
{
    private const string Value = "q8Zr2vLx0Pw";
    private const string Secrets = "{shop}/secrets/";
    private const string Key = $"{Secrets}db";
    private const string KeyPath = "/v1/keys/%7Bshop%7D/secrets/db";

    private static readonly HowTo s_guide = new("audit.md");

    private KvdCluster _cluster = null!;

    private static ClusterOptions Options => ClusterOptions.Etcd with
    {
        IsSecured = true,
        Variables = new Dictionary<string, string>
        {
            [Settings.AuditPrefixes.EnvironmentVariable] = s_guide["/etc/kvd/kvd.conf"].Split(" = ")[1].Trim(),
        },
    };

    [SetUp]
    public void Start() => _cluster = new KvdCluster(Options);

    [TearDown]
    public void Stop() => _cluster.Dispose();

    [Test]
    public async Task It_has_each_access_of_a_day_and_nothing_else()
    {
        _cluster.Done("put", Key, Value);
        await UseNativeAsync();
        await UseHttpAsync();
        await UseEtcdAsync();
        var vault = _cluster.OutputOf("token", "create", "vault", "--role", "backup");
        Kvctl.Run(vault, "snapshot", "save", _cluster.PathOf("day.snapshot")).ExitCode.ShouldBe(0);
        foreach (var node in _cluster.Nodes) node.Stop().ShouldBe(0);

        var lines = LinesOf();
        var accesses = lines.Select(TextOf).Distinct()
            .ToLookup(line => line.StartsWith($"{LoginUser.Own} ", StringComparison.Ordinal));
        accesses[true].ShouldContain($"{LoginUser.Own} put {Key} allowed");
        accesses[false].ShouldBe(
        [
            $"app get {Key} allowed", $"app put {Secrets}two\\x0alines allowed", $"app delete {Secrets}old allowed",
            "app scan {shop}/* allowed", "app watch {shop}/* allowed", $"app history {Key} allowed",
            $"stranger get {Key} refused", "stranger scan * refused", $"stranger put {Key} refused",
            $"web get {Key} allowed", $"web put {Key} refused", "web list {shop}/* allowed",
            $"waiter get {Key} allowed", $"web expire {Key} refused",
            $"gatherer get {Key} refused", $"gatherer get {Secrets}own/a allowed", $"gatherer get {Secrets}b refused",
            "dns put {etcd}/vault/k allowed", "dns get {etcd}/vault/k allowed", "dns scan {etcd}/* allowed",
            "dns watch {etcd}/* allowed", "dns write {etcd}/vault/t allowed", "dns delete {etcd}/vault/* allowed",
            "stranger get {etcd}/vault/k refused", "stranger watch {etcd}/vault/k refused", "vault backup * allowed",
        ], ignoreOrder: true);
        lines.Where(line => TextOf(line) == $"app get {Key} allowed").Sum(line => line.GetProperty("count").GetInt32())
            .ShouldBe(10);
        foreach (var line in lines)
            $"{line.GetProperty("address")}".ShouldBe(line.TryGetProperty("user", out _) ? "local" : "127.0.0.1");
        _cluster.Nodes.ShouldAllBe(node => !node.Log.Contains(Value));

        await File.WriteAllLinesAsync(_cluster.PathOf("journal"), _cluster.Nodes.Select(node => node.Log));
        var readers = _cluster.RunAsOperator(
            _cluster.PathOf(""), $"journalctl() {{ cat journal; }}\n{s_guide["readers.sh"]}");
        var rows = readers.Split('\n').Select(row => row.Split('\t')).ToList();
        rows.Where(row => row[4] == "allowed").Select(row => row[1]).Distinct()
            .ShouldBe([LoginUser.Own, "app", "web", "waiter", "vault"], ignoreOrder: true);
        rows.Where(row => row[4] == "refused").Select(row => row[1]).Distinct()
            .ShouldBe(["stranger", "web", "gatherer"], ignoreOrder: true);
    }

    [Test]
    public async Task A_flood_is_counted_and_doctor_names_a_node_with_other_prefixes()
    {
        using var flood = _cluster.Client(0, _cluster.TokenFor("flood", Secrets));
        using var quiet = _cluster.Client(0, _cluster.TokenFor("quiet", Secrets));
        for (var i = 0; i < 200; i++) (await flood.SendAsync($"GET {KeyPath}{i}{new string('x', 2_000)}")).Expect(404);
        (await quiet.SendAsync($"GET {KeyPath}")).Expect(404);
        var dropped = (int)await _cluster["n1"].MetricAsync("kvd_audit_dropped_total");
        _cluster.Operate("doctor").Out.ShouldNotContain("audit");

        _cluster["n1"].Stop().ShouldBe(0);
        var lines = LinesOf().Select(line =>
            $"{line.GetProperty("audit")} {line.GetProperty("token")} {line.GetProperty("count")}");
        lines.ShouldBe(
            [.. Enumerable.Repeat("access flood 1", 200 - dropped), "access quiet 1", $"dropped flood {dropped}"]);

        _cluster.Variables[Settings.AuditPrefixes.EnvironmentVariable] = Secrets;
        _cluster["n1"].Start();
        Eventually.Holds(
            () => _cluster.Operate("doctor", "--json").Out,
            said => Regex.IsMatch(said, "audit.prefixes differs.*one value on n1; another on n2 and n3"));
    }

    [Test]
    public async Task It_has_the_reads_of_the_page_which_shows_a_reader_no_past_value()
    {
        using var browser = new Chromium();
        _cluster.With(Key, Value).With(Key, "present");
        var anna = _cluster.OutputOf("token", "create", "anna", "--role", "read", "--prefix", Secrets);
        await using (var tab = await browser.OpenAsync($"http://127.0.0.1:{_cluster.ApiPorts[0]}/#keys?key={Key}"))
        {
            await tab.FillAsync("#secret", anna);
            await tab.PressAsync("Enter");
            await tab.MentionsAsync("#recorded", "Past values need a token that may write this key.");
            (await tab.TextsAsync("#recorded summary")).Length.ShouldBe(2);
            (await tab.EvaluateAsync<string>("document.body.textContent")).ShouldNotContain(Value);
        }

        _cluster["n1"].Stop().ShouldBe(0);
        var accesses = LinesOf().Select(TextOf).ToList();
        accesses.ShouldContain($"anna get {Key} allowed");
        accesses.ShouldAllBe(line => line.EndsWith(" allowed", StringComparison.Ordinal));
    }

    private static string TextOf(JsonElement line) => string.Join(' ', line.EnumerateObject()
        .Where(field => field.Name is "token" or "user" or "operation" or "key" or "prefix" or "result")
        .Select(field => field.Name == "prefix" ? $"{field.Value}*" : $"{field.Value}"));

    private JsonElement[] LinesOf() =>
    [
        .. _cluster.Nodes.SelectMany(node => node.Log.Split('\n').SkipLast(1))
            .Where(line => line.StartsWith("{\"audit\":", StringComparison.Ordinal))
            .Select(line => JsonElement.Parse(line)),
    ];

    private async Task UseNativeAsync()
    {
        var line = _cluster.TokenFor("app", "{shop}/");
        await using var app = await KvClient.ConnectAsync(line);
        for (var i = 0; i < 10; i++) await app.GetAsync(Key);
        await app.PutAsync($"{Secrets}two\nlines", Value);
        await app.PutAsync("{shop}/public", Value);
        await app.GetAsync("{shop}/public");
        await app.DeleteAsync($"{Secrets}old");
        foreach (var command in (string[])["scan {shop}/", "scan {shop}/public", $"history show {Key}"])
            Kvctl.Run(line, command.Split(' ')).ExitCode.ShouldBe(0, command);
        using (var watch = BackgroundProcess.Kvctl(line, "watch", "{shop}/"))
            Eventually.Holds(() => watch.Out.Contains("synced", StringComparison.Ordinal));

        var stranger = _cluster.OutputOf("token", "create", "stranger", "--prefix", "{etcd}/other/");
        foreach (var command in (string[])[$"get {Key}", "export", $"put {Key} {Value}"])
            Kvctl.Run(stranger, command.Split(' ')).ExitCode.ShouldBe(7, command);
        using var etcd = await _cluster.Etcd().LogInAsync("stranger", stranger.Split(':', '@')[2]);
        (await RefusalOf(etcd.GetAsync("/vault/k"))).ShouldEndWith("permission denied");
        (await etcd.WatchAsync(Watch("/vault/k"))).Stream.Dispose();
    }

    private async Task UseHttpAsync()
    {
        using var web = _cluster.Client(1, _cluster.Secret("web", "--role", "read", "--prefix", "{shop}/"));
        var tag = (await web.SendAsync($"GET {KeyPath}")).Expect(200).ETag;
        (await web.SendAsync($"PUT {KeyPath}", Value)).Expect(403);
        (await web.SendAsync("GET /v1/keys?prefix=%7Bshop%7D/&keys_only")).Expect(200);

        (await web.SendAsync("PUT /v1/expiry/%7Bshop%7D/secrets/db?ttl=1s")).Expect(403);

        // In columns, a forbidden key fails alone.
        using var gatherer = _cluster.Client(0, _cluster.TokenFor("gatherer", $"{Secrets}own/"));
        const string keys = $$"""{"key":"{{Key}}"} {"key":"{{Secrets}}own/a"} {"key":"{{Secrets}}b"}""";
        var records = ColumnRecord.AllIn(await gatherer.SendAsync("POST /v1/get", keys, ColumnRecord.Accept));
        records.Select(record => (record.Line, (int)record.Flags)).ShouldBe([("403", 4), ("", 1), ("403", 4)]);
        records.ShouldAllBe(record => !record.Value.Contains(Value));

        // The read of a request that waits is shared, and runs with the rights of the node.
        using var waiter = _cluster.Client(2, _cluster.TokenFor("waiter", Secrets));
        (await waiter.SendAsync($"GET {KeyPath}?wait=100ms", null, $"If-None-Match: {tag}")).Expect(304);
    }

    private async Task UseEtcdAsync()
    {
        using var dns = await _cluster.Etcd(1).LogInAsync("dns", _cluster.Secret("dns", "--prefix", "{etcd}"));
        using var watch = (await dns.WatchAsync(Watch("/*"))).Stream;
        await dns.PutAsync("/vault/k", Value);
        await dns.PutAsync("/public", Value);
        await dns.GetAsync("/vault/k");
        await dns.SendAsync(Range("/*"));
        await dns.SendAsync(new TxnRequest { Success = { Op(Put("/vault/t", Value)) } });
        await dns.SendAsync(Delete("/vault/*"));
    }
}
