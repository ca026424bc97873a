using KvStore.Tests.Daemon.Ctl.Data;
using KvStore.Tests.Processes;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.History;

/// <summary>Prefixes, checkouts and files as `sync` and `import` really get them.</summary>
[Parallelizable]
internal sealed class SourceInputTests
{
    private const string Submodule = "git init -q shared; printf 31 > shared/timeout; git -C shared add .; "
        + "git -C shared -c user.name=test -c user.email=test@example.com commit -qm first; "
        + "git submodule -q add \"$PWD/shared\" shared";

    private const string Commit = "git add .; git -c user.name=test -c user.email=test@example.com commit -qm files";

    /// <summary>git then refuses the repository, as it does that of another user.</summary>
    private const string Refused = "git config core.repositoryFormatVersion 99";

    private UndoScene _scene = null!;
    private string _folder = null!;
    private string _prefix = null!;

    [OneTimeSetUp]
    public void Start() => _scene = UndoScene.Manual();

    [SetUp]
    public void Create()
    {
        var name = Path.GetRandomFileName();
        (_folder, _prefix) = (Directory.CreateDirectory(Path.Combine(_scene.Folder, name)).FullName, $"{{{name}}}/");
    }

    [OneTimeTearDown]
    public async Task Stop() => await _scene.DisposeAsync();

    [TestCase("mkdir -p a/shared", "submodule update --init")]
    [TestCase("mkdir -p a/shared; echo gitdir: x > a/shared/.git", "submodule update --init")]
    [TestCase("rm port; : > .gitkeep", "the source is empty")]
    [TestCase(
        "mkdir -p a/shared; : > a/shared/timeout; git init -q; git add .; git update-index --skip-worktree a/shared/timeout; rm -r a",
        "sparse checkout")]
    public async Task A_prune_of_an_incomplete_checkout_writes_nothing(string script, string advice)
    {
        _scene.Put(_prefix + "a/shared/timeout", "30");
        Sh($"echo 80 > port; {script}");
        var run = await SyncAsync("--prune");
        run.Code.ShouldNotBe(0);
        run.Error.ShouldContain(advice);
        (await StoredAsync()).ShouldBe(["a/shared/timeout=30"]);
    }

    [TestCase($"cd a; {Submodule}; cd ..; {Commit}; rm -rf a; git sparse-checkout set web")]
    [TestCase($"ln -s ../web a/shared; {Commit}; git sparse-checkout set web")]
    [TestCase($"ln -s ../web a/shared; {Commit}; git sparse-checkout set --sparse-index web")]
    [TestCase($"mv a b; ln -s b a; cp -r web b/shared; cp -r web b/own; {Commit}; git sparse-checkout set b/own")]
    [TestCase($"cd a; git init -q; : > own; mv ../web shared; {Commit}; git sparse-checkout set none")]
    [TestCase($"cp -r web a/shared; {Commit}; git sparse-checkout set web; {Refused}")]
    [TestCase($"cp -r web a/shared; {Commit}; git sparse-checkout set --no-cone '/*' '!shared/'; {Refused}")]
    public async Task A_prune_keeps_what_a_sparse_checkout_leaves_out(string script)
    {
        _scene.Put(_prefix + "a/shared/timeout", "30");
        Sh($"git init -q; mkdir a web; : > web/timeout; {script}");
        var run = await SyncAsync("--prune");
        run.Code.ShouldBe(1);
        run.Error.ShouldContain("sparse checkout");
        (await StoredAsync()).ShouldBe(["a/shared/timeout=30"]);
    }

    [TestCase("git sparse-checkout set web")]
    [TestCase(Refused)]
    [TestCase($"git sparse-checkout set web; {Refused}")]
    [TestCase($"git sparse-checkout set w; git sparse-checkout disable; {Refused}")]
    public async Task A_deleted_file_is_pruned_in_any_checkout(string script)
    {
        foreach (var name in (string[])["old", "web/old/k"]) _scene.Put(_prefix + name, "deleted");
        Sh($"git init -q; mkdir w web; touch w/k web/k; {Commit}; {script}");
        (await SyncAsync("--prune", "--strict")).Code.ShouldBe(0);
        (await StoredAsync()).ShouldNotContain(record => record.Contains("deleted"));
    }

