using System.Text;
using System.Text.Json;
using KvStore.Daemon.Undo;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Tests.Daemon.Ctl.History;
using KvStore.Tests.Processes.Api;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Tools;

/// <summary>Key histories, their authors and rollbacks, through all listeners of a secured cluster.</summary>
[TestFixture]
[Parallelizable]
internal sealed class RollbackCommandTests
{
    private KvdCluster _cluster = null!;
    private KvClient _client = null!;
    private string _token = null!;

    [OneTimeSetUp]
    public async Task Start()
    {
        _cluster = new KvdCluster(ClusterOptions.Etcd with { IsSecured = true });

        // These tests are about the policies of prefixes, also where no policy applies.
        _cluster.Done("history", "disable", "--manual");
        _token = _cluster.OutputOf("token", "create", "deploy", "--all-keys");
        _client = await KvClient.ConnectAsync(_token);
    }

    [OneTimeTearDown]
    public async Task Stop()
    {
        await _client.DisposeAsync();
        _cluster.Dispose();
    }

    [Test]
    public async Task Each_way_in_shows_its_author_also_when_it_is_forwarded()
    {
        const string Key = "{etcd}authors/k";
        _cluster.Done("history", "enable", "{etcd}authors/", "--keep", "50");
        var (user, secret) = (KvStore.Daemon.Config.LoginUser.Own, _cluster.Secret("web", "--all-keys"));
        var expected = new List<string>();
        for (var node = 0; node < 3; node++)
        {
            Kvctl.Run(_cluster.Nodes[node].LocalSocket, "put", Key, "local").ExitCode.ShouldBe(0);
            using var api = new ApiClient($"http://127.0.0.1:{_cluster.ApiPorts[node]}", secret);
            (await api.SendAsync($"PUT /v1/keys/{Key}", "http")).Expect(200);
            using var etcd = await _cluster.Etcd(node).LogInAsync("web", secret);
            await etcd.PutAsync("authors/k", "etcd");
            var local = Environment.IsPrivilegedProcess ? user : Environment.UserName;
            expected.AddRange([$"operator ({local}) on {_cluster.Nodes[node].Name}", "web from 127.0.0.1", "web from 127.0.0.1"]);
        }

        await _client.PutAsync(Key, "fast", new WriteOptions(WriteMode.Fast));
        Kvctl.Run(_token, "put", Key, "kvctl").ExitCode.ShouldBe(0);
        (await _client.GetHistoryAsync(Key)).Changes.Select(change => change.Author)
            .ShouldBe([.. expected, "deploy from 127.0.0.1", "deploy from 127.0.0.1"]);
        _cluster.Nodes[0].Log.ShouldContain("on n1 asks to enable or change the history of '{etcd}authors/'");
    }

    [Test]
    public async Task A_bulk_command_of_an_operator_names_the_user_on_every_node()
    {
        _cluster.Done("history", "enable", "bulk/");
        var lines = string.Concat(Enumerable.Range(0, 40).Select(i => $"K{i}=v\n"));
        foreach (var node in _cluster.Nodes)
            Kvctl.RunWithInput(node.LocalSocket, Encoding.UTF8.GetBytes(lines), "import", "-", "--format", "env", "--prefix", "bulk/").ExitCode.ShouldBe(0);

        var authors = await _client.ScanHistoryAsync("bulk/").SelectMany(history => history.Changes.Select(change => change.By)).ToListAsync();
        authors.Count.ShouldBe(120);
        authors.ShouldAllBe(author => author.Kind == AuthorKind.LocalOperator);
        authors.CountBy(author => author.Host).Select(host => $"{host.Key} {host.Value}")
            .ShouldBe(["n1 40", "n2 40", "n3 40"], ignoreOrder: true);
        authors.ShouldAllBe(author => author.Name.Length > 0);
    }

