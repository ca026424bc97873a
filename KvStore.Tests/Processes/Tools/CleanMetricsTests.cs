using KvStore.Protocol.Client;
using KvStore.Tests.Processes.Api;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Tools;

/// <summary>On a healthy cluster, what succeeds counts no failure, so it cannot raise an alert.</summary>
[Parallelizable]
internal sealed class CleanMetricsTests
{
    private const string DataCommands = """
        kvctl put app/a 1; kvctl put app/b 2 --if-absent; kvctl get app/a; kvctl get app/none --default 0
        kvctl add app/n 1; kvctl scan app/; kvctl du app/; kvctl explain app/a; kvctl delete app/b app/none
        kvctl export app/ > saved; kvctl import saved
        mkdir -p files; printf 3 > files/c; kvctl sync files app/files/; kvctl sync files app/files/ --check
        kvctl copy app/files/ app/copy/; kvctl delete --prefix app/copy/
        EDITOR='sed -i s/1/4/' kvctl edit app/a; kvctl history show app/a; kvctl rollback app/a; kvctl undo
        kvctl exec --env app/files/ -- true; kvctl exec --env app/files/ --restart-on-change --trial 100ms -- true
        kvctl lock app/lock -- kvctl leases app/; kvctl register app/instance up -- true
        kvctl lock app/lock -- sleep 1 & kvctl lock app/lock -- sleep 1; wait $!
        kvctl run-once app/job --every 1h -- true; kvctl run-once app/job --every 1h -- true
        kvctl cluster status; kvctl cluster members; kvctl cluster ring; kvctl cluster ca
        kvctl delete --prefix app/
        """;

    private const string OperatorCommands = """
        kvctl token create brief --prefix b/; kvctl token update brief --add-prefix c/; kvctl token list
        kvctl token rotate brief; kvctl token rotate brief --finish; kvctl token revoke brief
        kvctl put old/k 1; kvctl history enable old/; kvctl history list; kvctl history disable old/ --yes
        kvctl snapshot save whole; kvctl snapshot restore whole --merge; mkdir chain
        kvctl snapshot save --incremental chain; kvctl snapshot save --incremental chain
        kvctl bench --ops 100 --keys 20; kvctl conflicts list; kvctl op list; kvctl gc why; kvctl repair
        kvctl doctor || [ $? = 10 ]; kvctl check || [ $? = 1 ]
        """;

    private KvdCluster _cluster = null!;

    [OneTimeSetUp]
    public async Task Start()
    {
        _cluster = new KvdCluster(ClusterOptions.Etcd with { IsSecured = true });
        _cluster.WaitUntilWritable();
        await _cluster.WaitForBalanceAsync();
    }

    [OneTimeTearDown]
    public void Stop() => _cluster.Dispose();

    [Test]
    public Task Commands_of_an_operator() => RunAsync(
        $"{DataCommands}\n{OperatorCommands}", $"export KVCTL_ENDPOINTS='{_cluster.Nodes[0].LocalSocket}'");

    [Test]
    public Task Commands_with_a_token() => RunAsync(
        DataCommands,
        $"unset -f kvctl; export KVCTL_ENDPOINTS='{_cluster.OutputOf("token", "create", "app", "--prefix", "app/")}'");

    [Test]
    public async Task Locks_and_leases_of_the_clients()
    {
        var line = _cluster.OutputOf("token", "create", "library", "--all-keys");
        var secret = _cluster.Secret("http", "--all-keys");
        var before = await FailuresAsync();
        await using var client = await KvClient.ConnectAsync(line);
        await (await client.LockAsync("held")).ReleaseAsync();
        using var api = _cluster.Client(0, secret);
        foreach (var path in (string[])["/v1/locks/l", "/v1/leases/l"])
        {
            var lease = (await api.SendAsync($"POST {path}")).Expect(200)["lease"];
            (await api.SendAsync($"PUT {path}?lease={lease}")).Expect(200);
            (await api.SendAsync($"DELETE {path}?lease={lease}")).Expect(200);

            // A client repeats a release whose answer it has missed.
            await api.SendAsync($"DELETE {path}?lease={lease}");
        }

        (await FailuresAsync()).ShouldBe(before);
    }

    private async Task RunAsync(string commands, string setUp)
    {
        var folder = Directory.CreateDirectory(_cluster.PathOf(TestContext.CurrentContext.Test.Name)).FullName;
        var counted = new List<string>();
        foreach (var line in commands.Split('\n'))
        {
            var before = await FailuresAsync();
            _cluster.RunAsOperator(folder, $"{setUp}\n{line}");
            var added = (await FailuresAsync()).Except(before).ToList();
            if (added.Count > 0) counted.Add($"{line}: {string.Join(", ", added)}");
        }

        counted.ShouldBeEmpty();
    }

    /// <summary>The series above zero that the alerts and `top` take for failures.</summary>
    private async Task<List<string>> FailuresAsync()
    {
        var series = new List<string>();
        foreach (var node in _cluster.Nodes)
        {
            using var port = new ApiClient($"http://127.0.0.1:{node.HttpPort}");
            series.AddRange(
                from line in (await port.SendAsync("GET /metrics")).Text.Split('\n')
                where IsFailure(line.Split('{', ' ')[0], line) && !line.EndsWith(" 0", StringComparison.Ordinal)
                select $"{node.Name} {line}");
        }

        return series;

        static bool IsFailure(string name, string line) => name == "kvd_request_duration_seconds_count"
            ? line.Contains("refused", StringComparison.Ordinal) || line.Contains("unknown", StringComparison.Ordinal)
            : name is "kvd_token_errors_total" or "kvd_access_refusals_total" or "kvd_overload_rejections_total";
    }
}
