using System.Globalization;
using System.Text.RegularExpressions;
using KvStore.Protocol.Hosting;
using Microsoft.Extensions.Configuration;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Services;

/// <summary>What `kvctl services` shows of each kind of service.</summary>
[Parallelizable]
internal sealed class ReportingTests : ServiceFixture
{
    public const string Verb = "read-settings";

    private const string Secret = "hunter2";

    private static string Prefix => SharedCluster.Prefix;

    private string Unwritable => Cluster.PathOf("missing/kvd");

    [Test]
    public void Exec_is_current_only_while_its_program_runs_with_the_records()
    {
        Put("A", "1");
        Put("folder/", "");
        using var service = Exec("trap 'echo stopping; read x; exit' TERM; echo start $A; sleep 600 & wait");
        service.Prints("start 1\n");
        Shows("current: ");
        Put("A", "1");
        Shows("current: ");
        Put("LD_PRELOAD", Secret);
        Shows("rejected: a key is refused; changed: .*LD_PRELOAD");
        Run("delete", "--prefix", Prefix).ExitCode.ShouldBe(0);
        Shows("behind: no key is left under .*; if that is intended, restart the service");
        Put("A", "2");
        Shows("trial: it has the turn");
        service.Prints("stopping\n").Type("\n");
        Shows("current: ");
        service.Prints("start 2\n").Signal(BackgroundProcess.SigTerm);
        Shows("trial: it is stopping");
        service.Type("\n");
        Shows("stopped: .*");
        service.End().Out.ShouldBe("start 1\nstopping\nstart 2\nstopping\n");
    }

    [Test]
    public void A_service_has_one_connection_to_each_node()
    {
        Put("a/A", "1");
        Put("b/B", "1");
        using var service = Start(
            "exec", "--env", $"{Prefix}a/", "--env", $"{Prefix}b/", "--restart-on-change", "--trial", "1s",
            "--rolling", $"turn-{Prefix}", "--", "sh", "-c", "echo start; exec sleep 600");
        service.Prints("start\n");
        Shows("current: ");
        var sockets = new DirectoryInfo($"/proc/{service.Id}/fd").GetFiles().Select(fd => fd.LinkTarget).ToHashSet();

        // A table that changes while it is read may repeat a line.
        var remotes = Directory.GetFiles("/proc/net", "tcp*").SelectMany(File.ReadLines)
            .Select(line => line.Split(' ', StringSplitOptions.RemoveEmptyEntries))
            .Where(fields => sockets.Contains($"socket:[{fields[9]}]")).DistinctBy(fields => fields[9])
            .Select(fields => fields[2]).ToList();
        remotes.ShouldNotBeEmpty();
        remotes.ShouldBeUnique();
    }

    [Test]
    [Slow]
    public void Exec_rejects_values_and_is_current_after_their_undo()
    {
        string[] file = ["--fallback", Cluster.PathOf("reporting")];
        Put("A", "1");
        Run(["exec", "--env", Prefix, .. file, "--", "true"]).ExitCode.ShouldBe(0);
        Put("A", Secret);
        using var service = Exec("echo start; [ $A = 1 ] || exit 3; read x; exit 4", "3s", file);
        Shows("rejected: exited with 3; changed: A");
        Put("A", "1");
        Shows("current: ");
        service.Type("\n");
        Shows("exited: exited with 4");
        service.End().Out.ShouldBe("start\nstart\nstart\nstart\n");
    }

    [TestCase("exit 3", "exited with 3")]
    [TestCase("exit 0", "exited with 0")]
    [TestCase("kill $$", "was ended by signal 15")]
    public void An_end_in_the_trial_of_a_change_is_a_failure_that_ends_a_wait(string end, string failure)
    {
        Put("A", "1");
        using var service = Exec($"echo $A; [ $A = 1 ] || {end}; read x", "3s");
        Shows("current: ");
        Put("A", "2");
        var wait = Run("services", Prefix, "--ignore-lost", "--wait", "1h");
        wait.Out.ShouldMatch($"(?s)rejected +{failure}; changed: A.*1 service has failed");
        service.Prints("1\n2\n1\n2\n1\n");
    }

    [Test]
    public void A_program_that_is_asked_to_stop_in_its_trial_has_not_failed(
        [Values(BackgroundProcess.SigTerm, BackgroundProcess.SigQuit)] int signal)
    {
        Put("A", "1");
        using var service = Exec("trap 'exit 0' TERM QUIT; echo start $A; while :; do sleep 0.1; done", "5s");
        Shows("current: ");
        Put("A", "2");
        service.Prints("start 2\n").Signal(signal);
        service.End().ExitCode.ShouldBe(0);
        Shows("stopped: .*");
    }

    [Test]
    public void A_report_has_the_whole_host_name_and_the_time_left_of_a_trial()
    {
        if (!Environment.IsPrivilegedProcess) Assert.Ignore("a host name of its own needs root");
        Put("A", "1");
        using var service = new BackgroundProcess(
            "unshare", "--uts", "sh", "-c", "hostname app.east.example.com && exec \"$@\"", "sh", "kvctl",
            "--endpoints",
            Cluster.Endpoints, "exec", "--env", Prefix, "--restart-on-change", "--trial", "1h", "--", "sleep", "600");
        Shows("trial: its trial ends within .*");
        Run("services", Prefix).Out.ShouldContain(" app.east.example.com ");
    }