    [TestCase("one", "one/")]
    [TestCase("two", "two/a two/b two/b/nested unrecorded/")]
    public async Task An_undo_searches_the_prefixes_of_its_token(string name, string prefixes)
    {
        foreach (var prefix in (string[])[$"{name}/", "other/"]) _cluster.Done("history", "enable", prefix);
        _cluster.Done("put", "other/k", "v");
        var rights = prefixes.Split(' ').Select(prefix => $"--prefix={prefix}");
        var token = _cluster.OutputOf(["token", "create", name, .. rights]);
        string[] keys = [$"{name}/a", $"{name}/b/nested"];
        foreach (var key in keys) await _client.PutAsync(key, "old");
        Kvctl.Run(token, ["delete", .. keys]).ExitCode.ShouldBe(0);

        var list = Kvctl.Run(token, "undo", "--json");
        list.ExitCode.ShouldBe(0, list.ToString());
        list.Out.ShouldNotContain("other/");
        var undo = Kvctl.Run(token, "undo", list.Json.GetProperty("change_id").GetString()!);
        undo.ExitCode.ShouldBe(0, undo.ToString());
        foreach (var key in keys) _cluster.OutputOf("get", key, "--quorum").ShouldBe("old");
        Kvctl.Run(token, UndoScene.UndoOf(undo.Out)).Out.ShouldContain("deleted: 2");
        Kvctl.Run(token, "token", "list").ExitCode.ShouldBe(7);
    }

    [Test]
    public async Task A_token_sees_no_history_outside_its_prefixes_and_changes_no_policy()
    {
        foreach (var prefix in (string[])["mine/", "theirs/"]) _cluster.Done("history", "enable", prefix);
        foreach (var key in (string[])["theirs/k", "mine/k", "mine/k"]) await _client.PutAsync(key, "secret");
        var token = _cluster.OutputOf("token", "create", "mine", "--prefix", "mine/");
        string[][] refused =
        [
            ["history", "show", "theirs/k"], ["history", "show", "--prefix", ""], ["history", "list"], ["get", "theirs/k", "--at", "1ms"],
            ["history", "enable", "mine/x"], ["history", "disable", "mine/"], ["history", "purge", "mine/k"], ["rollback", "theirs/k"],
            ["undo", "--prefix", "theirs/"], ["undo", "0123456789ab", "--prefix", "theirs/"],
        ];
        foreach (var words in refused) Kvctl.Run(token, words).ExitCode.ShouldBe(7, string.Join(' ', words));
        Kvctl.Run(token, "history", "list", "mine/").Out.ShouldNotContain("theirs");

        using var api = new ApiClient($"http://127.0.0.1:{_cluster.ApiPorts[0]}", token.Split(':', '@')[2]);
        (await api.SendAsync("GET /v1/history/theirs/k")).Expect(403);
        foreach (var target in (string[])["history?deleted", "commands", "undo?key=theirs/k", "undo?id=0123456789ab", "undo?to=1ms"])
            (await api.SendAsync($"GET /v1/{target}")).Expect(403);
    }

    [Test]
    public async Task A_prefix_returns_to_its_first_export([Values("{tag}/", "spread/")] string prefix)
    {
        for (var i = 0; i < 30; i++) await _client.PutAsync($"{prefix}{i}", $"v{i}", new WriteOptions(TtlMs: i == 3 ? 3_600_000UL : 0));
        _cluster.Done("history", "enable", prefix);
        await _client.PutAsync($"{prefix}1", new byte[] { 0, 255 });
        var (first, time) = (await RecordsAsync(prefix), await TimeAfterAsync($"{prefix}1"));
        await _client.PutAsync($"{prefix}2", "wrong");
        _cluster.Done("delete", "--prefix", prefix);
        await _client.PutAsync($"{prefix}new", "x");

        _cluster.OutputOf("rollback", "--prefix", prefix, "--to", time, "--plan").ShouldEndWith("added: 30, replaced: 0, deleted: 1, kept: 0.");
        var done = _cluster.Done("rollback", "--prefix", prefix, "--to", time);
        done.Error.Contains("not atomic", StringComparison.Ordinal).ShouldBe(prefix == "spread/");
        done.Out.ShouldNotContain("v7", customMessage: "values appear only on a terminal");
        (await RecordsAsync(prefix)).ShouldBe(first);
        _cluster.OutputOf("rollback", "--prefix", prefix, "--to", time).ShouldStartWith("Records added: 0, replaced: 0, deleted: 0");
    }

