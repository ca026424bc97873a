using System.Diagnostics;
using KvStore.Tests.Harness;
using KvStore.Tests.Processes;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Systemd;

/// <summary>
/// The guides' three commands as printed, with the default trial. That takes 20 minutes, mostly of waiting, so it
/// runs only when it is named. `DeployRun` has the same cases in a model.
/// </summary>
[TestFixture]
[Explicit("Waits for default trials, 20 minutes in all.")]
[TimeLimit(15 * 60)]
internal sealed class DefaultDeployTests
{
    private RollingFleet _fleet = null!;
    private string _before = "";

    private SystemdHost Operator => _fleet.Hosts[0];

    [OneTimeSetUp]
    public void Boot() => _fleet = new RollingFleet(options: "");

    [OneTimeTearDown]
    public void PowerOff() => _fleet?.Dispose();

    [SetUp]
    public void Reset()
    {
        foreach (var host in _fleet.Hosts) host.Run("echo 0 > /srv/start-time");
        _fleet.Reset();
        _before = Operator.Run("kvctl get {shop}/env/MODE --quorum");
    }

    [TestCase("late15", 2)]
    [TestCase("late25", 2)]
    [TestCase("sick", 1)]
    [TestCase("redirects", 1)]
    public void A_change_that_fails_within_30_s_reaches_one_instance_and_is_undone(string mode, int attempts)
    {
        Deploy(mode).Out.ShouldEndWith("undone. 3 services run the previous values.\n");
        _fleet.Restarted().ShouldHaveSingleItem().Run($"grep -c {mode} /var/cache/shop/starts").ShouldBe($"{attempts}");
        _fleet.AllServe(_before);
    }

    [Test]
    public void All_instances_recover_from_a_crash_after_45_s_without_an_undo()
    {
        Operator.Run("kvctl put {shop}/env/MODE late45");
        Await(() => _fleet.Hosts.All(host => host.Run("cat /var/cache/shop/starts")
                .StartsWith($"late45\n{_before}", StringComparison.Ordinal))
            && Operator.Try("kvctl services").Out.Contains("rejected", StringComparison.Ordinal));
        Await(() => _fleet.Hosts.All(host => host.Try("curl -fsS localhost:8080").Out == _before));
        Operator.Try("kvctl check").ExitCode.ShouldBe(1);
        Deploy(_before).ExitCode.ShouldBe(0);
    }

    [Test]
    public void A_change_that_breaks_a_second_service_is_undone()
    {
        Operator.Run("systemd-run --unit mail kvctl exec --env {shop}/env/ --restart-on-change -- "
            + "sh -c 'printenv MODE | grep -qv nomail && exec sleep infinity'");
        Eventually.Holds(() => Operator.Try("kvctl services --service mail").ExitCode == 0);
        Deploy("nomail", "3m --service shop").Out.ShouldEndWith("undone. 4 services run the previous values.\n");
        Operator.Run("systemctl stop mail");
    }

    [Test]
    public void The_rerun_of_a_killed_job_undoes_its_change()
    {
        var job = _fleet.Begin(RollingFleet.Deploy("sick"));
        Eventually.Holds(() => _fleet.Restarted().Length > 0);
        Operator.Run("pkill -KILL -f '^kvctl sync'");
        job.Result.Out.ShouldContain("To undo: ");
        Deploy("sick").Out.ShouldEndWith("undone. 3 services run the previous values.\n");
    }

    [TestCase(20, "3m")]
    [TestCase(90, "10m")]
    public void A_good_change_of_a_program_that_starts_slowly_is_confirmed(int seconds, string wait)
    {
        foreach (var host in _fleet.Hosts) host.Run($"echo {seconds} > /srv/start-time; systemctl restart shop");
        Await(() => Operator.Try("kvctl services --service shop --min 3 --wait 20s").ExitCode == 0);
        Deploy($"slow{seconds}", wait).ExitCode.ShouldBe(0);
    }

    [Test]
    public void With_a_generated_upstream_no_request_fails()
    {
        _fleet.Register();
        _fleet.Reset();
        foreach (var mode in (string[])["one", "two"]) Deploy(mode).ExitCode.ShouldBe(0);
        var requests = _fleet.Requests();
        (requests.Failed, requests.FailedPosts).ShouldBe((0, 0));
    }

    private static void Await(Func<bool> holds) => Eventually.Holds(holds, TimeSpan.FromMinutes(5));

    private ProcessResult Deploy(string mode, string wait = "3m")
    {
        var clock = Stopwatch.StartNew();
        var result = _fleet.Operate(RollingFleet.Deploy(mode, wait));
        TestContext.Progress.WriteLine($"{mode}: {clock.Elapsed.TotalSeconds:F0} s; {_fleet.Requests()}\n{result}");
        return result;
    }
}