    [TestCase("A=1\nDB_PASSWORD=hunter2", "--strict", "line 2: DB_PASSWORD looks like a plain secret")]
    [TestCase("A=ENC[AES256_GCM,data:hunter2]", "--strict", "line 1: A is encrypted with sops")]
    [TestCase("A='-----BEGIN AGE ENCRYPTED FILE-----'", "--strict", "line 1: A is a truncated file")]
    [TestCase("sops_age=a\\nb\nsops_mac=ENC[AES256_GCM,data:YWJj]", "--format=env", "sops --decrypt")]
    [TestCase("sops_age=a\\nb\nsops_mac=ENC[AES256_GCM,data:YWJj]", "--format=dotenv", "sops --decrypt")]
    [TestCase("\0GITCRYPT\0abc", "--yes", "git-crypt unlock")]
    [TestCase("$ANSIBLE_VAULT;1.1;AES256\n3031", "--yes", "Ansible Vault")]
    public async Task An_env_file_with_a_plain_secret_or_unusable_ciphertext_is_refused(string text, string option, string cause)
    {
        await File.WriteAllTextAsync($"{_folder}/shop.env", text);
        var run = await _scene.RunAsync("sync", $"{_folder}/shop.env", _prefix, option);
        run.Code.ShouldBe(1);
        run.Error.ShouldContain(cause);
        run.Error.ShouldNotContain("hunter2");
        (await StoredAsync()).ShouldBeEmpty();
    }

    [Test]
    public async Task An_env_file_with_encrypted_secrets_passes_under_any_name()
    {
        await File.WriteAllTextAsync($"{_folder}/.env", $"PASSWORD_MIN_LENGTH=8\nDB_PASSWORD='{AgeFileTests.Armor}'\n");
        var run = await _scene.RunAsync("sync", $"{_folder}/.env", _prefix, "--strict");
        (run.Code, run.Error).ShouldBe((0, ""));
    }

    [Test]
    public async Task JSON_says_whether_a_command_has_changed_anything()
    {
        Sh("echo A=1 > env");
        string[] sync = ["sync", _folder, _prefix];
        string[] import = ["import", $"{_folder}/env", "--format", "env", "--prefix", _prefix, "--if-absent"];
        (await ChangedAsync([.. sync, "--plan"])).ShouldBeTrue();
        foreach (var words in (string[][])[sync, import, [.. sync, "--prune"], ["delete", "--prefix", _prefix]])
            (await ChangedAsync(words), await ChangedAsync(words)).ShouldBe((true, false), words[0]);

        async Task<bool> ChangedAsync(string[] line) =>
            (await _scene.RunAsync([.. line, "--json"])).Documents[^1].GetProperty("changed").GetBoolean();
    }

    [Test]
    public async Task A_directory_that_was_emptied_on_purpose_is_pruned()
    {
        _scene.Put(_prefix + "old/k", "1");
        Sh("mkdir old unused; : > old/.gitkeep; printf 80 > port");
        (await SyncAsync("--prune")).Code.ShouldBe(0);
        (await StoredAsync()).ShouldBe(["old/.gitkeep=", "port=80"]);
    }

