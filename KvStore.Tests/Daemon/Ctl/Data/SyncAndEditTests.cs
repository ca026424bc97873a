using System.Text;
using KvStore.Daemon.Ctl.Shared.Plans;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Tests.Processes;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.Data;

/// <summary>`sync`, `edit` and `import --plan` on a simulated cluster.</summary>
[Parallelizable]
internal sealed class SyncAndEditTests
{
    private const string Prefix = "{shop}/";

    private SimGateway _kvctl = null!;
    private KvClient _client = null!;
    private DirectoryInfo _parent = null!;
    private string _folder = null!;

    [SetUp]
    public async Task Start()
    {
        _parent = Directory.CreateTempSubdirectory("kvd-test-");
        _folder = _parent.CreateSubdirectory("source").FullName;
        _kvctl = new SimGateway();
        await _kvctl.RunAsync("history", "enable", "--manual");
        _client = await KvClient.ConnectAsync(new KvClientOptions { Endpoints = [_kvctl.Address], Timeout = TimeSpan.FromSeconds(60) });
    }

    [TearDown]
    public async Task Stop()
    {
        await _client.DisposeAsync();
        await _kvctl.DisposeAsync();
        _parent.Delete(recursive: true);
    }

    [Test]
    public async Task Files_keep_their_exact_bytes()
    {
        Sh(@"mkdir 'a b' .git; printf 'x\r\n' > 'a b/設定'; : > .empty; printf '\377\000' > bin; ln -s bin link; ln -s 'a b' c; : > .git/HEAD");
        (await SyncAsync()).Code.ShouldBe(0);
        (await StoredAsync()).Select(record => $"{record.KeyText[Prefix.Length..]}={Convert.ToHexString(record.Value.Span)}")
            .ShouldBe([".empty=", "a b/設定=780D0A", "bin=FF00", "c/設定=780D0A", "link=FF00"]);
    }

    [Test]
    public async Task Trim_removes_the_line_break_of_a_file_of_one_line()
    {
        Sh(@"printf '1\n' > a; printf '2\r\n' > b; printf '3\n4\n' > c; printf 5 > d; : > e");
        (await SyncAsync("--trim")).Code.ShouldBe(0);
        (await StoredAsync()).Select(record => record.ValueText).ShouldBe(["1", "2", "3\n4\n", "5", ""]);
    }

    [TestCase(": > ../outside; ln -s ../outside bad", "outside")]
    [TestCase("mkdir .git; : > .git/config; ln -s .git/config bad", "outside")]
    [TestCase("ln -s nowhere bad", "link to 'nowhere'")]
    [TestCase("ln -s . bad", "contains it")]
    [TestCase("mkfifo bad", "a pipe")]
    [TestCase("truncate -s 17M bad", "16 MiB")]
    [TestCase(@": > $(printf 'bad\377')", "not UTF-8")]
    public async Task A_file_that_cannot_be_stored_is_named_before_any_write(string script, string reason)
    {
        Sh($"echo 1 > a; {script}");
        var run = await SyncAsync();
        Sh("rm bad*");
        run.Code.ShouldBe(1);
        run.Error.ShouldMatch($"/bad.*{reason}");
        (await StoredAsync()).ShouldBeEmpty();
    }

    [Test]
    public async Task A_prune_spares_leases_and_shows_values_only_on_request()
    {
        await _client.PutAsync(Prefix + "a", "1\nsecret\n");
        await _client.PutAsync(Prefix + "gone", "x");
        await using var held = await _client.LockAsync(Prefix + "lock");
        (await SyncAsync("--prune")).Error.ShouldContain("the source is empty");
        Sh(@"printf '1\n\033new' > a");
        foreach (var prefix in (string[])["", "shop"]) (await _kvctl.RunAsync("sync", _folder, prefix, "--prune")).Code.ShouldBe(2);

        var check = await SyncAsync("--prune", "--check");
        check.Code.ShouldBe(10);
        check.Out.ShouldStartWith($"replace {Prefix}a\ndelete  {Prefix}gone\nNothing");
        (await SyncAsync("--prune", "--diff")).Out.ShouldContain("  line 2:\n  - secret\n  + \\x1bnew\n  the final line feed is removed\n");
        (await StoredAsync()).Select(record => record.KeyText).ShouldBe([Prefix + "a", Prefix + "lock"]);
        (await SyncAsync("--prune", "--check")).Code.ShouldBe(0);
    }

