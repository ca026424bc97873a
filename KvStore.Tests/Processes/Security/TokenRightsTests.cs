using KvStore.Core.Node.Etcd.Messages;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Tests.Processes.Api;
using KvStore.Tests.Processes.Etcd;
using NUnit.Framework;
using Shouldly;
using static KvStore.Tests.Processes.Etcd.EtcdClient;

namespace KvStore.Tests.Processes.Security;

/// <summary>`token update` and read prefixes, on all three listeners. Those share the keys under {etcd}.</summary>
[TestFixture]
[Parallelizable]
internal sealed class TokenRightsTests
{
    private const string Tag = "%7Betcd%7D";

    private KvdCluster _cluster = null!;
    private EtcdClient _all = null!;

    [OneTimeSetUp]
    public async Task Start()
    {
        _cluster = new KvdCluster(ClusterOptions.Etcd with { IsSecured = true });
        _all = await _cluster.Etcd().LogInAsync("all", _cluster.Secret("all", "--all-keys"));
        foreach (var folder in "abc") await _all.PutAsync($"{folder}/k", "v");
    }

    [OneTimeTearDown]
    public void Stop()
    {
        _all.Dispose();
        _cluster.Dispose();
    }

    /// <param name="rights">For the folders a, b and c: w writes, c reads and checks, r only reads.</param>
    [TestCase("same", "--role write", "wc-")]
    [TestCase("exchanged", "--prefix {etcd}b/ --read-prefix {etcd}c/", "-wc")]
    [TestCase("nested", "--read-prefix {etcd}", "wcc")]
    [TestCase("outside", "--prefix other/", "-c-")]
    [TestCase("writer", "--no-read-prefix", "w--")]
    [TestCase("reader", "--role read", "rr-")]
    [TestCase("unlimited", "--all-keys", "www")]
    [TestCase("monitor", "--role monitor --all-keys", "---")]
    public async Task All_listeners_give_the_same_rights(string name, string update, string rights)
    {
        var line = Run($"token create {name} --prefix {{etcd}}a/ --read-prefix {{etcd}}b/");
        Run($"token update {name} {update} --yes");
        await using var native = await KvClient.ConnectAsync(line);
        using var http = _cluster.Client(1, SecretOf(line));
        using var etcd = await _cluster.Etcd(2).LogInAsync(name, SecretOf(line));
        foreach (var (folder, right) in "abc".Zip(rights))
        {
            var calls = CallsOf(native, $"{{etcd}}{folder}/").Concat(CallsOf(http, folder)).Concat(CallsOf(etcd, folder));
            foreach (var call in calls)
                (await IsAllowedAsync(call)).ShouldBe(call.AllowedFor.Contains(right), $"{call.Name} in {folder}");
        }
    }

    [Test]
    public async Task A_narrowed_token_loses_its_open_watches_and_waits_and_keeps_the_rest()
    {
        var line = Run("token create open --prefix {etcd}kept/ --prefix {etcd}lock/ --read-prefix {etcd}lost/");
        using var http = _cluster.Client(1, SecretOf(line));
        using var etcd = await _cluster.Etcd(2).LogInAsync("open", SecretOf(line));
        await _cluster.AwaitWatchersAsync(any: false);
        var listing = $"GET /v1/keys?prefix={Tag}lost/";
        var wait = http.SendAsync($"{listing}&wait=1m", null, $"If-None-Match: {(await http.SendAsync(listing)).ETag}");
        await _cluster.AwaitWatchersAsync(any: true);
        (await http.SendAsync($"POST /v1/locks/{Tag}lock/held?ttl=5m")).Expect(200);
        var httpLock = http.SendAsync($"POST /v1/locks/{Tag}lock/held?wait=1m");
        using var nativeLock = BackgroundProcess.Kvctl(line, "lock", "{etcd}lock/held", "--", "true");
        var queue = new LockRequest { Name = Bytes("lock/queue") };
        await _all.CallAsync<LockResponse>("Lock/Lock", queue);
        var etcdLock = etcd.CallAsync<LockResponse>("Lock/Lock", queue);
        await AwaitQueueAsync(2);
        using var stream = (await etcd.WatchAsync(Watch("lost/*"))).Stream;
        using var lost = BackgroundProcess.Kvctl(line, "--timeout", "30s", "watch", "{etcd}lost/").Prints("synced");
        using var kept = BackgroundProcess.Kvctl(line, "--timeout", "30s", "watch", "{etcd}kept/").Prints("synced");

        Run("token update open --prefix {etcd}kept/ --read-prefix {etcd}lock/ --yes")
            .ShouldContain("connections close");

        await Task.WhenAll(MustBeCutAsync(wait), MustBeCutAsync(httpLock));
        await MustBeDisconnectedAsync(stream.NextAsync());
        await MustBeDisconnectedAsync(etcdLock);
        await AwaitQueueAsync(1);
        lost.End().ExitCode.ShouldBe(7);
        Run("leases {etcd}lock/held --revoke --force");
        nativeLock.End().ExitCode.ShouldBe(7);
        await _all.PutAsync("kept/k", "later");
        kept.Prints("later");

        Task AwaitQueueAsync(int length) =>
            Eventually.HoldsAsync(async () => (await _all.SendAsync(Range("lock/queue/*"))).Count == length);

        // HttpClient may repeat the request on a new connection. The node may also answer just before it closes.
        static async Task MustBeCutAsync(Task<ApiReply> waiting)
        {
            if (await SucceedsAsync(waiting)) (await waiting).Status.ShouldBeOneOf(403, 503);
            else await Should.ThrowAsync<HttpRequestException>(waiting);
        }
    }