    [Test]
    public async Task One_key_goes_back_by_a_step_to_a_revision_and_to_a_time()
    {
        _cluster.Done("history", "enable", "one/");
        var first = await _client.PutAsync("one/k", "a\n\u001b[31m");
        var time = await TimeAfterAsync("one/k");
        foreach (var value in (string[])["b", "c"]) await _client.PutAsync("one/k", value);

        foreach (var (words, value) in new (string[], string)[] { ([], "b"), ([], "c"), (["--to", first.Revision.VersionText], "a\n\u001b[31m") })
        {
            _cluster.Done(["rollback", "one/k", .. words]);
            (await _client.GetAsync("one/k", ReadOptions.Quorum)).ValueText.ShouldBe(value);
        }

        await _client.DeleteAsync("one/k");
        _cluster.OutputOf("get", "one/k", "--at", time).ShouldStartWith("a\n");
        _cluster.OutputOf("history", "show", "one/k").ShouldContain(@"a\n\x1b[31m");
        _cluster.OutputOf("history", "show", "--prefix", "one/", "--since", time, "--diff").ShouldContain("one/k\n  - b\n  + c\n");

        Kvctl.Run(_token, "put", "one/own", "x").ExitCode.ShouldBe(0);
        Kvctl.Run(_token, "rollback", "one/own", "--plan").Error.ShouldBeEmpty();
        _cluster.Done("rollback", "one/own", "--plan").Error.ShouldContain("this undoes changes of deploy");
        _cluster.Done("rollback", "one/own");
        await _client.PutAsync("one/created", "x");
        _cluster.OutputOf("rollback", "one/created").ShouldStartWith("delete  one/created");
    }

    [Test]
    public async Task A_rollback_never_guesses()
    {
        _cluster.Operate("rollback", "short/k").Error.ShouldContain("history enable");
        _cluster.Done("history", "enable", "short/", "--keep", "2");
        foreach (var key in (string[])["short/k", "short/j"]) await _client.PutAsync(key, "0");
        await _client.PutAsync("short/large", new byte[300_000]);
        var time = await TimeAfterAsync("short/large");
        foreach (var key in (string[])["short/j", "short/large"]) await _client.PutAsync(key, "1");
        _cluster.Done("get", "short/large", "--at", time, "--raw").Out.Length.ShouldBe(300_000);
        await _client.PutAsync("short/j", "2");

        Refusal("short/j", "--to", time).ShouldMatch("(?s)'short/j' reaches back only to.*snapshot restore");
        Refusal("--prefix", "short/", "--to", "1h").ShouldContain("'short/' reaches back only to");
        Refusal("--prefix", "s", "--to", "1ms").ShouldContain("not all keys under 's' have a history");
        Refusal("short/k", "--to", "99.99").ShouldContain("has no revision 99.99");
        _cluster.Operate("rollback", "short/k", "--to", "2099-01-01").Error.ShouldContain("in the future");
        Refusal("short/never").ShouldContain("has no record, and no change");
        await _client.DeleteAsync("short/k");
        var skipping = _cluster.Operate("rollback", "--prefix", "short/", "--to", time, "--skip-incomplete");
        (skipping.ExitCode, skipping.Error.Split("skipped: ").Length).ShouldBe((10, 2), $"{skipping}");
        (await _client.GetAsync("short/large", ReadOptions.Quorum)).Value.Length.ShouldBe(300_000);
        (await _client.GetAsync("short/k", ReadOptions.Quorum)).ValueText.ShouldBe("0");
        (await _client.GetAsync("short/j", ReadOptions.Quorum)).ValueText.ShouldBe("2");
        _cluster.OutputOf("history", "enable", "short/", "--for", "1h").ShouldContain("last 2 changes, for 1h");

        string Refusal(params string[] words)
        {
            var result = _cluster.Operate(["rollback", .. words]);
            result.ExitCode.ShouldBe(5, $"{result}");
            return result.Error;
        }
    }

