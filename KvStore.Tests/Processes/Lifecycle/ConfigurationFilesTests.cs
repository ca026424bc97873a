using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Tests.Daemon.Ctl;
using KvStore.Tests.Systemd;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Lifecycle;

/// <summary>`sync` and `edit` beside other processes that watch or write the same keys.</summary>
[TestFixture]
[Parallelizable]
internal sealed class ConfigurationFilesTests
{
    private KvClient _client = null!;
    private string _folder = null!;
    private string _prefix = null!;

    private static KvdCluster Cluster => SharedCluster.Open;

    [OneTimeSetUp]
    public async Task Start() => _client = await KvClient.ConnectAsync(Cluster.Endpoints);

    [SetUp]
    public void Create()
    {
        var name = Path.GetRandomFileName();
        (_folder, _prefix) = (Directory.CreateDirectory(Cluster.PathOf(name)).FullName, $"{{{name}}}/");
    }

    [OneTimeTearDown]
    public async Task Stop() => await _client.DisposeAsync();

    [Test]
    public async Task Two_hundred_files_restart_a_service_once_and_a_second_sync_writes_nothing()
    {
        await FillAsync("old");
        using var service = BackgroundProcess.Kvctl(
            Cluster.Endpoints, "exec", "--env", _prefix, "--restart-on-change", "--", "sh", "-c", "echo $K1 $K200; exec sleep 600").Prints("old old");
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
    public async Task An_edit_that_is_not_saved_keeps_the_text([Values] bool isConcurrent)
    {
        await _client.PutAsync(_prefix + "k", "[0]");
        var text = isConcurrent ? "[1]" : "[1,";
        var other = isConcurrent ? $"{KvdBinary.Ctl} --endpoints {Cluster.Endpoints} put '{_prefix}k' '[2]' --quiet;" : "";
        var run = await EditAsync($"{other} printf '{text}' >");
        run.Code.ShouldBe(isConcurrent ? 4 : 2, run.Error);
        (await StoredAsync())[0].ValueText.ShouldBe(isConcurrent ? "[2]" : "[0]");
        var path = run.Error.Split('\n')[0].Split("your text is in ")[1];
        (await File.ReadAllTextAsync(path)).ShouldBe(text);
        Directory.Delete(Path.GetDirectoryName(path)!, recursive: true);
    }

    [Test]
    public async Task The_recipe_renders_only_valid_files_and_reloads_after_each()
    {
        await File.WriteAllTextAsync($"{_folder}/render", new HowTo("keep-configuration-in-git.md")["/usr/local/bin/render"]);
        Sh($"echo 'case $1 in reload-*) echo \"$* $(cat {_folder}/out)\";; esac' > systemctl");
        Sh("touch sleep; chmod +x render systemctl sleep");
        using var watch = BackgroundProcess.Kvctl(
            Cluster.Endpoints, "watch", "--key", _prefix + "k", "--", "env", $"PATH={_folder}:{Environment.GetEnvironmentVariable("PATH")}",
            "render", $"{_folder}/out", "shop");
        await Eventually.HoldsAsync(() => watch.Error.Contains("the key is missing", StringComparison.Ordinal));
        await _client.PutAsync(_prefix + "k", "[1]");
        watch.Prints("[1]\n");
        await _client.PutAsync(_prefix + "k", "[2,");
        await Eventually.HoldsAsync(() => watch.Error.Contains("Unfinished JSON", StringComparison.Ordinal));
        watch.Out.ShouldBe("reload-or-restart shop [1]\n");
        (await File.ReadAllTextAsync($"{_folder}/out")).ShouldBe("[1]");
        Eventually.Holds(() => Directory.GetFiles(_folder, "out*").Length == 1);
    }

    private void Sh(string script) => new ProcessRunner("sh", ["-ec", script]) { Directory = _folder }.Output();

    private Task<CtlRun> RunAsync(Dictionary<string, string> variables, params string[] words) =>
        CtlRun.OfAsync([.. words, "--endpoints", Cluster.Endpoints, "--timeout", "30s"], variables);

    private Task<CtlRun> SyncAsync(params string[] options) => RunAsync([], ["sync", _folder, _prefix, .. options]);

    private Task<CtlRun> EditAsync(string editor) => RunAsync(new() { ["EDITOR"] = editor }, "edit", _prefix + "k");

    private async Task<List<ScanRecord>> StoredAsync() => await _client.ScanRecordsAsync(_prefix).ToListAsync();
}