    [TestCase("sync DIR {shop} --prune", "ends within a name")]
    [TestCase("sync DIR {shop}", "ends within a name")]
    [TestCase("sync DIR {etcd} --prune", "ends within a name")]
    [TestCase("sync DIR shop/\r", "ends within a name")]
    [TestCase("sync DIR {shop}/*", "leave out the *")]
    [TestCase("import DIR/k --prefix shop/*", "leave out the *")]
    [TestCase("history enable shop/*", "leave out the *")]
    [TestCase("history show --prefix shop/*", "leave out the *")]
    [TestCase("rollback --prefix shop/* --to 1m", "leave out the *")]
    public async Task A_prefix_that_is_not_what_it_seems_is_refused(string line, string advice)
    {
        Sh("echo 1 > k");
        var run = await _scene.RunAsync(line.Replace("DIR", _folder, StringComparison.Ordinal).Split(' '));
        run.Code.ShouldBe(2);
        run.Error.ShouldContain(advice);
    }

    [Test]
    public async Task Trim_changes_only_text_and_removes_its_byte_order_mark()
    {
        Sh(@"printf '\001\002\n' > controls; printf '\377a\n' > latin; printf '\357\273\27725\r\n' > marked; printf '\357\273\2777' > short");
        (await SyncAsync("--trim")).Code.ShouldBe(0);
        ((string[])["controls", "latin", "marked", "short"]).Select(name => Convert.ToHexString(_scene.Read(_prefix + name).Value.Span))
            .ShouldBe(["01020A", "FF610A", "3235", "37"]);
    }

    [Test]
    public async Task A_volume_of_Kubernetes_has_one_key_for_each_entry()
    {
        _scene.Put(_prefix + "..data/port", "old");
        Sh("mkdir ..2026_01_05; printf 80 > ..2026_01_05/port; ln -s ..2026_01_05 ..data; ln -s ..data/port port");
        (await SyncAsync("--prune")).Code.ShouldBe(0);
        (await StoredAsync()).ShouldBe(["port=80"]);
    }

    [Test]
    public async Task Excluded_files_are_neither_stored_nor_pruned_and_a_pointer_of_LFS_is_named()
    {
        _scene.Put(_prefix + "drafts/theirs", "1");
        Sh("mkdir -p drafts a/drafts; touch drafts/x a/drafts/y a/.z.swp port port~; ln -s user@host.7 .#port");
        (await SyncAsync()).Error.ShouldContain("--exclude");
        (await SyncAsync("--prune", "--exclude", "*.swp", "--exclude", "*~", "--exclude", ".#*", "--exclude", "/drafts/")).Code.ShouldBe(0);
        (await StoredAsync()).ShouldBe(["a/drafts/y=", "drafts/theirs=1", "port="]);

        Sh("rm .#port; echo 'version https://git-lfs.github.com/spec/v1' > model");
        (await SyncAsync("--plan")).Error.ShouldContain("model' is a pointer of Git LFS");
    }

    [Test]
    public async Task Yes_stores_doubtful_files_unless_strict_refuses_them()
    {
        _scene.Put(_prefix + "old", "1");
        Sh(@"printf '{\n""a"": 1\n""b"": 2}' > limits.json; printf hunter2 > .env.local");
        Sh("touch .flags.yaml.swp port");
        var refused = await SyncAsync("--strict", "--prune", "--yes");
        (refused.Code, refused.Out).ShouldBe((1, ""));
        refused.Error.ShouldMatch("(?s)local' .*secrets.*swp' .*leftover.*json' is not JSON.*line 3");
        refused.Error.ShouldNotContain("hunter2");
        (await StoredAsync()).ShouldBe(["old=1"]);

        (await SyncAsync("--strict", "--exclude", ".*", "--exclude", "*.json")).Code.ShouldBe(0);
        (await SyncAsync("--yes")).Code.ShouldBe(0);
        (await _scene.RunAsync("scan", _prefix, "--quorum", "--count")).Out.ShouldBe("5\n");
    }

    [Test]
    public async Task Many_doubtful_files_are_counted()
    {
        Sh("for i in $(seq 25); do : > $i~; done");
        var lines = (await SyncAsync("--plan")).Error.TrimEnd().Split('\n');
        (lines.Length, lines[^3]).ShouldBe((23, "kvctl: further doubtful files: 5"));
    }

