using System.Net;
using System.Net.Sockets;
using NUnit.Framework;
using Shouldly;
using static KvStore.Tests.Processes.BackgroundProcess;

namespace KvStore.Tests.Processes.Services;

/// <summary>`--check` of `exec` and `register`.</summary>
[Parallelizable(ParallelScope.All)]
internal sealed class HealthCheckTests : ServiceFixture
{
    private static string Prefix => SharedCluster.Prefix;

    private string Marker => Cluster.PathOf($"check-{TestContext.CurrentContext.Test.ID}");

    [TestCase("[ \"$A\" = '$(false) 1' ] && [ -z \"$NOTIFY_SOCKET$LISTEN_FDS\" ]")]
    [TestCase("[ $no_proxy = .example.com,localhost,127.0.0.1,::1 ] && [ $NO_PROXY = $no_proxy ]")]
    [TestCase("head -c 20000000 /dev/zero; head -c 20000000 /dev/zero >&2")]
    [TestCase("[ -z \"$(cat)\" ]")]
    [TestCase("echo >> $MARKER; [ $(wc -l < $MARKER) -ge 3 ]")]
    public void A_check_that_succeeds_passes_the_trial_and_leaves_the_streams_alone(string check)
    {
        using var service = Exec(check);
        service.Type("typed\n");
        Shows("current");
        service.Prints("running typed\n").Out.ShouldBe("running typed\n");
    }

    [Test]
    public void What_a_check_leaves_behind_is_killed()
    {
        using var service = Exec("sleep 600 & echo $! > $MARKER; setsid sleep 600 & echo $! >> $MARKER");
        Shows("current");
        Pids()[..2].ShouldAllBe(pid => StateOf(pid) == null);
    }

    [Test]
    public void A_check_times_out_and_dies_with_kvctl()
    {
        using var service = Exec("echo $$ >> $MARKER; exec sleep 600").Prints("the check timed out");
        var pids = Eventually.Holds(Pids, all => all.Length == 2);
        IsAlive(pids[0]).ShouldBeFalse();
        service.Signal(SigKill);
        Eventually.Holds(() => !IsAlive(pids[1]), TimeSpan.FromSeconds(4));
    }

    [TestCase("crul localhost", "exited with 127", "crul: not found")]
    [TestCase("[ -e $MARKER ] || { echo \"no $A\" >&2; exit 7; }", "exited with 7", "no $(false) 1")]
    public void A_failing_check_keeps_no_program_down_and_reports_none_of_its_output(
        string check, string failure, string error)
    {
        using var service = Exec(check);
        Shows($"rejected  the check {failure} for 3 s (see --trial)\n");
        service.Error.Split('\n').Count(line => line.EndsWith(error, StringComparison.Ordinal))
            .ShouldBe(1, service.Error);
        File.Exists($"{Marker}.fallback").ShouldBeFalse();
        service.Type("typed\n");
        service.Prints("running typed\n");
        if (failure.EndsWith("127", StringComparison.Ordinal)) return;
        File.WriteAllText(Marker, "");
        Shows("current");
    }

    [Test]
    public void A_check_that_fails_after_the_trial_changes_only_the_report()
    {
        File.WriteAllText(Marker, "");
        using var service = Exec("test -e $MARKER");
        Shows("current");
        File.Delete(Marker);
        Shows("rejected  the check exited with 1 after its trial");
        Eventually.Holds(() => Run("check").Out, line => line.Contains("fail their health check"));
        File.WriteAllText(Marker, "");
        Shows("current");
        service.Error.ShouldNotContain("stopping");
    }

    [Test]
    public void A_registered_program_gets_its_signal_only_after_its_record_is_gone([Values] bool isChecked)
    {
        using var service = Start([
            "register", Key, "up", .. isChecked ? (string[])["--check", "true"] : [], "--", "sh", "-c",
            $"trap 'kvctl get {Key} --quorum; exit $?' TERM; echo running; sleep 600 & wait"]).Prints("running");
        WaitForValue(Key, "up");
        service.Signal(SigTerm);
        service.End().ExitCode.ShouldBe(3);
    }

