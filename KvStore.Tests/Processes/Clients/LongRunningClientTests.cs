using KvStore.Daemon.Config;
using KvStore.Tests.Processes.Services;
using KvStore.Tests.Releases;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Clients;

/// <summary>Through each operation, each long-running client either follows the cluster or ends with an error.</summary>
[Slow]
[Parallelizable]
[RunsFirst]
[FixtureLifeCycle(LifeCycle.InstancePerTestCase)]
internal sealed class LongRunningClientTests : IDisposable
{
    /// <summary>The clients that were not given the new connection string before the operator forced the old one's end.</summary>
    private static readonly Dictionary<string, string> s_lockedOut = new()
    {
        ["watch by token"] = "exit 7",
        ["exec by token"] = "exit 7",
        ["register by token"] = "exit 7",
        ["lock by token"] = "exit 11",
        ["run-once by token"] = "exit 11",
        ["provider by token"] = "problem",
        ["HTTP wait by token"] = "status 401",
        ["etcd watch by token"] = "authentication failed",
    };

    /// <summary>The clients that end, with their errors. All others follow.</summary>
    private static readonly Dictionary<string, Dictionary<string, string>> s_table = new()
    {
        ["rolling restart"] = [],
        ["join"] = [],
        ["replace"] = [],
        ["upgrade"] = [],
        ["key rotation"] = s_lockedOut,
        ["token rotation"] = s_lockedOut,
        ["restore"] = new()
        {
            ["lock by socket"] = "exit 11",
            ["lock by token"] = "exit 11",
            ["run-once by socket"] = "exit 11",
            ["run-once by token"] = "exit 11",
            ["etcd watch by token"] = "compacted",
        },
    };

    private readonly KvdCluster _cluster = new(ClusterOptions.Static with { Nodes = 4, HasFailover = true });
    private readonly string[] _api = [.. Enumerable.Range(0, 4).Select(_ => $"127.0.0.1:{KvdBinary.FreePort()}")];
    private readonly string[] _etcd = [.. Enumerable.Range(0, 4).Select(_ => $"127.0.0.1:{KvdBinary.FreePort()}")];
    private RunningClients? _clients;
    private int _changes;

    private static IEnumerable<string> Operations => s_table.Keys.Except(["upgrade"]);

    public void Dispose()
    {
        _clients?.Dispose();
        _cluster.Dispose();
    }

    /// <summary>The build of the release would disturb parallel fixtures.</summary>
    [Test]
    [NonParallelizable]
    public void All_clients_follow_an_upgrade()
    {
        _cluster.Nodes.ForEach(node => node.Program = new ReleaseBuild().Program);
        All_clients_follow_or_end("upgrade");
    }

    [TestCaseSource(nameof(Operations))]
    public void All_clients_follow_or_end(string operation)
    {
        Start(0, 1, 2);
        var token = _cluster.Done("token", "create", "app", "--all-keys").Out.Trim();
        _cluster.Done("put", RunningClients.Key, "first");
        Eventually.Holds(() => _cluster.Operate("get", RunningClients.Key, "--at", "1", "--default", ""), history => history.ExitCode == 0);
        _clients = new RunningClients(_cluster, token, [.. _api.Select(host => $"http://{host}")], [.. _etcd.Select(host => $"http://{host}")]);
        Check([]);
        Run(operation);
        Check(s_table[operation]);
    }

    private void Run(string operation)
    {
        switch (operation)
        {
            case "rolling restart" or "upgrade":
                for (var node = 0; node < 3; node++) Restart(node);
                if (operation == "upgrade") _cluster.Done("cluster", "finalize-upgrade");
                break;
            case "join":
                Start(3);
                Eventually.Holds(() => _cluster.Operate("op", "list"), list => list.Out.Contains(" done "));
                break;
            case "replace":
                _cluster.Nodes[0].Kill();
                Directory.Delete(_cluster.Nodes[0].DataDirectory, recursive: true);
                Start(0);
                break;
            case "key rotation":
                _cluster.Done("cluster", "rotate-key");
                Retire("cluster", "rotate-key", "--finish");
                Restart(0);
                break;
            case "token rotation":
                Retire("token", "rotate", "app", "--finish");
                break;
            default:
                Restore();
                break;
        }
    }

    private void Retire(params string[] finish)
    {
        _cluster.Done("token", "rotate", "app");
        _cluster.Operate(finish).Error.ShouldContain("clients are still connected with an old connection string");
        Check([]);
        _cluster.Done([.. finish, "--force"]);
    }

    /// <summary>Into the same number of partitions, into more, and into fewer.</summary>
    private void Restore()
    {
        foreach (var partitions in (string[])["16", "64", "32"])
        {
            _cluster.Done("snapshot", "save", _cluster.PathOf(partitions));
            var watch = _clients!.All.Single(client => client.Name == "exec by socket");
            var seen = watch.Log().Length;
            _cluster.Destroy();
            _cluster.Variables[Settings.Partitions.EnvironmentVariable] = partitions;
            Start(0, 1, 2);
            Eventually.Holds(() => watch.Log()[seen..], log => log.Contains("its snapshot is not restored yet"));
            _cluster.Done("snapshot", "restore", _cluster.PathOf(partitions));
            Check(s_table["restore"]);
        }
    }

    private void Start(params int[] nodes)
    {
        foreach (var node in nodes) _cluster.Nodes[node].Start("--api", _api[node], "--etcd", _etcd[node]);
        _cluster.Done("cluster", "status", "--wait", "55s");
    }

    private void Restart(int node)
    {
        _cluster.Nodes[node].Stop().ShouldBe(0);
        _cluster.Nodes[node].Program = KvdBinary.Path;
        Start(node);
    }

    /// <summary>Waits for the expected errors. Then it changes the key and deletes the registrations, which all others must notice.</summary>
    private void Check(Dictionary<string, string> errors)
    {
        foreach (var (name, error) in errors) Await(_clients!.All.Single(client => client.Name == name), client => client.Error() == error);
        var value = $"value{++_changes}";
        _cluster.Done("put", RunningClients.Key, value);
        _cluster.Done("delete", "web/socket/0", "web/token/0");
        Task.WaitAll(_clients!.All.Where(client => !errors.ContainsKey(client.Name))
            .Select(client => Task.Factory.StartNew(() => Await(client, _ => client.Follows(value)), TaskCreationOptions.LongRunning)));
        foreach (var client in _clients.All) client.Log().ShouldNotMatch("V=missing|(^|\n)delete", client.Name);

        static void Await(RunningClient client, Func<RunningClient, bool> condition) =>
            Eventually.Holds(() => (Holds: condition(client), client.Name, client.Error(), client.Log()), state => state.Holds);
    }
}