    [Test]
    public async Task Strict_refuses_a_doubtful_line_of_an_env_file()
    {
        Sh("echo 'A=$HOME' > env");
        var run = await _scene.RunAsync("sync", Path.Combine(_folder, "env"), _prefix, "--strict");
        run.Error.ShouldContain("--strict refuses");
        (await StoredAsync()).ShouldBeEmpty();
    }

    [Test]
    public async Task Tracked_takes_the_files_of_git_and_its_submodules_and_prunes_the_others()
    {
        _scene.Put(_prefix + ".env.local", "secret");
        Sh($"""
            git init -q; mkdir -p config/a config/drafts; cd config; {Submodule}
            printf 80 > a/größe; ln -s a b; git add .
            printf 81 > a/größe; touch .env.local a/new drafts/x shared/new; mkfifo pipe
            """);
        var run = await _scene.RunAsync("sync", $"{_folder}/config", _prefix, "--tracked", "--strict", "--prune");
        (run.Code, run.Error).ShouldBe((0, ""));
        (await StoredAsync()).ShouldBe(["a/größe=81", "b/größe=81", "shared/timeout=31"]);
    }

    [TestCase(":", "not a git repository")]
    [TestCase("git init -q", "git tracks no file")]
    [TestCase("git init -q; : > .env; ln -s .env link; git add port link", "which git does not track")]
    [TestCase($"git init -q; {Submodule}; git add .; rm -rf shared; mkdir shared", "submodule update --init")]
    [TestCase($"git init -q; {Submodule}; git add .; git config submodule.shared.active false", "submodule update")]
    public async Task Tracked_writes_nothing_if_git_does_not_list_the_files(string script, string advice)
    {
        _scene.Put(_prefix + "shared/timeout", "30");
        Sh($"echo 80 > port; {script}");
        var run = await SyncAsync("--tracked", "--prune");
        run.Code.ShouldBe(1);
        run.Error.ShouldContain(advice);
        (await StoredAsync()).ShouldBe(["shared/timeout=30"]);
    }

    [TestCase("import", "# shop\nexport PORT=8080\n", "--format env")]
    [TestCase("import --plan", "port: 8080\n", "yaml or csv")]
    [TestCase("sync", "key;value\r\nport;8080\r\n", "yaml or csv")]
    [TestCase("sync", "{\"key\":\"k\",\"value\":\"v\"}\n", "kvctl import")]
    [TestCase("sync", "[mail]\nport = 25\n", "as one value")]
    public async Task A_file_whose_name_tells_no_format_gets_advice(string command, string text, string advice)
    {
        var file = Path.Combine(_folder, "settings");
        await File.WriteAllTextAsync(file, text);
        var run = await _scene.RunAsync([.. command.Split(' '), file, .. command == "sync" ? [_prefix] : (string[])["--prefix", _prefix]]);
        run.Code.ShouldBe(1);
        run.Error.ShouldContain(advice);
    }

    [Test]
    public async Task An_env_file_can_come_through_a_pipe()
    {
        await using var node = ScriptedNode.Whole();
        var run = await CtlRun.OfAsync(["sync", "-", "{shop}/", "--endpoints", node.Address, "--timeout", "30s"], [], "PORT=80\n"u8.ToArray());
        run.Out.ShouldStartWith("add     {shop}/PORT");
    }

    private void Sh(string script)
    {
        if (script.Contains("git ", StringComparison.Ordinal) && !Chaos.Nodes.SystemTool.Exists("git")) Assert.Ignore("git is not installed");
        new ProcessRunner("sh", ["-ec", script]) { Directory = _folder }.Output();
    }

    private Task<CtlRun> SyncAsync(params string[] options) => _scene.RunAsync(["sync", _folder, _prefix, .. options]);

    private async Task<IEnumerable<string>> StoredAsync() => (await _scene.RunAsync("scan", _prefix, "--quorum")).Out
        .Split('\n', StringSplitOptions.RemoveEmptyEntries).Select(line => line[_prefix.Length..].Replace('\t', '='));
}
