using KvStore.Tests.Chaos.Nodes;
using KvStore.Tests.Processes;
using KvStore.Tests.Processes.Clients;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Releases;

/// <summary>
/// Today's clients run the newest release's programs on a pseudo-terminal. ClientLanguageTests runs some of them
/// with pipes, and with the single files.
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
    public void A_program_passes(
        [Values("py", "mjs")] string extension,
        [Values("data", "locks", "mistakes", "leases", "stopping")] string scenario) => ShouldPass(extension, scenario);

    [Test]
    public void A_program_with_deltas_or_a_lock_queue_passes(
        [Values("py", "mjs")] string extension, [Values("deltas", "queue")] string scenario) =>
        ShouldPass(extension, scenario, "waiting");

    [Test]
    public void The_asyncio_program_passes() => ShouldPass("py", "concurrency");

    [Test]
    public void The_TypeScript_program_compiles_and_passes() => UnattendedTerminal.Run($"""
        project='{_cluster.PathOf("typed")}'
        mkdir -p "$project/node_modules"
        cp -R packaging/clients "$project/node_modules/kvd-client"
        cp '{Release.FileOf(Release.Newest, "typed.mts")}' "$project"
        cd "$project"
        '{ClientFiles.Tsc}' --strict --skipDefaultLibCheck --module nodenext --target es2022 typed.mts
        node typed.mjs typed/ {Urls}
        """).ShouldBe("passed");

    private void ShouldPass(string extension, string scenario, string program = "scenarios")
    {
        var interpreter = extension == "py" ? "PYTHONPATH=packaging/clients python3 -B" : "node";
        var file = Release.FileOf(Release.Newest, $"{program}.{extension}");
        UnattendedTerminal.Run($"{interpreter} '{file}' {scenario} {scenario}/{extension}/ {Urls}");
    }
}
