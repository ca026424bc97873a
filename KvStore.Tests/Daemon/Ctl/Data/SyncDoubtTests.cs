using KvStore.Daemon.Ctl;
using KvStore.Tests.Processes;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.Data;

/// <summary>What `sync` skips, refuses and calls equal. Each script runs in the source, which is DIR.</summary>
[Parallelizable]
internal sealed class SyncDoubtTests
{
    private const string Conflict = @"printf '<<<<<<< HEAD\n1\n=======\n2\n>>>>>>> topic\n'";
    private const string Repository = "git init -q ..; ";
    private const string WithoutGit = "git config core.repositoryFormatVersion 99";

    private SimGateway _kvctl = null!;
    private DirectoryInfo _parent = null!;
    private string _prefix = null!;

    private string Folder => Path.Join(_parent.FullName, "source");

    [OneTimeSetUp]
    public void Start() => _kvctl = new SimGateway { Answer = "" };

    [OneTimeTearDown]
    public async Task Stop() => await _kvctl.DisposeAsync();

    [SetUp]
    public void Create()
    {
        _parent = Directory.CreateTempSubdirectory("kvd-test-");
        _parent.CreateSubdirectory("source");
        _prefix = $"{{{_parent.Name}}}/";
    }

    [TearDown]
    public void Delete() => _parent.Delete(recursive: true);

    [TestCase("echo .env > ../.gitignore; touch .env a", "a")]
    [TestCase("echo 'local*' > ../.git/info/exclude; mkdir b; touch a b/local.conf", "a")]
    [TestCase("echo cache/ > ../.gitignore; mkdir cache; touch a cache/b; ln -s ../.. cache/c", "a")]
    [TestCase("echo '*.conf' > ../.gitignore; touch a.conf b.conf; git add -f a.conf", "a.conf")]
    [TestCase("git init -q b; echo own > b/.git/info/exclude; touch a b/own b/c", "a b/c")]
    [TestCase("git init -q b; echo b > ../.gitignore; touch a b/c", "a")]
    [TestCase(@"printf '*\n!*/\n!a\n' > ../.gitignore; touch a b", "a")]
    [TestCase("echo source/ > ../.gitignore; mkdir b; touch a b/c", "a b/c")]
    [TestCase("echo 'source/*' > ../.gitignore; touch a", "a")]
    [TestCase("echo '*' > .gitignore; touch a", ".gitignore a")]
    [TestCase($"echo source > ../.gitignore; touch a; {WithoutGit}", "a")]
    [TestCase($"echo .env > ../.gitignore; touch a; {WithoutGit}", "a")]
    public async Task What_git_ignores_is_skipped_unless_it_is_the_whole_source(string script, string stored)
    {
        Sh(Repository + script);
        var run = await RunAsync("sync DIR P", isTerminal: true);
        run.Code.ShouldBe(ExitCode.Done, run.Error);
        (await StoredAsync()).ShouldBe(stored);
    }

    [Test]
    public async Task A_link_does_not_publish_an_ignored_file()
    {
        Sh(Repository + "echo own > ../.gitignore; touch own; ln -s own link");
        (await RunAsync("sync DIR P")).Error.ShouldContain("which git ignores");
        (await StoredAsync()).ShouldBe("");
    }

    [TestCase($"{Conflict} > a.yaml", "merge conflict")]
    [TestCase($"{Repository}{Conflict} > a; git add a", "merge conflict")]
    [TestCase("echo '{\"a\":' > a.json", "is not JSON")]
    [TestCase("echo 'version https://git-lfs.github.com/spec/v1' > a", "Git LFS")]
    [TestCase(@"printf '\000GITCRYPT\000abc' > a", "git-crypt")]
    [TestCase("touch .a.swp", "leftover")]
    [TestCase("touch .env", "local secrets")]
    [TestCase("echo AGE-SECRET-KEY-1ABC > identity", "private key")]
    [TestCase($"{Repository}echo source > ../.gitignore; touch .env", "local secrets")]
    [TestCase($"{Repository}echo own > ../.gitignore; touch own", "git ignores all files")]
    [TestCase($"{Repository}echo own > ../.gitignore; touch a own; {WithoutGit}", "is listed in .gitignore")]
    [TestCase("echo own > .gitignore; touch a own", "no work tree")]
    [TestCase("touch a", "has an empty part", "sync DIR P/")]
    public async Task A_doubtful_source_is_refused(string script, string cause, string line = "sync DIR P")
    {
        Sh(script);
        foreach (var (options, isTerminal) in ((string, bool)[])[("", false), ("", true), (" --plan", false)])
        {
            var run = await RunAsync(line + options, isTerminal);
            run.Code.ShouldBe(ExitCode.Usage, run.Error);
            run.Error.ShouldContain(cause);
        }

        (await StoredAsync()).ShouldBe("");
        (await RunAsync($"{line} --yes")).Code.ShouldBe(ExitCode.Done);
    }