    /// <summary>The lock is released before the nodes' next check of their connections, in most runs.</summary>
    [Test]
    public async Task A_waiter_that_has_lost_its_right_does_not_get_the_lock(
        [Values("native", "http", "Lock", "Campaign")] string way)
    {
        var name = $"late-{way.ToLowerInvariant()}";
        var line = Run($"token create {name} --prefix {{etcd}}{name}/");
        await using var native = await KvClient.ConnectAsync(line);
        using var http = _cluster.Client(0, SecretOf(line));
        using var etcd = await _cluster.Etcd().LogInAsync(name, SecretOf(line));
        await _cluster.AwaitWatchersAsync(any: false);
        var (queue, lease) = (new LockRequest { Name = Bytes($"{name}/lock") }, await _all.GrantAsync());
        var isEtcd = way is "Lock" or "Campaign";
        await _all.PutAsync(isEtcd ? $"{name}/lock/first" : $"{name}/lock", "held", lease);
        var waiting = way switch
        {
            "native" => SucceedsAsync(native.LockAsync($"{{etcd}}{name}/lock")),
            "http" => SucceedsAsync(LockOverHttpAsync()),
            _ => SucceedsAsync(etcd.CallAsync<EmptyResponse>(way == "Lock" ? "Lock/Lock" : "Election/Campaign", queue)),
        };
        await (isEtcd ? AwaitKeysAsync(2) : _cluster.AwaitWatchersAsync(any: true));

        Run($"token update {name} --role read");
        for (var node = 0; node < _cluster.Nodes.Count; node++) await Eventually.HoldsAsync(() => KnowsAsync(node));
        await _all.RevokeAsync(lease);

        (await waiting).ShouldBeFalse();
        await AwaitKeysAsync(0);

        async Task LockOverHttpAsync() =>
            (await http.SendAsync($"POST /v1/locks/{Tag}{name}/lock?wait=1m")).Expect(200);

        Task AwaitKeysAsync(int count) =>
            Eventually.HoldsAsync(async () => (await _all.SendAsync(Range($"{name}/*"))).Count == count);

        async Task<bool> KnowsAsync(int node)
        {
            using var fresh = _cluster.Client(node, SecretOf(line));
            return (await fresh.SendAsync("GET /v1/whoami")).Expect(200)["role"] == "read";
        }
    }

    [Test]
    public async Task A_read_prefix_gives_no_right_to_a_lease_a_compaction_or_an_undo()
    {
        var line = Run("token create viewer --prefix {etcd}a/ --read-prefix {etcd}");
        using var etcd = await _cluster.Etcd().LogInAsync("viewer", SecretOf(line));
        var lease = await _all.GrantAsync();
        await _all.PutAsync("b/leased", lease: lease);
        var compact = etcd.CallAsync<EmptyResponse>("KV/Compact", new CompactionRequest { Revision = 1 });
        Task[] calls = [etcd.RevokeAsync(lease), etcd.RenewAsync(lease), etcd.PutAsync("a/l", lease: lease), compact];
        foreach (var call in calls) (await RefusalOf(call)).ShouldEndWith("permission denied");
        var guarded = new TxnRequest { Compare = { new Compare { Key = Bytes("b/none") } }, Success = { Op(Put("a/t")) } };
        (await etcd.SendAsync(guarded)).Succeeded.ShouldBeTrue();

        Run("put {etcd}from/k v");
        var id = _cluster.Done("copy", "{etcd}from/", "{etcd}to/", "--json").Last.GetProperty("change_id").GetString()!;
        Kvctl.Run(line, "undo", id, "--prefix", "{etcd}to/", "--plan").ExitCode.ShouldBe(7);
        Kvctl.Run(line, "undo", id, "--prefix", "{etcd}to/").ExitCode.ShouldBe(7);
        Kvctl.Run(line, "copy", "{etcd}to/", "{etcd}a/copy/").ExitCode.ShouldBe(0);
        Run("token update viewer --prefix other/ --yes");
        using var outside = await _cluster.Etcd().LogInAsync("viewer", SecretOf(line));
        (await RefusalOf(outside.GrantAsync())).ShouldEndWith("permission denied");
    }

