using KvStore.Daemon.Ctl.Shared.Queries;
using KvStore.Daemon.Ctl.Tokens;
using KvStore.Protocol.Client;
using KvStore.Tests.Daemon.Ctl;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Services;

[Parallelizable]
internal sealed class ServiceTokenTests
{
    private KvdCluster _cluster = null!;
    private string _token = "";

    [OneTimeSetUp]
    public void Start()
    {
        _cluster = new KvdCluster(ClusterOptions.Secured);
        _token = _cluster.OutputOf("token", "create", "app", "--role", "write", "--prefix", "app/");
    }

    [OneTimeTearDown]
    public void Stop() => _cluster.Dispose();

    [TestCase("lock app/a")]
    [TestCase("run-once app/b --every 1h")]
    [TestCase("register app/c value")]
    public void A_token_works_within_its_prefix_also_for_a_nested_kvctl(string line)
    {
        var words = line.Split(' ');
        var result = Kvctl.Run(_token, ["--timeout", "30s", .. words, "--", KvdBinary.Ctl, "get", words[1], "--quorum", "--timeout", "30s"]);
        result.ExitCode.ShouldBe(0, result.ToString());
    }

    [Test]
    public void A_token_file_reaches_a_nested_kvctl_in_another_directory()
    {
        File.WriteAllText(_cluster.PathOf("token"), $"{_token}\n");
        _cluster.Operate("put", "app/env/NAME", "app/env/NAME", "--timeout", "30s").ExitCode.ShouldBe(0);
        using var shell = new BackgroundProcess("KVCTL_ENDPOINTS=/nonexistent", "sh", "-c",
            $"cd {_cluster.PathOf("")}; kvctl --token-file token exec --env app/env/ -- sh -c 'cd /; kvctl get $NAME --timeout 30s'");
        shell.End().Out.ShouldBe("app/env/NAME\n", shell.Error);
        shell.Error.ShouldNotContain("is empty");
    }

    [Test]
    public void A_revoked_token_stops_the_commands_of_exec_and_watch()
    {
        var token = _cluster.OutputOf("token", "create", "brief", "--role", "read", "--all-keys");
        string[] command = ["--", "sh", "-c", "trap 'echo stopped; exit 0' TERM; sleep 600 & echo running; wait"];
        using var service =
            BackgroundProcess.Kvctl(token, ["exec", "--env", "none/", "--restart-on-change", "--yes", .. command]);
        using var script = BackgroundProcess.Kvctl(token, ["watch", "none/", .. command]).Prints("running\n");
        service.Prints("running\n");
        _cluster.Operate("token", "revoke", "brief", "--timeout", "30s").ExitCode.ShouldBe(0);
        foreach (var ended in new[] { service.End(), script.End() })
            (ended.ExitCode, ended.Out).ShouldBe((7, "running\nstopped\n"), ended.Error);
    }

    [TestCase("unanswered", "")]
    [TestCase("forced --yes", "")]
    [TestCase("scripted", null)]
    public async Task Revoking_a_token_in_use_meets_no_obstacle(string line, string? answer)
    {
        var name = line.Split(' ')[0];
        var options = KvClientOptions.Parse(_cluster.TokenFor(name));

        // The client is connected to another node than kvctl.
        await using var client = await KvClient.ConnectAsync(
            options with { Endpoints = [_cluster["n3"].Endpoint], CoordinatorOnly = true });
        var run = await RevokeAsync(answer, line);
        (run.Code, run.Error).ShouldBe((0, ""));
        _cluster.OutputOf("token", "list").ShouldNotContain($"{name}/");
    }

    [Test]
    public async Task Revoking_an_unused_or_missing_token_does_not_warn()
    {
        _cluster.TokenFor("unused");
        foreach (var line in (string[])["unused", "unused --if-present"])
        {
            var run = await RevokeAsync("", line);
            (run.Code, run.Error).ShouldBe((0, ""));
        }
    }

    [TestCase("KVCTL_ENDPOINTS")]
    [TestCase("KVCTL_TOKEN_FILE")]
    public async Task An_empty_variable_does_not_fall_back_to_the_credential(string variable)
    {
        await File.WriteAllTextAsync(_cluster.PathOf("kvd"), _token);
        var environment = new Dictionary<string, string> { ["CREDENTIALS_DIRECTORY"] = _cluster.PathOf("") };
        (await RunAsync(null, "put app/e/1 v")).Code.ShouldBe(0);
        environment[variable] = "";
        foreach (var line in (string[])["put app/e/1 changed", "get app/e/1", "delete --prefix app/e/ --yes"])
        {
            foreach (var answer in (string?[])[null, "yes\n"])
            {
                var run = await RunAsync(answer, line);
                (run.Code, run.Out).ShouldBe((2, ""), line);
                run.Error.ShouldStartWith($"kvctl: {variable} is set but empty");
            }
        }

        _cluster.OutputOf("get", "app/e/1").ShouldBe("v");

        Task<CtlRun> RunAsync(string? answer, string line) =>
            CtlRun.AnsweringAsync(answer, line.Split(' '), environment);
    }

    [TestCase("exec --env other/")]
    [TestCase("lock other/a")]
    [TestCase("run-once other/b --every 1h")]
    [TestCase("register app/d value other/c value")]
    public void Outside_its_prefix_the_command_does_not_start(string line)
    {
        var result = Kvctl.Run(_token, ["--timeout", "30s", .. line.Split(' '), "--", "echo", "started"]);
        (result.ExitCode, result.Out).ShouldBe((7, ""), result.Error);
        _cluster.Operate("get", "app/d", "--quorum").ExitCode.ShouldBe(3);
    }

    private Task<CtlRun> RevokeAsync(string? answer, string line) =>
        CtlRun.AnsweringAsync(answer, ["--endpoints", _cluster["n1"].LocalSocket, "token", "revoke", .. line.Split(' ')], []);
}
