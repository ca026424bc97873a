using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Services;

[NonParallelizable]
internal sealed class ServiceTokenTests
{
    private SecuredCluster _cluster = null!;
    private string _token = "";

    [OneTimeSetUp]
    public void Start()
    {
        _cluster = new SecuredCluster("--secured");
        _token = _cluster.LineOf("token", "create", "app", "--role", "write", "--prefix", "app/");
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
    }

    [Test]
    public void A_revoked_token_leaves_the_command_of_exec_running()
    {
        var token = _cluster.LineOf("token", "create", "brief", "--role", "read");
        using var service = BackgroundProcess.Kvctl(token, "exec", "--env", "none/", "--restart-on-change", "--", "sh", "-c", "echo running; read line")
            .Prints("running\n");
        _cluster.Operate("token", "revoke", "brief", "--timeout", "30s").ExitCode.ShouldBe(0);
        service.Prints("changes no longer restart it").Type("\n");
        service.End().ExitCode.ShouldBe(0);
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
}