    [Test]
    public async Task A_write_after_the_history_was_read_is_not_overwritten([Values] bool deletes)
    {
        var key = $"race/{deletes}";
        _cluster.Done("history", "enable", "race/");
        foreach (var value in (string[])["a", "b"]) await _client.PutAsync(key, value);
        var planner = new UndoPlanner(await _client.HistoryReaderAsync(default), ReadAfterWriteAsync, nowMs: 0);

        var step = (await planner.RollBackAsync(await _client.GetHistoryAsync(key), point: null)).Steps.ShouldHaveSingleItem();
        (step.Write, step.Obstacle!.Kind).ShouldBe((null, ObstacleKind.Changed));
        step.Obstacle.Reason.ShouldContain($"'{key}' has changed since it was compared");

        async Task<IReadOnlyList<ReadResult>> ReadAfterWriteAsync(ReadOnlyMemory<byte>[] keys)
        {
            await (deletes ? _client.DeleteAsync(key) : _client.PutAsync(key, "concurrent"));
            return await _client.GetManyAsync(keys, ReadOptions.Quorum);
        }
    }

    [Test]
    public async Task Manual_requests_are_commands_and_the_routes_refuse_what_kvctl_refuses()
    {
        _cluster.Done("history", "enable", "curl/");
        using var api = new ApiClient($"http://127.0.0.1:{_cluster.ApiPorts[1]}", _token.Split(':', '@')[2]);
        (await api.SendAsync("PUT /v1/keys/curl/a", "good", "Kvd-Manual: true")).Expect(200);
        var first = (await api.SendAsync("GET /v1/commands?prefix=curl/")).Expect(200)["change_id"];
        foreach (var key in "ab") (await api.SendAsync($"PUT /v1/keys/curl/{key}", "bad", "Kvd-Change: 0123456789ab:2 by hand")).Expect(200);

        (await api.SendAsync("GET /v1/commands?prefix=curl/")).Text.Trim().ShouldBe(_cluster.OutputOf("undo", "--prefix", "curl/", "--json"));
        (await api.SendAsync("GET /v1/history/curl/b"))["message"].ShouldBe("by hand");
        (await api.SendAsync($"GET /v1/undo?id={first}")).Expect(412);
        (await api.SendAsync("GET /v1/undo?id=0123456789ab")).Expect(200)["change_header"].ShouldEndWith(":2 undo 0123456789ab");
        foreach (var query in (string[])["", "id=x", "id=ffffffffffff", "key=curl/a&id=0123456789ab", "to=never", "prefix=curl/&to=2099-01-01T00:00:00Z"])
            (await api.SendAsync($"GET /v1/undo?{query}")).Expect(400);
        (await api.SendAsync("PUT /v1/keys/curl/a", "x", "Kvd-Change: 0123456789ab:0")).Expect(400);
        _cluster.Done("undo", "0123456789ab");
        (await RecordsAsync("curl/")).ShouldBe(["curl/a 676F6F64 "]);
    }