    [Test]
    public void A_stop_during_the_first_registration_ends_with_the_status_of_the_program()
    {
        using var silent = new TcpListener(IPAddress.Loopback, 0);
        silent.Start();
        using var service = BackgroundProcess.Kvctl(
            $"{silent.LocalEndpoint}", "register", Key, "up", "--timeout", "60s", "--check", "true", "--",
            "sh", "-c", "trap 'exit 7' TERM; echo running; sleep 600 & wait").Prints("running");
        Eventually.Holds(silent.Pending);
        service.Signal(SigTerm);
        service.End().ExitCode.ShouldBe(7);
    }

    [Test]
    public void The_wait_of_register_is_no_part_of_the_stop_timeout_above_it()
    {
        Run("put", $"{Prefix}env/A", "1").ExitCode.ShouldBe(0);
        using var service = Start(
            "exec", "--env", $"{Prefix}env/", "--restart-on-change", "--stop-timeout", "2s", "--",
            "kvctl", "register", Key, "up", "--",
            "sh", "-c", "trap 'echo flushed; exit' TERM; echo $A; sleep 600 & wait");
        service.Prints("1\n");
        Run("put", $"{Prefix}env/A", "2").ExitCode.ShouldBe(0);
        service.Prints("2\n").Out.ShouldBe("1\nflushed\n2\n");
    }

    [Test]
    public void A_record_exists_while_the_check_succeeds_and_until_the_stop_begins()
    {
        using var service = Start(
            "register", Key, "up", "--check", $"test -e {Marker}", "--", "sh", "-c", "trap '' TERM; read line");
        service.Prints("the check exited with 1");
        ValueOf(Key).ShouldBeNull();
        foreach (var value in (string?[])["up", null, "up"])
        {
            if (value is null) File.Delete(Marker);
            else File.WriteAllText(Marker, "");
            WaitForValue(Key, value);
        }

        service.Signal(SigTerm);
        WaitForValue(Key, null);
        service.Type("\n");
        service.End().ExitCode.ShouldBe(0);
    }

    [Test]
    public void A_checked_registration_outlasts_a_missing_right_and_ends_with_a_revocation()
    {
        var (cluster, name) = (SharedCluster.Secured, $"checked-{TestContext.CurrentContext.Test.ID}");
        using var service = BackgroundProcess.Kvctl(
            cluster.TokenFor(name), "register", Key, "up", "--check", "true", "--", "sleep", "600");
        service.Prints("cannot register the service");
        cluster.Done("token", "update", name, "--prefix", $"{name}/", "--prefix", Prefix);
        Eventually.Holds(() => cluster.Operate("get", Key).Out == "up\n");
        cluster.Done("token", "revoke", name);
        service.End().ExitCode.ShouldBe(7);
    }

    private int[] Pids() => File.Exists(Marker) ? [.. File.ReadAllLines(Marker).Select(int.Parse)] : [];

    private BackgroundProcess Exec(string check)
    {
        Run("put", $"{Prefix}A", "$(false) 1").ExitCode.ShouldBe(0);
        return new(
            $"MARKER={Marker}", "NOTIFY_SOCKET=/nonexistent", "LISTEN_FDS=0", "http_proxy=127.0.0.1:1",
            "no_proxy=.example.com", "kvctl", "--endpoints", Cluster.Endpoints, "exec", "--env", Prefix,
            "--restart-on-change", "--fallback", $"{Marker}.fallback", "--trial", "100ms", "--check", check,
            "--", "sh", "-c", "read line; echo running $line; exec sleep 600");
    }

    private void Shows(string text) =>
        Eventually.Holds(
            () => Run("services", Prefix).Out, table => table.Contains($"  {text}", StringComparison.Ordinal));
}