    [Test]
    public async Task Read_prefixes_are_shown_compared_and_restored()
    {
        using var http = _cluster.Client(0, SecretOf(Run("token create shown --all-keys")));
        Run("token update shown --prefix s/ --read-prefix e/").ShouldStartWith(
            "Old rights: read and write all keys\n"
            + "New rights: read and write keys that begin with s/, and read keys that begin with e/\n");
        Eventually.Holds(() => _cluster.Nodes[1].Log, log => log.Contains("the token shown was updated"));
        (await http.SendAsync("GET /v1/whoami"))["read_prefixes"].ShouldBe("""[{"utf8":"e/"}]""");
        Run("token update shown --prefix s/ --json").ShouldContain("\"changed\":false");
        Run("token create shown --prefix s/ --read-prefix e/ --if-absent --json").ShouldContain("\"changed\":false");
        ErrorOf("token create shown --prefix s/ --if-absent").ShouldContain("other prefixes");
        ErrorOf("token update shown").ShouldContain("name a change");
        ErrorOf("token update shown --role monitor").ShouldContain("--all-keys");
        ErrorOf("token update unknown --role read").ShouldContain("no token is called");

        var file = _cluster.PathOf("tokens.snapshot");
        _cluster.Done("snapshot", "save", file);
        Run("token revoke shown");
        ErrorOf($"snapshot restore {file} --only-token shown").ReplaceLineEndings(" ")
            .ShouldMatch("write.* s/.* read.* e/");

        string ErrorOf(string command) => _cluster.Operate(command.Split(' ')).Error;
    }

    [Test]
    public void A_prefix_is_added_without_the_loss_of_a_right()
    {
        Run("token create grown --prefix a/ --read-prefix b/x/ --read-prefix c/");
        Run("token update grown --add-prefix a/ --add-prefix b/ --add-read-prefix d/")
            .ShouldEndWith("write keys that begin with a/ or b/, and read keys that begin with c/ or d/");
        _cluster.Operate("token", "update", "all", "--add-prefix", "a/").Error.ShouldContain("all keys already");
    }

    [TestCase("slip1", "--role backup")]
    [TestCase("slip2", "--prefix {shop}/")]
    [TestCase("slip3", @"--prefix it's\/ --read-prefix=-e/*")]
    public async Task An_update_that_takes_a_right_prints_its_undo(string name, string rights)
    {
        await using var client = await KvClient.ConnectAsync(Run($"token create {name} {rights} --yes"));
        var update = _cluster.Done(
            "token", "update", name, "--role", "read", "--prefix", "x/", "--read-prefix", "y/", "--yes");
        new ProcessRunner("bash", "-c", KvdBinary.Ctl + update.Out.Split("To undo: sudo kvctl")[1])
        {
            Variables = { ["KVCTL_ENDPOINTS"] = _cluster.Nodes[0].LocalSocket },
        }.Output();
        Run($"token create {name} {rights} --if-absent --json").ShouldContain("\"changed\":false");
    }

    [Test]
    public async Task The_prefixes_of_a_token_in_use_are_not_swapped_by_mistake()
    {
        var line = Run("token create swapped --prefix idle/");
        Run("token create unused --prefix a/");
        Run("token update unused --prefix b/");
        await using var client = await KvClient.ConnectAsync(line);
        var refused = _cluster.Operate("token", "update", "swapped", "--prefix", "b/");
        (refused.ExitCode, refused.Error.Contains("--add-prefix", StringComparison.Ordinal)).ShouldBe((2, true));
        Run("token update swapped --prefix idle/ --prefix b/").ShouldStartWith("Old rights");
        (await OnTerminalAsync("token update swapped --prefix b/c/")).Code.ShouldBe(0);
    }

    [TestCase("{mail}/*", "wildcards")]
    [TestCase("*", "wildcards")]
    [TestCase("a/,b/", "no list")]
    [TestCase("a//", "empty part")]
    [TestCase("mail", "also covers 'mailing/secret'")]
    public void A_doubtful_prefix_is_refused(string prefix, string cause)
    {
        var name = TestContext.CurrentContext.Test.ID;
        Run("put mailing/secret 1");
        Refuses("token", "create", name, "--prefix", prefix);
        Run($"token create {name} --prefix own/");
        Refuses("token", "update", name, "--add-read-prefix", prefix);
        Run($"token update {name} --add-read-prefix {prefix} --yes");

        void Refuses(params string[] words)
        {
            var run = _cluster.Operate(words);
            (run.ExitCode, run.Error.Contains(cause, StringComparison.Ordinal)).ShouldBe((2, true), run.Error);
        }
    }