    [Test]
    public async Task The_http_api_lists_changes_and_deleted_keys_in_pages()
    {
        _cluster.Done("history", "enable", "web/");
        var value = new string('v', 100_000);
        for (var i = 0; i < 12; i++) await _client.PutAsync($"web/Key{i}", value);
        await _client.DeleteAsync("web/Key3");
        using var api = new ApiClient($"http://127.0.0.1:{_cluster.ApiPorts[0]}", _token.Split(':', '@')[2]);

        (await api.SendAsync("GET /v1/history/web/Key3?keys_only")).Expect(200).Lines.Select(line => (Text(line, "change"), Text(line, "token")))
            .ShouldBe([("delete", "deploy"), ("put", "deploy")]);
        (await api.SendAsync("GET /v1/history?prefix=web/&deleted&since=1h")).Expect(200).Keys.ShouldBe(["web/Key3"]);
        (await api.SendAsync("GET /v1/keys?prefix=web/&contains=kEY1&keys_only")).Expect(200).Keys.ShouldBe(["web/Key1", "web/Key10", "web/Key11"]);
        (await api.SendAsync("GET /v1/history/other")).Expect(404);
        var counts = new List<int>();
        for (var cursor = ""; cursor is not null;)
        {
            var page = (await api.SendAsync($"GET /v1/history?prefix=web/&cursor={cursor}")).Expect(200);
            counts.Add(page.Lines.Length);
            cursor = page.Headers.GetValueOrDefault("Kvd-Cursor");
        }

        (counts.Sum(), counts.Count > 1).ShouldBe((13, true));

        static string? Text(JsonElement line, string name) => line.GetProperty(name).GetString();
    }

    [Test]
    public async Task A_purge_is_listed_and_a_disabled_history_is_gone()
    {
        _cluster.Done("history", "enable", "purge/", "--for", "7d", "--json").Json.GetProperty("changed").GetBoolean().ShouldBeTrue();
        _cluster.OutputOf("history", "enable", "purge/", "--keep", "5").ShouldEndWith("5 changes, for 7d.");
        foreach (var value in (string[])["hunter2", "fine"]) await _client.PutAsync("purge/k", value);
        _cluster.OutputOf("history", "purge", "purge/k").ShouldContain("current value stays");
        _cluster.OutputOf("history", "show", "purge/k").ShouldMatch(@"\A.*\n.* purge +operator .* fine\z");

        _cluster.Done("history", "disable", "purge/");
        _cluster.Operate("history", "show", "purge/k").ExitCode.ShouldBe(2);
        _cluster.Done("history", "disable", "purge/", "--json").Json.GetProperty("changed").GetBoolean().ShouldBeFalse();
    }

    [Test]
    public void A_restored_cluster_has_the_policies_of_its_snapshot()
    {
        _cluster.Done("history", "enable", "saved/", "--keep", "7");
        _cluster.With("saved/k", "1").Done("snapshot", "save", _cluster.PathOf("policies.snapshot"));
        using var restored = new KvdCluster(ClusterOptions.Default);
        restored.Done("snapshot", "restore", _cluster.PathOf("policies.snapshot"));

        restored.With("saved/k", "2").OutputOf("history", "list", "saved/").ShouldMatch(@"saved/ +all +7  30d");
        restored.Done("rollback", "saved/k");
        restored.OutputOf("get", "saved/k", "--quorum").ShouldBe("1");
    }

    private async Task<List<string>> RecordsAsync(string prefix) => await _client.ScanRecordsAsync(prefix)
        .Select(record => $"{record.KeyText} {Convert.ToHexString(record.Value.Span)} {record.ExpiresAtMs}").ToListAsync();

    /// <summary>Returns the time of a key's last change, once no later change can have the same.</summary>
    private async Task<string> TimeAfterAsync(string key)
    {
        var timeMs = (await _client.GetHistoryAsync(key)).Changes[^1].TimeMs;
        Eventually.Holds(() => DateTimeOffset.UtcNow.ToUnixTimeMilliseconds() > timeMs + 50);
        return KvStore.Daemon.Reporting.DocumentWriter.MomentText(timeMs);
    }
}
