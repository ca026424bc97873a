using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.Services;

/// <summary>Mistakes in the commands that run a child show before kvctl connects or waits.</summary>
internal sealed class ServiceCommandLineTests
{
    [TestCase("lock k", 2, "'lock' needs -- CMD")]
    [TestCase("lock k --", 2, "a command must follow --")]
    [TestCase("lock -- true", 2, "'lock' needs KEY")]
    [TestCase("lock k sleep 5", 2, "unknown argument 'sleep'; put -- before the command to run")]
    [TestCase("lock k --ttl 1s -- true", 2, "--ttl: '1s' is not a duration from 2s to 30d")]
    [TestCase("lock k --wait 5 -- true", 2, "--wait: '5' is not 0 or a duration")]
    [TestCase("lock k --evict -- true", 2, "--evict runs no command")]
    [TestCase("lock k --evict --wait 0", 2, "--evict and --wait cannot be used together")]
    [TestCase("run-once k -- true", 2, "--every is missing")]
    [TestCase("run-once k --every 1h", 2, "'run-once' needs -- CMD")]
    [TestCase("register k -- true", 2, "'k' has no VALUE")]
    [TestCase("register k v k w -- true", 2, "'k' is listed twice")]
    [TestCase("register k v", 2, "'register' needs -- CMD")]
    [TestCase("exec -- true", 2, "--env is missing")]
    [TestCase("exec --env a/", 2, "'exec' needs -- CMD")]
    [TestCase("exec --env a/ --allow LD_* -- true", 2, "'LD_*' is not the name of one variable")]
    [TestCase("exec --env a/ --settle 1s -- true", 2, "--settle works only with --restart-on-change")]
    [TestCase("exec --env a/ --fallback f --trial 1s -- true", 2, "--trial works only with --restart-on-change")]
    [TestCase("exec --env a/ --restart-on-change --trial 1s --wait 0 -- true", 8, "unreachable")]
    [TestCase("exec --env a/ --fallback f --consistency strong -- true", 2, "remove --consistency strong")]
    [TestCase("exec --env a/ --rolling k -- true", 2, "--rolling works only with --restart-on-change")]
    [TestCase("exec --env a/ --check true -- true", 2, "--check works only with --restart-on-change")]
    [TestCase("exec --env a/ --restart-on-change --check  -- true", 2, "--check needs a URL")]
    [TestCase("exec --env a/ --env b/ --restart-on-change --rolling b/k -- true", 2, "the key of --rolling is watched")]
    [TestCase("exec --env a/ --restart-on-change --rolling  -- true", 2, "--rolling needs a key")]
    [TestCase("exec --env a/ --restart-on-change --rolling a --wait 0 -- true", 8, "unreachable")]
    [TestCase("watch a/ --rolling k", 2, "give one after --")]
    [TestCase("watch --key k --rolling k -- true", 2, "the key of --rolling is watched")]
    [TestCase("sync f a/ --undo-on-failure", 2, "--undo-on-failure works only with --wait")]
    [TestCase("sync f a/ --min 3", 2, "--min works only with --wait")]
    [TestCase("sync f a/ --wait 1m --plan", 2, "--wait and --plan cannot be used together")]
    [TestCase("services --service  --min 1", 2, "--service is empty")]
    [TestCase("exec --env a/ --fallback f/ -- true", 2, "--fallback needs the path of a file")]
    [TestCase("exec --env a/ --fallback /nonexistent/f --wait 0 -- true", 8, "unreachable")]
    [TestCase("exec --env a/ --wait 0 -- true", 8, "unreachable")]
    [TestCase("lock k -- no-such-program --help", 127, "cannot run 'no-such-program': not found in PATH")]
    [TestCase("lock k --value -- -- /no/such/program", 127, "cannot run '/no/such/program': no such file")]
    [TestCase("register k v -- /etc/passwd", 126, "it is not an executable file")]
    [TestCase("run-once k --every 1h -- /etc", 126, "it is not an executable file")]
    public async Task A_mistake_is_named(string line, int code, string message)
    {
        var run = await CtlRun.OfAsync(["--endpoints", "/nonexistent/kvd.sock", .. line.Split(' ')]);
        (run.Code, run.Out).ShouldBe((code, ""), run.Error);
        run.Error.ShouldContain(message);
    }
}