    [Test]
    public async Task A_prefix_without_a_neighbour_needs_no_separator(
        [Values("{post}", "post", "post/turn", "post:", "post/a,b/", "http://post/")] string prefix)
    {
        foreach (var key in (string[])["{post}/a", "post/turn", "post/a,b/c"]) Run($"put {key} 1");
        var run = await OnTerminalAsync($"token create {TestContext.CurrentContext.Test.ID} --prefix {prefix}");
        run.Code.ShouldBe(0, run.Error);
    }

    private Task<Daemon.Ctl.CtlRun> OnTerminalAsync(string line) =>
        Daemon.Ctl.CtlRun.AnsweringAsync("", [.. line.Split(' '), "--endpoints", _cluster.Nodes[0].LocalSocket], []);

    private static Call[] CallsOf(KvClient client, string prefix)
    {
        WriteOperation[] check = [WriteOperation.Check(prefix + "none", WriteCondition.IfAbsent)];
        return
        [
            new("native get", "wcr", async () => await client.GetAsync(prefix + "k")),
            new("native scan", "wcr", async () => await client.ScanRecordsAsync(prefix).ToListAsync()),
            new("native watch", "wcr", async () => await client.WatchAsync(prefix).FirstAsync()),
            new("native check", "wc", async () => await client.BatchAsync(check.AsMemory(), WriteOptions.Strong)),
            new("native put", "w", async () => await client.PutAsync(prefix + "k", "v")),
            new("native lock", "w", async () => await (await client.LockAsync(prefix + "lock")).DisposeAsync()),
        ];
    }

    private static Call[] CallsOf(ApiClient client, char folder)
    {
        var prefix = $"{Tag}{folder}/";
        string[] listings = ["keys", "leases", "commands", "sizes"];
        return
        [
            Of("wcr", $"GET /v1/keys/{prefix}k"),
            .. listings.Select(route => Of("wcr", $"GET /v1/{route}?prefix={prefix}")),
            Of("wc", "POST /v1/batch", $$"""{"op":"check","key":"{etcd}{{folder}}/none","if_absent":true}"""),
            Of("w", $"PUT /v1/keys/{prefix}k", "v"),
            Of("w", $"POST /v1/add/{prefix}sum"),
            Of("w", $"DELETE /v1/expiry/{prefix}k"),
            Of("w", $"DELETE /v1/keys/{prefix}sum"),
            Of("w", $"POST /v1/leases/{prefix}lease?ttl=1m"),
            Of("w", $"POST /v1/locks/{prefix}{Guid.NewGuid()}"),
        ];

        Call Of(string allowedFor, string request, string? body = null) => new(request, allowedFor, async () =>
        {
            var reply = await client.SendAsync(request, body);
            if (reply.Status == 403) throw new KvException(KvError.Unauthorized, reply.Text);
            reply.Expect(200);
        });
    }

    private static Call[] CallsOf(EtcdClient client, char folder)
    {
        var key = $"{folder}/k";
        var queue = new LockRequest { Name = Bytes($"{folder}/{Guid.NewGuid()}") };
        return
        [
            new("etcd range", "wcr", () => client.SendAsync(Range($"{folder}/*"))),
            new("etcd compare", "wcr", () => client.SendAsync(new TxnRequest { Compare = { new Compare { Key = Bytes(key) } } })),
            new("etcd watch", "wcr", async () =>
            {
                var (stream, created) = await client.WatchAsync(Watch(key));
                stream.Dispose();
                if (created.Canceled) throw new KvException(KvError.Unauthorized, created.CancelReason);
            }),
            new("etcd put", "w", () => client.PutAsync(key, "v")),
            new("etcd delete", "w", () => client.SendAsync(new TxnRequest { Failure = { Op(Delete(key)) } })),
            new("etcd lock", "w", () => client.CallAsync<LockResponse>("Lock/Lock", queue)),
        ];
    }

    private static async Task<bool> IsAllowedAsync(Call call)
    {
        try
        {
            await call.Run();
            return true;
        }
        catch (Exception refusal) when (refusal.Message.Contains("permission denied", StringComparison.Ordinal))
        {
            return false;
        }
    }

    private static string SecretOf(string line) =>
        Convert.ToHexStringLower(ConnectionString.Parse(line).Credentials.Secret.Span);

    private string Run(string command) => _cluster.OutputOf(command.Split(' '));

    private sealed record Call(string Name, string AllowedFor, Func<Task> Run);
}