    [Test]
    public async Task A_plan_overwrites_no_concurrent_write([Values("added", "replaced", "deleted")] string changed)
    {
        var plan = new KeyPlan(PlanDetail.Counts);
        foreach (var key in (string[])[Prefix + "replaced", Prefix + "deleted"])
        {
            await _client.PutAsync(key, "old");
            plan.Add(Encoding.UTF8.GetBytes(key), await _client.GetAsync(key, ReadOptions.Quorum));
        }

        var writer = new ConditionalBatches([Want("added"), Want("replaced"), .. plan.End(prunes: true)], partitions: 16);
        await _client.PutAsync(Prefix + changed, "theirs");
        (await Should.ThrowAsync<KvException>(() => writer.RunAsync(_client, default))).Message.ShouldContain($"{changed}' has changed");
        (await StoredAsync()).Select(record => record.ValueText).Distinct().ShouldBe(["old", "theirs"], ignoreOrder: true);

        WriteOperation Want(string name) => plan.Want(WriteOperation.Put(Prefix + name, "mine"))!.Value;
    }

    [Test]
    public async Task An_import_can_be_planned_and_an_env_file_synchronised()
    {
        await _client.PutAsync(Prefix + "A", "1");
        Sh("""printf 'A=2\nB=3\n' > env; printf '{"key":"%s","value":"%s"}\n' A 2 B 3 A 1 > json""");
        (await _kvctl.RunAsync("import", $"{_folder}/json", "--prefix", Prefix, "--plan")).Out
            .ShouldEndWith("added: 1, replaced: 0, deleted: 0, kept: 1.\n");
        (await _kvctl.RunAsync("import", $"{_folder}/env", "--format", "env", "--prefix", Prefix, "--plan")).Out.ShouldContain("added: 1, replaced: 1");
        (await _kvctl.RunAsync("sync", $"{_folder}/env", Prefix)).Out.ShouldContain("added: 1, replaced: 1");
    }

    [TestCase("80", "echo 81 >", "81")]
    [TestCase("80\r\n", "printf 81 >", "81\r\n")]
    [TestCase("{}", "echo [1] >", "[1]")]
    public async Task An_edit_keeps_the_expiry_and_the_final_line_feed(string before, string editor, string after)
    {
        (await _kvctl.RunAsync("put", Prefix + "k", before, "--ttl", "1h")).Code.ShouldBe(0);
        var expiry = (await StoredAsync())[0].ExpiresAtMs.ShouldNotBeNull();
        (await EditAsync($"stat -c %a \"$1\" | grep -qx 600 && {editor}")).Code.ShouldBe(0);
        var edited = (await StoredAsync())[0];
        (edited.ValueText, edited.ExpiresAtMs).ShouldBe((after, expiry));
        (await EditAsync("true")).Out.ShouldBe("Nothing was changed.\n");
    }

    [Test]
    public async Task An_emptied_file_is_saved_only_with_force()
    {
        await _client.PutAsync(Prefix + "k", "80\n");
        var refused = await EditAsync(": >");
        (refused.Code, (await StoredAsync())[0].ValueText).ShouldBe((2, "80\n"));
        refused.Error.ShouldContain("the file is empty");
        refused.Error.ShouldNotContain("your text");
        (await EditAsync(": >", "--force")).Code.ShouldBe(0);
        (await StoredAsync())[0].ValueText.ShouldBe("");
    }

    private void Sh(string script) => new ProcessRunner("sh", ["-ec", script]) { Directory = _folder }.Output();

    private Task<CtlRun> SyncAsync(params string[] options) => _kvctl.RunAsync(["sync", _folder, Prefix, .. options]);

    private Task<CtlRun> EditAsync(string editor, params string[] options)
    {
        _kvctl.Variables["EDITOR"] = editor;
        return _kvctl.RunAsync(["edit", Prefix + "k", .. options]);
    }

    private async Task<List<ScanRecord>> StoredAsync() => await _client.ScanRecordsAsync(Prefix).ToListAsync();
}
