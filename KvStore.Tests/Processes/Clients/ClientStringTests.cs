using KvStore.Tests.Chaos.Nodes;
using KvStore.Tests.Tidy;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Clients;

/// <summary>The installed clients for Python and Node have only a connection string, and [api] is off.</summary>
[Slow]
[NonParallelizable] // The scenarios assert that locks with a TTL of seconds stay held.
internal sealed class ClientStringTests
{
    /// <summary>Only Debian's Python has Debian's modules.</summary>
    private const string Python = "/usr/bin/python3";

    private static readonly string s_here = $"{SourceFiles.Root}/KvStore.Tests/Processes/Clients";

    private KvdCluster _cluster = null!;

    [OneTimeSetUp]
    public void Install()
    {
        if (!SystemTool.Exists("npm") || !Directory.Exists("/usr/lib/python3/dist-packages/hatchling"))
            Assert.Ignore("'./build.sh test --slow' installs npm and the modules of Python");
        _cluster = new KvdCluster(ClusterOptions.Failover with { IsSecured = true });
        var script = $$"""
            '{{SourceFiles.Root}}/packaging/build-clients.sh' .
            {{Python}} -m pip install --quiet --no-index --root-user-action ignore --target wheel ./*.whl
            echo '{}' > package.json
            npm install --offline --no-audit --silent --cache npm-cache ./*.tgz
            sed 's|".*/kvd.mjs"|"kvd-client"|' '{{s_here}}/scenarios.mjs' > scenarios.mjs
            """;
        new ProcessRunner("bash", ["-ec", script]) { Directory = _cluster.PathOf("") }.Output();
    }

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
    public void Mock_servers_get_the_token_only_with_the_right_key_and_errors_name_the_remedy()
    {
        using var blocking = Start("Blocking");
        using var asyncio = Start("Asyncio");
        using var node = Start("Node");
        ShouldPass(blocking, asyncio, node);

        BackgroundProcess Start(string client) =>
            new($"PYTHONPATH={_cluster.PathOf("wheel")}", Python, "-B", $"{s_here}/strings.py", client);
    }

    /// <summary>It runs first, because a key rotation would wait for the tokens of the other tests.</summary>
    [Test]
    [RunsFirst]
    public void The_scenarios_pass_through_a_key_rotation_and_a_token_rotation()
    {
        var first = Token("create", "shop", "--all-keys");
        var second = "";
        RunBoth(first, "retired", "key/", whenReady: () =>
        {
            _cluster.Done("cluster", "rotate-key");
            second = Token("rotate", "shop");
            RunBoth(first, "data");
            RunBoth(second, "locks");
            Finish("cluster", "rotate-key");
        });

        var third = "";
        RunBoth(second, "retired", "token/", whenReady: () =>
        {
            third = Token("rotate", "shop");
            RunBoth(second, "leases");
            RunBoth(third, "stopping");
            Finish("token", "rotate", "shop");
        });

        RunBoth(third, "mistakes");
        using var concurrency = StartPython(third, "concurrency", "concurrency/");
        using var examples = StartPython(third, "examples", "{shop}/");
        ShouldPass(concurrency, examples);
    }

    [Test]
    public void Orders_sell_each_item_once_while_a_node_is_down()
    {
        _cluster.With("orders/python/", "100").With("orders/node/", "100");
        foreach (var output in RunBoth(Token("create", "orders", "--all-keys"), "orders", whenReady: () => _cluster["n3"].Kill()))
            output.Split('\n')[1].Split(' ').Select(int.Parse).Order().ShouldBe(Enumerable.Range(0, 100));
    }

    [Test]
    public void A_lock_is_lost_while_all_nodes_hang() => RunBoth(
        Token("create", "outage", "--all-keys"), "outage",
        whenReady: () => _cluster.Nodes.ForEach(node => node.Signal(BackgroundProcess.SigStop)));

    [Test]
    public void Without_a_majority_only_stale_reads_succeed_and_a_watch_says_when_it_is_current()
    {
        var token = Token("create", "stale", "--all-keys");
        using var python = StartPython(token, "stale", "stale/python/").Prints("ready\n");
        using var node = StartNode(token, "stale", "stale/node/").Prints("ready\n");
        Eventually.Holds(() => _cluster.Operate("scan", "stale/", "--nearest").Out.Split("stale/").Length == 41);
        _cluster["n2"].Kill();
        _cluster["n3"].Kill();
        python.Type("\n");
        node.Type("\n");
        python.Prints("stale\n");
        node.Prints("stale\n");
        Heal();
        ShouldPass(python, node);
    }

    /// <summary>The cluster must see the clients that still have the old string.</summary>
    private void Finish(params string[] rotation)
    {
        var refused = _cluster.Operate([.. rotation, "--finish"]);
        refused.ExitCode.ShouldNotBe(0);
        $"{refused}".ShouldContain("clients are still connected with an old connection string");
        _cluster.Done([.. rotation, "--finish", "--force"]);
    }

    /// <summary>Returns the connection string when each node accepts it.</summary>
    private string Token(string verb, string name, params string[] rights)
    {
        var token = _cluster.OutputOf(["token", verb, name, .. rights]);
        foreach (var node in _cluster.Nodes)
            KvdCluster.Retry(() => $"{token.Split('@')[0]}@{node.Endpoint}/{token.Split('/')[^1]}", "put", "k", "v");
        return token;
    }

    private string[] RunBoth(string token, string scenario, string prefix = "", Action? whenReady = null)
    {
        using var python = StartPython(token, scenario, $"{prefix}{scenario}/python/");
        using var node = StartNode(token, scenario, $"{prefix}{scenario}/node/");
        if (whenReady is not null)
        {
            python.Prints("ready\n");
            node.Prints("ready\n");
            whenReady();
            python.Type("\n");
            node.Type("\n");
        }

        return ShouldPass(python, node);
    }

    private BackgroundProcess StartPython(string token, string scenario, string prefix) =>
        Start(token, Python, "-uB", $"{s_here}/scenarios.py", scenario, prefix);

    private BackgroundProcess StartNode(string token, string scenario, string prefix) =>
        Start(token, "node", _cluster.PathOf("scenarios.mjs"), scenario, prefix);

    private BackgroundProcess Start(string token, params string[] command) => new(
    [
        $"KVCTL_ENDPOINTS={token}", $"PYTHONPATH={_cluster.PathOf("wheel")}",
        .. command, $"http://127.0.0.1:{KvdBinary.FreePort()}",
    ]);

    private static string[] ShouldPass(params BackgroundProcess[] programs)
    {
        var results = programs.Select(program => program.End()).ToList();
        foreach (var result in results) result.ExitCode.ShouldBe(0, result.ToString());
        return [.. results.Select(result => result.Out)];
    }
}
