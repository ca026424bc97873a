using System.Diagnostics;
using System.Text;
using KvStore.Protocol.Client;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Clients;

/// <summary>`kvctl watch`, counters and leased records, with the real executable on real nodes.</summary>
[Parallelizable]
internal sealed class WatchProcessTests
{
    /// <summary>Prints one line for each run, with the keys and values that it has read.</summary>
    private const string Show = """echo "run:" $(sed -E 's/.*"key":[{]"utf8":"([^"]*)"[}],"value":[{]"utf8":"([^"]*)".*/\1=\2/')""";

    private KvdCluster _cluster = null!;

    private string Socket => _cluster.Nodes[0].LocalSocket;

    [OneTimeSetUp]
    public void Start() => _cluster = new KvdCluster(ClusterOptions.Secured with { HasFailover = true });

    [OneTimeTearDown]
    public void Stop() => _cluster.Dispose();

    [Test]
    public void A_token_watches_only_its_prefix_and_until_it_is_revoked()
    {
        var token = _cluster.OutputOf("token", "create", "watcher", "--role", "read", "--prefix", "a/");
        foreach (var node in _cluster.Nodes)
            Eventually.Holds(() => Kvctl.Run(node.LocalSocket, "token", "list"), list => list.Out.Contains("watcher", StringComparison.Ordinal));
        foreach (var words in (string[][])[["a"], [""], ["--key", "a"], ["a", "--", "echo", "ran"]])
        {
            var refused = Kvctl.Run(token, ["--timeout", "30s", "watch", .. words]);
            (refused.ExitCode, refused.Out).ShouldBe((7, ""), refused.ToString());
            refused.Error.ShouldContain("may only read keys that begin with a/");
        }

        using var printing = BackgroundProcess.Kvctl(token, "--timeout", "30s", "watch", "a/").Prints("synced\n");
        using var running = BackgroundProcess.Kvctl(token, "watch", "a/", "--", "echo", "ran").Prints("ran\n");
        Run("put", "a/1", "x");
        printing.Prints("put\ta/1\tx\n");
        Run("token", "revoke", "watcher");
        foreach (var ended in new[] { printing.End(), running.End() })
        {
            ended.ExitCode.ShouldBe(7, ended.ToString());
            ended.Error.ShouldContain("token");
        }
    }

    [Test]
    public void A_watch_ends_with_its_reader_although_nothing_changes()
    {
        using var pipe = new BackgroundProcess("bash", "-o", "pipefail", "-c", "kvctl --endpoints \"$0\" --timeout 30s watch idle/ | head -n 1", Socket);
        pipe.End().ShouldBe(new ProcessResult(0, "synced\n", ""));
    }

    [Test]
    public void Changes_during_a_run_lead_to_one_more_run_with_all_records()
    {
        var gate = _cluster.PathOf("gate");
        Run("put", "{c}b", "1");
        using var watch = Watch("{c}", $"{Show}; until [ -e '{gate}' ]; do sleep 0.05; done; echo end").Prints("run: {c}b=1\n");
        Batch("{'op':'put','key':'{c}a','value':'2'} {'op':'put','key':'{c}b','value':'3'}");
        File.WriteAllText(gate, "");
        watch.Prints("{c}b=3\nend\n");

        // The same value again causes no run, so the next one is that of the deletions.
        Run("put", "{c}a", "2");
        Batch("{'op':'delete','key':'{c}a'} {'op':'delete','key':'{c}b'}");
        watch.Prints("run:\nend\n").Signal(BackgroundProcess.SigTerm);
        var ended = watch.End();
        (ended.ExitCode, ended.Out).ShouldBe((128 + BackgroundProcess.SigTerm, "run: {c}b=1\nend\nrun: {c}a=2 {c}b=3\nend\nrun:\nend\n"));
    }

    [Test]
    public async Task A_run_waits_for_the_settle_time_but_not_for_changes_to_end()
    {
        await using var client = await KvClient.ConnectAsync(new KvClientOptions { Endpoints = [Socket], Timeout = TimeSpan.FromSeconds(30) });
        using var watch = BackgroundProcess.Kvctl(Socket, "watch", "--key", "busy", "--", "wc", "-l").Prints("0\n");
        var sinceChange = Stopwatch.StartNew();
        await Eventually.HoldsAsync(async () => await client.AddAsync("busy"u8.ToArray(), 1) > 0 && watch.Out != "0\n");
        sinceChange.ElapsedMilliseconds.ShouldBeGreaterThan(150);
    }

