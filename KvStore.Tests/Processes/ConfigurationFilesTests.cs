using System.Text;
using KvStore.Daemon.Ctl.Shared.Plans;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Tests;
using KvStore.Tests.Daemon.Ctl;
using KvStore.Tests.Systemd;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes;

/// <summary>`sync`, `edit` and `import --plan` on a real cluster.</summary>
[TestFixture]
[NonParallelizable]
internal sealed class ConfigurationFilesTests
{
    private KvdCluster _cluster = null!;
    private KvClient _client = null!;
    private string _folder = null!;
    private string _prefix = null!;

    [OneTimeSetUp]
    public async Task Start()
    {
        _cluster = new KvdCluster(ClusterOptions.Default);
        _client = await KvClient.ConnectAsync(_cluster.Endpoints);
    }

    [SetUp]
    public void Create()
    {
        var name = Path.GetRandomFileName();
        (_folder, _prefix) = (Directory.CreateDirectory(_cluster.PathOf(name)).FullName, $"{{{name}}}/");
    }

    [OneTimeTearDown]
    public async Task Stop()
    {
        await _client.DisposeAsync();
        _cluster.Dispose();
    }

    [Test]
    public async Task Files_keep_their_exact_bytes()
    {
        Sh(@"mkdir 'a b' .git; printf 'x\r\n' > 'a b/設定'; : > .empty; printf '\377\000' > bin; ln -s bin link; ln -s 'a b' c; : > .git/HEAD");
        (await SyncAsync()).Code.ShouldBe(0);
        (await StoredAsync()).Select(record => $"{record.KeyText[_prefix.Length..]}={Convert.ToHexString(record.Value.Span)}")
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
    public async Task Two_hundred_files_restart_a_service_once_and_a_second_sync_writes_nothing()
    {
        await FillAsync("old");
        using var service = BackgroundProcess.Kvctl(
            _cluster.Endpoints, "exec", "--env", _prefix, "--restart-on-change", "--", "sh", "-c", "echo $K1 $K200; exec sleep 600").Prints("old old");
        await FillAsync("new");
        service.Prints("new new");
        var revision = (await StoredAsync()).Select(record => record.Revision).Distinct().ShouldHaveSingleItem();
        (await SyncAsync()).Out.ShouldBe("Records added: 0, replaced: 0, deleted: 0, kept: 200.\n");
        (await StoredAsync()).ShouldAllBe(record => record.Revision == revision);
        await FillAsync("end");
        service.Prints("end end").Out.ShouldBe("old old\nnew new\nend end\n");

        async Task FillAsync(string value)
        {
            Sh($"for i in $(seq 200); do printf {value} > K$i; done");
            (await SyncAsync()).Error.ShouldBeEmpty();
        }
    }

    [Test]
    public async Task A_prune_spares_leases_and_shows_values_only_on_request()
    {
        await _client.PutAsync(_prefix + "a", "1\nsecret\n");
        await _client.PutAsync(_prefix + "gone", "x");
        await using var held = await _client.LockAsync(_prefix + "lock");
        (await SyncAsync("--prune")).Error.ShouldContain("the source is empty");
        Sh(@"printf '1\n\033new' > a");
        foreach (var prefix in (string[])["", "shop"]) (await RunAsync([], "sync", _folder, prefix, "--prune")).Code.ShouldBe(2);

        var check = await SyncAsync("--prune", "--check");
        check.Code.ShouldBe(10);
        check.Out.ShouldStartWith($"replace {_prefix}a\ndelete  {_prefix}gone\nNothing");
        (await SyncAsync("--prune", "--diff")).Out.ShouldContain("  line 2:\n  - secret\n  + \\x1bnew\n  the final line feed is removed\n");
        (await StoredAsync()).Select(record => record.KeyText).ShouldBe([_prefix + "a", _prefix + "lock"]);
        (await SyncAsync("--prune", "--check")).Code.ShouldBe(0);
    }

    [Test]
    public async Task A_plan_overwrites_no_concurrent_write([Values("added", "replaced", "deleted")] string changed)
    {
        var plan = new KeyPlan(PlanDetail.Counts);
        foreach (var key in (string[])[_prefix + "replaced", _prefix + "deleted"])
        {
            await _client.PutAsync(key, "old");
            plan.Add(Encoding.UTF8.GetBytes(key), await _client.GetAsync(key, ReadOptions.Quorum));
        }

        var writer = new ConditionalBatches([Want("added"), Want("replaced"), .. plan.End(prunes: true)], partitions: 16);
        await _client.PutAsync(_prefix + changed, "theirs");
        (await Should.ThrowAsync<KvException>(() => writer.RunAsync(_client, undo: null, default))).Message.ShouldContain($"{changed}' has changed");
        (await StoredAsync()).Select(record => record.ValueText).Distinct().ShouldBe(["old", "theirs"], ignoreOrder: true);

        WriteOperation Want(string name) => plan.Want(WriteOperation.Put(_prefix + name, "mine"))!.Value;
    }

    [Test]
    public async Task An_import_can_be_planned_and_an_env_file_synchronised()
    {
        await _client.PutAsync(_prefix + "A", "1");
        Sh("""printf 'A=2\nB=3\n' > env; printf '{"key":"%s","value":"%s"}\n' A 2 B 3 A 1 > json""");
        (await RunAsync([], "import", $"{_folder}/json", "--prefix", _prefix, "--plan")).Out.ShouldEndWith("added: 1, replaced: 0, deleted: 0, kept: 1.\n");
        (await RunAsync([], "import", $"{_folder}/env", "--format", "env", "--prefix", _prefix, "--plan")).Out.ShouldContain("added: 1, replaced: 1");
        (await RunAsync([], "sync", $"{_folder}/env", _prefix)).Out.ShouldContain("added: 1, replaced: 1");
    }

    [TestCase("80", "echo 81 >", "81")]
    [TestCase("80\r\n", "printf 81 >", "81\r\n")]
    [TestCase("{}", "echo [1] >", "[1]")]
    public async Task An_edit_keeps_the_expiry_and_the_final_line_feed(string before, string editor, string after)
    {
        _cluster.Done("put", _prefix + "k", before, "--ttl", "1h");
        var expiry = (await StoredAsync())[0].ExpiresAtMs.ShouldNotBeNull();
        (await EditAsync($"stat -c %a \"$1\" | grep -qx 600 && {editor}")).Code.ShouldBe(0);
        var edited = (await StoredAsync())[0];
        (edited.ValueText, edited.ExpiresAtMs).ShouldBe((after, expiry));
        (await EditAsync("true")).Out.ShouldBe("Nothing was changed.\n");
    }

    [Test]
    public async Task An_edit_that_is_not_saved_keeps_the_text([Values] bool isConcurrent)
    {
        await _client.PutAsync(_prefix + "k", "[0]");
        var text = isConcurrent ? "[1]" : "[1,";
        var other = isConcurrent ? $"{KvdBinary.Ctl} --endpoints {_cluster.Endpoints} put '{_prefix}k' '[2]' --quiet;" : "";
        var run = await EditAsync($"{other} printf '{text}' >");
        run.Code.ShouldBe(isConcurrent ? 4 : 2, run.Error);
        (await StoredAsync())[0].ValueText.ShouldBe(isConcurrent ? "[2]" : "[0]");
        var path = run.Error.Split('\n')[0].Split("your text is in ")[1];
        (await File.ReadAllTextAsync(path)).ShouldBe(text);
        Directory.Delete(Path.GetDirectoryName(path)!, recursive: true);
    }

    [Test]
    public async Task An_emptied_file_is_saved_only_with_force()
    {
        await _client.PutAsync(_prefix + "k", "80\n");
        var refused = await EditAsync(": >");
        (refused.Code, (await StoredAsync())[0].ValueText).ShouldBe((2, "80\n"));
        refused.Error.ShouldContain("the file is empty");
        refused.Error.ShouldNotContain("your text");
        (await RunAsync(new() { ["EDITOR"] = ": >" }, "edit", _prefix + "k", "--force")).Code.ShouldBe(0);
        (await StoredAsync())[0].ValueText.ShouldBe("");
    }

    [Test]
    public async Task The_recipe_renders_only_valid_files_and_reloads_after_each()
    {
        await File.WriteAllTextAsync($"{_folder}/render", new HowTo("keep-configuration-in-git.md")["/usr/local/bin/render"]);
        Sh($"echo 'echo \"$* $(cat {_folder}/out)\"' > systemctl; chmod +x render systemctl");
        using var watch = BackgroundProcess.Kvctl(
            _cluster.Endpoints, "watch", "--key", _prefix + "k", "--", "env", $"PATH={_folder}:{Environment.GetEnvironmentVariable("PATH")}",
            "render", $"{_folder}/out", "shop");
        await Eventually.HoldsAsync(() => watch.Error.Contains("the key is missing", StringComparison.Ordinal));
        await _client.PutAsync(_prefix + "k", "[1]");
        watch.Prints("[1]\n");
        await _client.PutAsync(_prefix + "k", "[2,");
        await Eventually.HoldsAsync(() => watch.Error.Contains("Unfinished JSON", StringComparison.Ordinal));
        watch.Out.ShouldBe("try-reload-or-restart shop [1]\n");
        (await File.ReadAllTextAsync($"{_folder}/out")).ShouldBe("[1]");
    }

    private void Sh(string script) => new ProcessRunner("sh", ["-ec", script]) { Directory = _folder }.Output();

    private Task<CtlRun> RunAsync(Dictionary<string, string> variables, params string[] words) =>
        CtlRun.OfAsync([.. words, "--endpoints", _cluster.Endpoints, "--timeout", "30s"], variables);

    private Task<CtlRun> SyncAsync(params string[] options) => RunAsync([], ["sync", _folder, _prefix, .. options]);

    private Task<CtlRun> EditAsync(string editor) => RunAsync(new() { ["EDITOR"] = editor }, "edit", _prefix + "k");

    private async Task<List<ScanRecord>> StoredAsync() => await _client.ScanRecordsAsync(_prefix).ToListAsync();
}
