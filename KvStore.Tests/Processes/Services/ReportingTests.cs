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
        Shows("behind: no key is left under .*");
        Put("A", "2");
        Shows("trial: ");
        service.Prints("stopping\n").Type("\n");
        Shows("current: ");
        service.Prints("start 2\n").Signal(BackgroundProcess.SigTerm);
        Shows("trial: it is stopping");
        service.Type("\n");
        Shows("stopped: .*");
        service.End().Out.ShouldBe("start 1\nstopping\nstart 2\nstopping\n");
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

    [TestCase("LD_PRELOAD", "true", "a key is refused")]
    [TestCase("A", $"missing --password {Secret}", "cannot start the program")]
    public void A_start_that_fails_is_reported(string key, string program, string reason)
    {
        Put(key, Secret);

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