    [Test]
    public void A_failed_run_is_repeated_and_need_not_read_its_input()
    {
        var mark = _cluster.PathOf("mark");
        Kvctl.RunWithInput(Socket, new byte[200_000], "--timeout", "30s", "put", "failing/large", "-").ExitCode.ShouldBe(0);
        using var watch = Watch("failing/", $"[ -e '{mark}' ] && echo good && exit; touch '{mark}'; exit 3");
        watch.Prints("good\n").Prints("'sh' exited with status 3; it runs again in 1");
    }

    [Test]
    public void A_repeated_add_and_its_outcome_give_the_first_sum()
    {
        var id = $"{DateTimeOffset.UtcNow.AddMinutes(10).ToUnixTimeMilliseconds()}:add";
        Run("add", "{n}").ShouldBe("1\n");
        for (var i = 0; i < 2; i++) Run("add", "{n}", "-5", "--request-id", id).ShouldBe("-4\n");
        Run("outcome", id, "--key", "{n}").ShouldEndWith(", sum -4\n");

        var lines = Batch("{'op':'check','key':'{n}','if_present':true} {'op':'add','key':'{n}','value':10} {'op':'delete','key':'{n}x'}", "--print-old");
        lines[1].ShouldEndWith("\"sum\":\"6\",\"previous\":{\"utf8\":\"-4\"}}");
        lines[2].ShouldEndWith("\"existed\":false,\"previous\":null}");
        Run("put", "{n}", "text", "--if-present", "--print-old").ShouldBe("6\n");
        foreach (var words in (string[][])[["add", "{n}"], ["add", "{n}x", "--if-present"], ["delete", "{n}x", "--if-present"]])
            _cluster.Operate(["--timeout", "30s", .. words]).ExitCode.ShouldBe(4);
    }

    [Test]
    public async Task Reads_and_commands_see_a_leased_record_and_an_export_leaves_it_out()
    {
        await using var client = await KvClient.ConnectAsync(new KvClientOptions { Endpoints = [Socket], Timeout = TimeSpan.FromSeconds(30) });
        await using var lease = await client.GrantAsync("leased/a"u8.ToArray(), TimeSpan.FromMinutes(5));
        await client.PutAsync(lease.Name, "1"u8.ToArray(), new WriteOptions { Lease = lease.Id });
        Run("put", "leased/b", "2");

        foreach (var read in (string[])["get", "scan"]) Run(read, "leased/a", "--quorum", "--json").ShouldContain($"\"lease\":\"{lease.Id:x16}\"");
        var export = _cluster.Operate("export", "leased/");
        export.Json.GetProperty("key").GetProperty("utf8").GetString().ShouldBe("leased/b");
        export.Error.ShouldContain("left out 1 record with a lease");
        using var watch = Watch("leased/", Show).Prints("run: leased/a=1 leased/b=2\n");
        await lease.RevokeAsync();
        watch.Prints("run: leased/b=2\n");
    }

    [Test]
    [Slow]
    public void A_watch_survives_a_stop_of_all_nodes_and_a_command_waits_for_their_start()
    {
        using var cluster = new KvdCluster(ClusterOptions.Failover);
        Kvctl.Run(cluster.Endpoints, "--timeout", "30s", "put", "k", "1").ExitCode.ShouldBe(0);
        using var printing = BackgroundProcess.Kvctl(cluster.Endpoints, "--timeout", "30s", "watch", "k").Prints("synced\n");
        foreach (var node in cluster.Nodes) node.Kill();
        using var running = BackgroundProcess.Kvctl(cluster.Endpoints, "watch", "k", "--", "sh", "-c", Show).Prints("waiting for the cluster");
        printing.Prints("stale\t");
        running.Out.ShouldBeEmpty();

        KvdProcess.Start(cluster.Nodes);
        running.Prints("run: k=1\n");
        Eventually.Holds(() => printing.Out.EndsWith("synced\n", StringComparison.Ordinal));
        Kvctl.Run(cluster.Endpoints, "--timeout", "30s", "put", "k", "2").ExitCode.ShouldBe(0);
        printing.Prints("put\tk\t2\n");
        running.Prints("run: k=2\n");
    }

    private BackgroundProcess Watch(string prefix, string script) =>
        BackgroundProcess.Kvctl(Socket, "watch", prefix, "--settle", "10ms", "--", "sh", "-c", script);

    private string Run(params string[] words) => Output(_cluster.Operate(["--timeout", "30s", .. words]));

    private string[] Batch(string operations, params string[] options) =>
        Output(Kvctl.RunWithInput(Socket, Encoding.UTF8.GetBytes(operations.Replace('\'', '"')), ["--timeout", "30s", "batch", "-", .. options])).Split('\n');

    private static string Output(ProcessResult result)
    {
        result.ExitCode.ShouldBe(0, result.ToString());
        return result.Out;
    }
}