    [TestCase(@"printf 'Title\n=======\n<<<<<<< is a marker\n' > a")]
    [TestCase(@"printf '{ // note\n""a"": [1,],\n}' > a.json")]
    [TestCase("echo '{' > a.json.tmpl")]
    [TestCase("echo 'see version https://git-lfs.github.com/spec/v1' > a")]
    [TestCase("echo A=1 > .env.example")]
    [TestCase("echo q8Zr2vLx0Pw > DB_PASSWORD")]
    [TestCase($"{Repository}touch .env a.bak; git add .")]
    [TestCase("echo own > .gitignore; touch owner")]
    [TestCase("echo DB_PASSWORD=q8Zr2vLx0Pw > a", "sync DIR/a P")]
    [TestCase("touch a", "sync DIR Phttps://example.org/")]
    public async Task A_harmless_source_passes_without_a_word(string script, string line = "sync DIR P")
    {
        Sh(script);
        foreach (var isTerminal in (bool[])[true, false])
        {
            var run = await RunAsync(line, isTerminal);
            run.Code.ShouldBe(ExitCode.Done, run.Error);
            if (!isTerminal) run.Error.ShouldBe("");
        }
    }

    [Test]
    public async Task A_doubtful_file_that_is_stored_already_stops_no_other_change()
    {
        Sh("echo '{' > a.json");
        await RunAsync("sync DIR P --yes");
        Sh("touch b");
        (await RunAsync("sync DIR P")).Code.ShouldBe(ExitCode.Done);
    }

    [Test]
    public async Task The_stored_key_of_an_ignored_file_neither_goes_stale_nor_is_pruned_unnoticed()
    {
        await RunAsync("put Pown 1");
        Sh(Repository + "echo own > ../.gitignore; touch a own");
        foreach (var line in (string[])["sync DIR P", "sync DIR P --prune", "sync DIR P --prune --yes"])
            (await RunAsync(line)).Error.ShouldContain("but its key is stored. Nothing was changed");
        (await RunAsync("sync DIR P --prune --exclude own")).Code.ShouldBe(ExitCode.Done);
        (await StoredAsync()).ShouldBe("a own");
        await RunAsync("delete Pown");
        (await RunAsync("sync DIR P --prune")).Code.ShouldBe(ExitCode.Done);
        (await StoredAsync()).ShouldBe("a");
    }

    [Test]
    public async Task A_prefix_with_an_extra_key_is_not_equal()
    {
        await RunAsync("put PDEBUG 1");
        Sh("echo PORT=80 > env");
        var waited = await RunAsync("sync DIR/env P --wait 1s");
        (waited.Code, await StoredAsync()).ShouldBe((ExitCode.Usage, "DEBUG"));
        waited.Error.ShouldMatch("DEBUG.*--prune.*--exclude");

        var plain = await RunAsync("sync DIR/env P");
        (plain.Code, await StoredAsync()).ShouldBe((ExitCode.Done, "DEBUG PORT"));
        plain.Error.ShouldContain("DEBUG'. Only --prune");
        var check = await RunAsync("sync DIR/env P --check --json");
        (check.Code, check.Document.GetProperty("skipped_keys").GetArrayLength()).ShouldBe((ExitCode.Partial, 1));
        (await RunAsync("sync DIR/env P --check --exclude DEBUG", isTerminal: true)).Code.ShouldBe(ExitCode.Done);
    }

    [TestCase("DEBUG=0", "", true)]
    [TestCase("PORT=80", " --exclude DEBUG", true)]
    [TestCase("PORT=80", " --prune", false)]
    public async Task A_wait_passes_if_no_extra_key_remains(string line, string options, bool isTerminal)
    {
        await RunAsync("history enable P");
        await RunAsync("put PDEBUG 1");
        Sh($"echo {line} > env");
        var run = await RunAsync($"sync DIR/env P --wait 1s{options}", isTerminal);

        // The change is written, but no service is there to confirm it.
        run.Code.ShouldBe(ExitCode.Partial, run.Error);
        (await RunAsync($"sync DIR/env P --check{options}")).Code.ShouldBe(ExitCode.Done);
    }

    [Test]
    public async Task A_copy_to_a_prefix_with_an_empty_part_is_refused()
    {
        await RunAsync("put Pa/k 1");
        foreach (var line in (string[])["copy Pa/ P/", "copy Pa/ {}/", "copy Pa/ P/ --plan"])
            (await RunAsync(line, isTerminal: true)).Code.ShouldBe(ExitCode.Usage);
        foreach (var line in (string[])["copy Pa/ Phttp://b/", "copy Pa/ Pc/", "copy Pa/ Pd{}/", "copy Pa/ P/ --yes"])
            (await RunAsync(line, isTerminal: true)).Code.ShouldBe(ExitCode.Done);
        (await StoredAsync()).ShouldBe("/k a/k c/k d{}/k http://b/k");
    }

    private void Sh(string script) => new ProcessRunner("sh", ["-ec", script]) { Directory = Folder }.Output();

    /// <summary>A word that begins with P is a key under the test's prefix.</summary>
    private Task<CtlRun> RunAsync(string line, bool isTerminal = false) => _kvctl.RunAsync(
        isTerminal,
        [.. line.Split(' ').Select(word => word is ['P', .. var rest] ? _prefix + rest : word.Replace("DIR", Folder))]);

    private async Task<string> StoredAsync() =>
        (await RunAsync("scan P --quorum --keys-only")).Out.Replace(_prefix, "").Trim().Replace('\n', ' ');
}
