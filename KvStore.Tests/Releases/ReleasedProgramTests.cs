using KvStore.Tests.Chaos.Nodes;
using KvStore.Tests.Processes;
using KvStore.Tests.Processes.Clients;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Releases;

/// <summary>
/// Today's clients run each release's programs on a pseudo-terminal. ClientLanguageTests runs the scenarios that all
/// releases have with pipes, and with the single files.
/// </summary>
[NonParallelizable] // The scenarios assert that locks with a TTL of seconds stay held.
[Slow]
internal sealed class ReleasedProgramTests
{
    private KvdCluster _cluster = null!;

    /// <summary>The scenarios expect that the first one is dead.</summary>
    private string Urls =>
        string.Join(' ', _cluster.ApiPorts.Prepend(KvdBinary.FreePort()).Select(port => $"http://127.0.0.1:{port}"));

    [OneTimeSetUp]
    public void Start()
    {
        foreach (var tool in (string[])["python3", "node"])
            if (!SystemTool.Exists(tool)) Assert.Ignore($"{tool} is not installed");
        if (!File.Exists(ClientFiles.Tsc)) Assert.Ignore("'./build.sh test --slow' installs TypeScript");
        _cluster = new KvdCluster(ClusterOptions.Api);
    }

    [OneTimeTearDown]
    public void Stop() => _cluster?.Dispose();

    [Test]
    public void A_program_that_writes_watches_and_locks_passes(
        [ValueSource(typeof(Release), nameof(Release.WithHistories))] string commit,
        [Values("py", "mjs")] string extension, [Values("data", "locks", "mistakes")] string scenario) =>
        ShouldPass(commit, extension, scenario);

    [Test]
    public void A_program_with_leases_or_cancellation_passes(
        [ValueSource(typeof(Release), nameof(Release.WithSites))] string commit,
        [Values("py", "mjs")] string extension, [Values("leases", "stopping")] string scenario) =>
        ShouldPass(commit, extension, scenario);

    [Test]
    public void A_program_with_deltas_or_a_lock_queue_passes(
        [ValueSource(typeof(Release), nameof(Release.WithServices))] string commit,
        [Values("py", "mjs")] string extension, [Values("deltas", "queue")] string scenario) =>
        ShouldPass(commit, extension, scenario, "waiting");

    [TestCaseSource(typeof(Release), nameof(Release.WithSites))]
    public void The_asyncio_program_passes(string commit) => ShouldPass(commit, "py", "concurrency");

    [TestCaseSource(typeof(Release), nameof(Release.WithSites))]
    public void The_TypeScript_program_compiles_and_passes(string commit) => UnattendedTerminal.Run($"""
        project='{_cluster.PathOf(commit)}'
        mkdir -p "$project/node_modules"
        cp -R packaging/clients "$project/node_modules/kvd-client"
        cp '{Release.FileOf(commit, "typed.mts")}' "$project"
        cd "$project"
        '{ClientFiles.Tsc}' --strict --skipDefaultLibCheck --module nodenext --target es2022 typed.mts
        node typed.mjs {commit}/typed/ {Urls}
        """).ShouldBe("passed");

    private void ShouldPass(string commit, string extension, string scenario, string program = "scenarios")
    {
        var interpreter = extension == "py" ? "PYTHONPATH=packaging/clients python3 -B" : "node";
        var file = Release.FileOf(commit, $"{program}.{extension}");
        UnattendedTerminal.Run($"{interpreter} '{file}' {scenario} {commit}/{scenario}/{extension}/ {Urls}");
    }
}
