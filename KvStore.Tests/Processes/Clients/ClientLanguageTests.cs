using KvStore.Protocol.Client;
using KvStore.Tests.Chaos.Nodes;
using KvStore.Tests.Releases;
using KvStore.Tests.Tidy;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Clients;

/// <summary>The clients for Python and Node on real nodes, and the same orders from C#.</summary>
[Slow]
[NonParallelizable] // The scenarios assert that locks with a TTL of seconds stay held.
internal sealed class ClientLanguageTests
{
    private const string WalRecords = "kvd_wal_batch_records_sum";
    private const string Scenarios = "KvStore.Tests/Processes/Clients";

    private KvdCluster _cluster = null!;

    /// <summary>It has the layout of the sources, with the single files in the place of the modules.</summary>
    private string Copies => _cluster.PathOf("copies");

    /// <summary>The timeout lets a primary go on taking orders for a moment while its followers are paused.</summary>
    [OneTimeSetUp]
    public void Start() => _cluster = new KvdCluster(
        ClusterOptions.Api with { Variables = new Dictionary<string, string> { ["KVD_REPLICATION__TIMEOUT"] = "3s" } });

    [TearDown]
    public void Heal()
    {
        foreach (var node in _cluster.Nodes)
        {
            if (node.IsRunning) node.Signal(BackgroundProcess.SigCont);
            else node.Start();
        }

        _cluster.WaitUntilWritable();
    }

    [OneTimeTearDown]
    public void Stop() => _cluster?.Dispose();

    [Test]
    public async Task Of_160_orders_through_a_failover_exactly_100_sell_from_CSharp()
    {
        const string Key = "stock/csharp";
        var primary = Stock(Key);
        await using var kv = await KvClient.ConnectAsync(
            KvClientOptions.Parse(_cluster.Endpoints) with { Timeout = TimeSpan.FromSeconds(60) });
        (await kv.GetStringAsync(Key)).ShouldBe("100");

        Task<long?>[] orders = [];
        await FailOverAsync(primary, () => orders = [.. Enumerable.Range(0, 160).Select(_ => OrderAsync())]);

        ShouldHaveSoldEachOnce(Key, (await Task.WhenAll(orders)).OfType<long>());

        Task<long?> OrderAsync() => kv.AddWithinAsync(Key, -1, min: 0).AsTask();
    }

    [Test]
    public async Task Of_160_orders_through_a_failover_exactly_100_sell_from([Values("python3", "node")] string language)
    {
        var key = $"stock/{language}";
        var primary = Stock(key);
        using var program = Run(language, "orders", key, primary.ApiPort!.Value).Prints("ready\n");

        await FailOverAsync(primary, () => program.Type("\n"));

        var left = OutputOf(program).Split('\n')[1].Split(' ', StringSplitOptions.RemoveEmptyEntries);
        ShouldHaveSoldEachOnce(key, left.Select(long.Parse));
    }

    [Test]
    public void A_scenario_passes_although_the_first_URL_is_dead(
        [Values("python3", "node")] string language, [Values("data", "locks", "leases", "stopping", "mistakes")] string scenario)
    {
        using var program = Run(language, scenario, $"{scenario}/{language}/", KvdBinary.FreePort());
        OutputOf(program);
    }

    [Test]
    public void A_scenario_passes_with_the_single_file(
        [Values("python3", "node")] string language,
        [Values("data", "locks", "leases", "stopping", "mistakes")] string scenario)
    {
        using var program = RunCopied(language, scenario, $"copied/{scenario}/{language}/", Scenarios);
        OutputOf(program);
    }

    [Test]
    public void Concurrent_and_cancelled_tasks_of_asyncio_leave_no_thread_or_socket()
    {
        using var program = Run("python3", "concurrency", "concurrency/", KvdBinary.FreePort());
        OutputOf(program);
        program.Error.ShouldBeEmpty();
    }

    [Test]
    public void The_Python_examples_of_the_patterns_and_of_the_reference_work()
    {
        using var program = Run("python3", "examples", "{shop}/", _cluster.ApiPorts[0]);
        OutputOf(program);
    }