    [Test]
    public void A_service_with_too_many_prefixes_warns_that_it_is_not_listed()
    {
        var prefixes = Enumerable.Range(0, 3)
            .SelectMany(i => (string[])["--env", $"{Prefix}{i}{new string('p', 1_400)}/"]);
        var run = Run(["exec", .. prefixes, "--restart-on-change", "--yes", "--", "true"]);
        run.Error.ShouldContain("'kvctl services' will not list this service");
        run.ExitCode.ShouldBe(0);
    }

    [Test]
    [Parallelizable]
    public void The_log_and_check_name_a_run_that_has_held_back_a_change_for_a_minute()
    {
        using var service = Start("watch", Prefix, "--", "sh", "-c", "echo running; exec sleep 600").Prints("running");
        Put("A", "1");
        service.Prints("has held back a change for over");
        Shows("behind: a run of its command has held back a change .*");
        Eventually.Holds(() => Run("check"), check => check.Out.Contains("has held back", StringComparison.Ordinal));
    }

    [TestCase("LD_PRELOAD", "true", "a key is refused")]
    [TestCase("folder/", "true", "its prefixes have no keys")]
    [TestCase("A", $"missing --password {Secret}", "cannot start the program")]
    public void A_start_that_fails_is_reported(string key, string program, string reason)
    {
        Put(key, key.EndsWith('/') ? "" : Secret);

        // kvctl gives the report only a second, so this restarts it as systemd would.
        Shows($"exited: {reason}", () => Run("exec", "--env", Prefix, "--restart-on-change", "--", program));
    }

    [Test]
    [Slow]
    public void Watch_is_current_after_a_good_run_and_rejects_after_three_failed_ones()
    {
        Put("A", "1");
        using var service = Start("watch", Prefix, "--", "sh", "-c", $"! grep -q {Secret} && echo applied");
        Shows("current: ");
        Put("A", "1");
        Shows("current: ");
        Put("A", Secret);
        Shows("rejected: exited with 1");
        service.Prints("it runs again in 4 s");
        Put("A", "2");
        Shows("current: ");
        service.Signal(BackgroundProcess.SigTerm);
        Shows("stopped: .*");
        service.End().Out.ShouldBe("applied\napplied\n");
    }

    [Test]
    public void The_provider_reports_each_reload_and_a_failed_save()
    {
        Put("A", "1");
        using (var settings = Configure())
        {
            Shows("current: cannot write its fallback file");
            Put("A", Secret);
            Shows("rejected: the settings are not valid; changed: '.*A'; cannot write.*");
            Run("delete", $"{Prefix}A").ExitCode.ShouldBe(0);
            Shows("behind: no key is left.*");
            using var callback =
                settings.GetReloadToken().RegisterChangeCallback(_ => throw new IOException(Secret), null);
            Put("A", "2");
            Shows("rejected: the program has failed to reload.*");
            Put("A", "3");
            Shows("current: .*");
        }

        Shows("stopped: .*");
        Put("A", Secret);
        Shows("exited: the first load has failed", () => Should.Throw<FormatException>(() => Configure()));
    }

    [Test]
    public void A_program_without_a_host_reports_the_signal_that_ends_it()
    {
        Put("A", "1");
        using var program = new BackgroundProcess(
            "dotnet", GetType().Assembly.Location, Verb, Cluster.Endpoints, Prefix);
        Shows("current: ");
        program.Signal(BackgroundProcess.SigTerm);
        program.End().ExitCode.ShouldBe(143);
        Shows("stopped: .*");
    }

    /// <summary>That program. It runs until its input ends.</summary>
    public static int RunProgram(string connection, string prefix)
    {
        _ = new ConfigurationBuilder().AddKvd(prefix, connection).Build();
        return Console.In.Read();
    }

    private ConfigurationRoot Configure() => (ConfigurationRoot)new ConfigurationBuilder()
        .AddKvd(
            Prefix, new FileInfo(Unwritable), next => _ = int.Parse(next["A"]!, CultureInfo.InvariantCulture),
            Cluster.Endpoints, onProblem: _ => { })
        .Build();

    private BackgroundProcess Exec(string script, string trial = "10ms", params string[] options) => Start([
        "exec", "--env", Prefix, "--restart-on-change", "--trial", trial, .. options,
        "--", "sh", "-c", script, Secret]);

    private void Put(string name, string value) => Run("put", Prefix + name, value).ExitCode.ShouldBe(0);

    private void Shows(string row, Action? start = null) => Eventually.Holds(
        () =>
        {
            start?.Invoke();
            var run = Run("services", Prefix, "--json");
            run.Out.ShouldNotContain(Secret);
            return string.Join('\n', run.Json.GetProperty("services").EnumerateArray()
                .Select(service => $"{service.GetProperty("state")}: {service.GetProperty("detail")}"));
        },
        rows => Regex.IsMatch(rows, $"^{row}$", RegexOptions.Multiline));
}