    [Test]
    public void A_program_for_the_client_of_a_release_passes_with_the_single_file(
        [Values("python3", "node")] string language, [Values("data", "locks", "mistakes")] string scenario)
    {
        var folder =
            Path.GetRelativePath(SourceFiles.Root, Path.GetDirectoryName(Release.FileOf(Release.Newest, "scenarios"))!);
        using var program = RunCopied(language, scenario, $"released/{scenario}/{language}/", folder);
        OutputOf(program);
    }

    [Test]
    public void While_all_nodes_hang_a_write_has_an_unknown_outcome_and_a_lock_is_lost(
        [Values("python3", "node")] string language)
    {
        using var program = Run(language, "outage", $"outage/{language}", _cluster.ApiPorts[0]).Prints("ready\n");
        foreach (var node in _cluster.Nodes) node.Signal(BackgroundProcess.SigStop);
        program.Type("\n");
        OutputOf(program);
    }

    /// <summary>
    /// The paused followers get the first orders into their sockets, and commit them after the primary has died. So
    /// these orders take effect without a reply, and a retry without an idempotency id would sell an item twice.
    /// </summary>
    private async Task FailOverAsync(KvdProcess primary, Action order)
    {
        var followers = _cluster.Nodes.Where(node => node != primary).ToList();
        var before = await primary.MetricAsync(WalRecords);
        foreach (var follower in followers) follower.Signal(BackgroundProcess.SigStop);
        order();
        await Eventually.HoldsAsync(async () => await primary.MetricAsync(WalRecords) > before);
        primary.Kill();
        foreach (var follower in followers) follower.Signal(BackgroundProcess.SigCont);
    }

    /// <summary>Puts 100 items in stock, and returns the primary of the key.</summary>
    private KvdProcess Stock(string key)
    {
        var put = KvdCluster.Retry(() => _cluster.Endpoints, "put", key, "100", "--json");
        return _cluster[put.Json.GetProperty("primary").GetString()!];
    }

    /// <param name="left">The stock after each order that has sold an item.</param>
    private void ShouldHaveSoldEachOnce(string key, IEnumerable<long> left)
    {
        left.Order().ShouldBe(Enumerable.Range(0, 100).Select(count => (long)count));
        KvdCluster.Retry(() => _cluster.Endpoints, "get", key, "--quorum").Out.Trim().ShouldBe("0");
    }

    private BackgroundProcess RunCopied(string language, string scenario, string prefix, string folder)
    {
        if (!SystemTool.Exists("node")) Assert.Ignore("node is not installed");
        if (!Directory.Exists(Copies)) ClientFiles.Bundle($"{Copies}/packaging/clients");
        var copy = Directory.CreateDirectory($"{Copies}/{folder}").FullName;
        foreach (var file in new DirectoryInfo($"{SourceFiles.Root}/{folder}").GetFiles())
            if (file.Extension is ".py" or ".mjs") file.CopyTo($"{copy}/{file.Name}", overwrite: true);
        return Run(language, scenario, prefix, KvdBinary.FreePort(), Copies, folder);
    }

    private BackgroundProcess Run(
        string language, string scenario, string prefix, int firstPort, string? root = null, string folder = Scenarios)
    {
        if (!SystemTool.Exists(language)) Assert.Ignore($"{language} is not installed");
        root ??= SourceFiles.Root;
        var file = $"{root}/{folder}/scenarios.{(language == "node" ? "mjs" : "py")}";
        var urls = _cluster.ApiPorts.Prepend(firstPort).Distinct().Select(port => $"http://127.0.0.1:{port}");
        return new BackgroundProcess(
        [
            $"PYTHONPATH={root}/packaging/clients", "PYTHONUNBUFFERED=1", "PYTHONDONTWRITEBYTECODE=1",
            language, file, scenario, prefix, .. urls,
        ]);
    }

    private static string OutputOf(BackgroundProcess program)
    {
        var result = program.End();
        result.ExitCode.ShouldBe(0, result.ToString());
        return result.Out;
    }
}
