using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Text;
using System.Text.RegularExpressions;
using KvStore.Protocol.Client;
using KvStore.Protocol.Fallback;
using KvStore.Protocol.Hosting;
using KvStore.Protocol.Messages;
using KvStore.Tests.Processes.Api;
using KvStore.Tests.Protocol.Fallback;
using Microsoft.Extensions.Configuration;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Services;

/// <summary>`kvctl exec` and the configuration provider, which read each other's fallback files.</summary>
[Parallelizable]
internal sealed class FallbackTests
{
    private const string Service = "echo start $A; [ $A != bad ] || exit 3; read status; exit $status";

    private KvdCluster _cluster = null!;
    private string _token = "";
    private string _path = "";

    private static string Prefix => SharedCluster.Prefix;

    private static string Name => $"fallback-{TestContext.CurrentContext.Test.ID}";

    private FallbackFile Store => new(_path, KvClientOptions.Parse(_token), [Encoding.UTF8.GetBytes(Prefix)], _ => { });

    private string? Saved => Store.Load()?.Records[0].Single().ValueText;

    [SetUp]
    public void UseSharedCluster() => Use(SharedCluster.Secured);

    [Test]
    public void Each_crash_brings_back_the_saved_values_and_after_two_their_own_crash_ends_kvctl()
    {
        Exec().Out.ShouldBe("1\n");
        using var service = Start(trial: "1h").Prints("start 1\n");
        Put("A", "bad");
        service.Prints("start 1\nstart bad\nstart 1\nstart bad\nstart 1\n");
        service.Prints("exited with status 3; changed: A\n").Type("5\n");
        (service.End().ExitCode, Saved).ShouldBe((5, "1"));
    }

    [Test]
    public void A_clean_exit_is_a_failure_only_of_the_command_line_that_has_proven_the_copy()
    {
        const string Piped = "{ echo start $A; [ $A != bad ] || exit 3; read status; } | cat";
        using (var first = Start(script: Piped)) Eventually.Holds(() => File.Exists($"{_path}.command"));
        Put("A", "bad");
        using (var job = Start(trial: "1h", "echo start $A"))
            (job.End().ExitCode, job.Out).ShouldBe((0, "start bad\n"));
        using var service = Start(trial: "1h", Piped).Prints("start bad\nstart 1\n");
        service.Prints("exited with status 0; changed: A");
    }

    [Test]
    public void A_job_that_has_outlasted_a_trial_is_not_repeated_when_it_gets_shorter()
    {
        const string Job = "echo start $A; [ $A = 2 ] || read line";
        using var first = Start(script: Job);
        Eventually.Holds(() => File.Exists($"{_path}.command"));
        first.Type("\n");
        first.End().ExitCode.ShouldBe(0);
        Put("A", "2");
        using var second = Start(trial: "1h", Job);
        (second.End().ExitCode, second.Out).ShouldBe((0, "start 2\n"));
    }

    [TestCase("env -u KVCTL_EXEC_SOCKET $LOCK & exec sleep 600", false)]
    [TestCase("exec timeout 1d $LOCK", true)]
    [TestCase("echo starting; $LOCK 2>&1 | cat", true)]
    [TestCase("exec kvctl register lock/up-$$ 1 -- $LOCK", true)]
    public void A_command_that_waits_for_a_lock_is_a_standby_behind_any_wrapper(string script, bool isStandby)
    {
        var (key, token) = ($"lock/{Name}", _cluster.OutputOf("token", "create", $"{Name}-lock", "--all-keys"));
        using var holder = BackgroundProcess.Kvctl(token, "lock", key, "--", "sh", "-c", "echo held; read x")
            .Prints("held");
        using var service = BackgroundProcess.Kvctl(
            token, "exec", "--env", Prefix, "--restart-on-change", "--fallback", _path, "--trial", "3s", "--",
            "sh", "-c", script.Replace("$LOCK", $"kvctl lock {key} -- sleep 600", StringComparison.Ordinal));
        var table = Eventually.Holds(
            () => _cluster.Operate("services", Prefix).Out,
            text => Regex.IsMatch(text, @"\nsh +\S+ +(current|.*standby)"));
        (table.Contains("standby", StringComparison.Ordinal), Saved).ShouldBe((isStandby, isStandby ? null : "1"));
    }

    [Test]
    public void A_standby_saves_what_the_holder_has_proven()
    {
        var (key, token) = ($"lock/{Name}", _cluster.OutputOf("token", "create", $"{Name}-lock", "--all-keys"));
        using var holder = Instance($"{_path}-holder").Prints("held");
        using var standby = Instance(_path);
        _cluster.Done("services", Prefix, "--min", "2", "--wait", "2m");
        (Saved, standby.Out).ShouldBe(("1", ""));

        BackgroundProcess Instance(string file) => BackgroundProcess.Kvctl(
            token, "exec", "--env", Prefix, "--restart-on-change", "--fallback", file, "--trial", "2s", "--",
            "kvctl", "lock", key, "--", "sh", "-c", "echo held; exec sleep 600");
    }

    [Test]
    public void A_crash_soon_after_the_trial_saves_the_previous_values_again()
    {
        using var service = Start();
        Eventually.Holds(() => Saved == "1");
        Put("A", "2");
        Eventually.Holds(() => Saved == "2");
        service.Type("3\n");
        service.Prints("start 1\nstart 2\nstart 1\nstart 2\n").Type("3\n");
        service.Prints("start 2\nstart 1\nstart 2\nstart 1\n");
        Saved.ShouldBe("1");
    }

    [Test]
    public void An_override_that_becomes_empty_is_dropped()
    {
        using var service = BackgroundProcess.Kvctl(
            _token, "exec", "--env", Prefix, "--env", $"{Prefix}host/", "--restart-on-change", "--trial", "10ms",
            "--", "sh", "-c", Service);
        _cluster.Done("services", Prefix, "--wait", "2m");
        Put("host/A", "2");
        service.Prints("start 2\n");
        _cluster.Done("delete", $"{Prefix}host/A");
        service.Prints("start 1\nstart 2\nstart 1\n");
    }

    [Test]
    public void A_standby_proves_no_values_until_it_has_the_lock()
    {
        var (key, token) = ($"lock/{Name}", _cluster.OutputOf("token", "create", $"{Name}-lock", "--all-keys"));
        using var holder = BackgroundProcess.Kvctl(token, "lock", key, "--", "sh", "-c", "echo held; read x")
            .Prints("held");
        using var standby = BackgroundProcess.Kvctl(
            token, "exec", "--env", Prefix, "--restart-on-change", "--fallback", _path, "--trial", "3s", "--",
            "kvctl", "lock", key, "--", "sleep", "600");
        Eventually.Holds(
            () => _cluster.Operate("services", Prefix), run => Regex.IsMatch(run.Out, "sleep .* standby: no holder"));
        Saved.ShouldBeNull();
        holder.Type("\n");
        _cluster.Done("services", Prefix, "--wait", "2m");
        Saved.ShouldBe("1");
    }

    [TestCase("put", "LD_PRELOAD", "--allow LD_PRELOAD")]
    [TestCase("delete", "A", "no key is left")]
    public void Exec_starts_with_the_copy_and_follows_the_repair(string verb, string key, string reason)
    {
        Configure().Dispose();
        _cluster.Done(verb == "put" ? [verb, Prefix + key, "x"] : [verb, Prefix + key]);
        var once = Exec();
        once.Out.ShouldBe("1\n");
        once.Error.ShouldMatch($"using the fallback copy of .*{reason}");
        using var service = Start().Prints("start 1\n");
        Put("A", "2");
        if (verb == "put") _cluster.Done("delete", Prefix + key);
        service.Prints("start 2\n").Prints("the cluster's values again").Out.ShouldBe("start 1\nstart 2\n");
        Eventually.Holds(() => Saved == "2");
    }

    [TestCase("bad", "validation has failed")]
    [TestCase(null, "no key is left")]
    public void The_provider_starts_with_the_copy_and_follows_the_repair(string? value, string reason)
    {
        Exec();
        _cluster.Done(value is null ? ["delete", $"{Prefix}A"] : ["put", $"{Prefix}A", value]);
        using var settings = Configure();
        (settings["A"], Saved).ShouldBe(("1", "1"));
        ProblemOf(settings).ShouldMatch($"{reason}.*using the fallback copy of .* old");
        Put("A", "2");
        Eventually.Holds(() => settings["A"] == "2" && Saved == "2" && ProblemOf(settings) == "");
    }

    [Test]
    public void A_copy_is_checked_again()
    {
        _cluster.Done("delete", $"{Prefix}A");
        Store.Save(FallbackFileTests.One($"{Prefix}A", "bad"));
        using (var settings = Configure()) settings["A"].ShouldBeNull();
        Store.Save(FallbackFileTests.One($"{Prefix}LD_PRELOAD", "hunter2"));
        var run = Exec();
        run.Error.ShouldMatch("ignoring the fallback file .*LD_PRELOAD");
        (run.Out + run.Error).ShouldNotContain("hunter2");
    }

    [Test]
    public void An_unwritable_file_is_only_a_warning()
    {
        _path += "/missing/kvd";
        var run = Exec();
        run.Out.ShouldBe("1\n");
        run.Error.ShouldMatch("cannot write the fallback file .*CacheDirectory=");
        using var settings = Configure();
        settings["A"].ShouldBe("1");
    }

    [Test]
    public void A_token_without_the_right_deletes_the_copy_only_if_it_has_had_it()
    {
        var (own, paths) = (_token, (string[])[_path, $"{_path}-provider"]);
        Exec();
        _path = paths[1];
        Configure().Dispose();
        _cluster.Done("token", "update", Name, "--prefix", "other/", "--yes");
        var other = _cluster.OutputOf("token", "create", $"{Name}-narrow", "--role", "read", "--prefix", "other/");
        foreach (var token in (string[])[other, own])
        {
            (_token, _path) = (token, paths[0]);
            Exec().ExitCode.ShouldBe(7);
            _path = paths[1];
            Should.Throw<KvException>(() => Configure()).Code.ShouldBe(KvError.Unauthorized);
            paths.Count(File.Exists).ShouldBe(token == own ? 0 : 2);
        }
    }

    [Test]
    public void A_start_drops_an_emptied_override_and_a_job_spares_the_proven_values()
    {
        Put("host/A", "2");
        string[] exec = ["exec", "--env", Prefix, "--env", $"{Prefix}host/", "--fallback", _path];
        using var service = BackgroundProcess.Kvctl(
            _token, [.. exec, "--restart-on-change", "--trial", "10ms", "--", "sh", "-c", Service]);
        Eventually.Holds(() => File.Exists(_path));
        service.Kill();
        var proven = File.ReadAllBytes(_path);
        _cluster.Done("delete", $"{Prefix}host/A");
        Kvctl.Run(_token, [.. exec, "--", "printenv", "A"]).Out.ShouldBe("1\n");
        File.ReadAllBytes(_path).ShouldBe(proven);
    }

    [Test]
    [Slow]
    public void The_time_in_which_workers_outlive_the_program_is_no_part_of_its_trial()
    {
        var run = Kvctl.Run(
            _token, "exec", "--env", Prefix, "--restart-on-change", "--fallback", _path, "--trial", "2800ms",
            "--", "sh", "-c", "trap '' TERM; sleep 600 & exit 3");
        (run.ExitCode, Saved).ShouldBe((3, null));
    }

    [Test]
    [Slow]
    public void A_failed_save_is_repeated()
    {
        var folder = _path;
        _path = $"{folder}/exec";
        using var service = Start().Prints("cannot write the fallback file");
        _path = $"{folder}/provider";
        using var settings = Configure();
        Directory.CreateDirectory(folder);
        service.Prints("can be written again");
        Eventually.Holds(() => Saved == "1" && File.Exists($"{folder}/exec"));
    }

    [Test]
    [Slow]
    public void The_refusal_of_a_new_cluster_is_an_outage_until_its_restore()
    {
        using var cluster = new KvdCluster(ClusterOptions.Static).Start();
        Use(cluster);
        cluster.Done("snapshot", "save", cluster.PathOf("backup"));
        Put("A", "2");
        using var service = Start().Prints("start 2\n");
        using var running = Configure();
        cluster.Destroy();
        cluster.Start().Done("token", "create", "grafana", "--role", "monitor");
        service.Prints("a new cluster answers, and refuses the token");
        Eventually.Holds(
            () => ProblemOf(running), problem => problem.Contains("refuses the token", StringComparison.Ordinal));
        using (var started = Configure()) (Exec().Out, started["A"], Saved).ShouldBe(("2\n", "2", "2"));

        cluster.Done("snapshot", "restore", cluster.PathOf("backup"));
        service.Prints("start 2\nstart 1\n");
        Eventually.Holds(() => running["A"] == "1" && Saved == "1");
        cluster.Done("token", "revoke", Name);
        service.End().ExitCode.ShouldBe(7);
        File.Exists(_path).ShouldBeFalse();
    }

    [Test]
    public void A_revoked_token_deletes_the_copy_of_a_running_provider()
    {
        using var settings = Configure();
        Saved.ShouldBe("1");
        _cluster.Done("token", "revoke", Name);
        Eventually.Holds(() => !File.Exists(_path));
        settings["A"].ShouldBe("1");
    }

    [Test]
    [Slow]
    public void Nodes_that_hang_do_not_prevent_the_start()
    {
        Exec();
        var nodes = Enumerable.Range(0, 8).Select(_ => new TcpListener(IPAddress.Loopback, 0)).ToList();
        try
        {
            nodes.ForEach(node => node.Start());
            _token = Regex.Replace(_token, "@[^/]*/", $"@{string.Join(',', nodes.Select(node => node.LocalEndpoint))}/");
            var run = Exec(timeout: "300ms");
            run.Out.ShouldBe("1\n");
            run.Error.ShouldContain("the cluster is unavailable: no answer within 900 ms");
            using var settings = Configure();
            settings["A"].ShouldBe("1");
        }
        finally
        {
            nodes.ForEach(node => node.Dispose());
        }
    }

    [Test]
    [Slow]
    public void A_retired_key_is_an_outage()
    {
        using var cluster = new KvdCluster(ClusterOptions.Secured);
        Use(cluster);
        using var service = Start().Prints("start 1\n");
        Put("A", "2");
        Eventually.Holds(() => Saved == "2");
        using var running = Configure();
        cluster.Done("cluster", "rotate-key");
        cluster.Done("cluster", "rotate-key", "--finish", "--force");

        // The advice follows only after the first watch has ended.
        service.Prints("no longer has the key of this connection string; ask the operator");
        Eventually.Holds(() => ProblemOf(running), problem => problem.Contains("the key", StringComparison.Ordinal));
        var run = Exec();
        run.Error.ShouldContain("new connection string");
        using var started = Configure();
        (run.Out, started["A"], Saved, service.IsRunning).ShouldBe(("2\n", "2", "2", true));
    }

    [Test]
    [Slow]
    public void Values_that_are_read_without_a_majority_are_saved_only_when_it_returns()
    {
        using var cluster = new KvdCluster(ClusterOptions.Failover with { IsSecured = true });
        Use(cluster);
        Eventually.Holds(() => cluster.Operate("get", $"{Prefix}A", "--nearest").Out == "1\n");
        cluster["n2"].Kill();
        cluster["n3"].Kill();
        Eventually.Holds(ExecStale, run => run.Out == "1\n" && run.Error.Length > 0);
        Store.Save(FallbackFileTests.One($"{Prefix}A", "0"));
        using (var settings = Configure()) (ExecStale().Out, settings["A"]).ShouldBe(("0\n", "0"), "the copy is newer");
        File.WriteAllBytes(_path, (Store.Load()! with { SavedAt = DateTimeOffset.UnixEpoch }).Encode()!);
        using var service = Start().Prints("start 0\n");
        using (var settings = Configure()) (ExecStale().Out, settings["A"], Saved).ShouldBe(("1\n", "0", "0"));
        cluster["n2"].Start();
        Eventually.Holds(() => Saved == "1");
        service.Out.ShouldBe("start 0\nstart 1\n", "unasked, a service prefers even an old copy to a replica");

        ProcessResult ExecStale() => Kvctl.Run(
            _token, "exec", "--consistency", "fast", "--env", Prefix, "--fallback", _path, "--", "printenv", "A");
    }

    [Test]
    [Slow]
    public async Task The_refusal_of_a_node_that_has_missed_a_change_of_the_token_is_an_outage()
    {
        using var cluster = new KvdCluster(ClusterOptions.Failover with { IsSecured = true, HasApi = true });
        var updated = cluster.TokenFor("updated");
        cluster["n3"].Stop();
        cluster.WaitForPrimaries();
        Use(cluster);
        cluster.Done("token", "update", "updated", "--prefix", Prefix, "--yes");
        Store.Save(FallbackFileTests.One($"{Prefix}A", "1"));
        cluster["n1"].Kill();
        cluster["n2"].Kill();
        cluster["n3"].Start();

        foreach (var token in (string[])[_token, updated])
        {
            _token = Regex.Replace(token, "@[^/]*/", $"@{cluster["n3"].Endpoint}/");
            var run = Exec();
            run.Error.ShouldContain("may have missed a change");
            using var settings = Configure();
            (run.Out, settings["A"], Saved).ShouldBe(("1\n", "1", "1"));
            using var api = new ApiClient($"http://127.0.0.1:{cluster.ApiPorts[2]}", token.Split(':', '@')[2]);
            (await api.SendAsync($"GET /v1/keys/{Prefix}A")).Expect(503);
        }
    }

    private static string ProblemOf(ConfigurationRoot settings) =>
        ((KvdConfigurationProvider)settings.Providers.Single()).Problem ?? "";

    private void Use(KvdCluster cluster)
    {
        (_cluster, _path) = (cluster, cluster.PathOf(Name));
        _token = cluster.OutputOf("token", "create", Name, "--role", "read", "--prefix", Prefix);
        Put("A", "1");
    }

    private void Put(string name, string value) => _cluster.Done("put", Prefix + name, value, "--timeout", "30s");

    private ProcessResult Exec(string timeout = "5s") => Kvctl.Run(
        _token, "--timeout", timeout, "exec", "--env", Prefix, "--fallback", _path, "--", "printenv", "A", "LD_PRELOAD");

    private BackgroundProcess Start(string trial = "10ms", string script = Service) => BackgroundProcess.Kvctl(
        _token, "exec", "--env", Prefix, "--restart-on-change", "--fallback", _path, "--trial", trial,
        "--", "sh", "-c", script);

    private ConfigurationRoot Configure() => (ConfigurationRoot)new ConfigurationBuilder()
        .AddKvd(Prefix, fallback: new FileInfo(_path), async next =>
        {
            await Task.Yield();
            _ = int.Parse(next["A"] ?? "0", CultureInfo.InvariantCulture);
        }, _token, onProblem: _ => { })
        .Build();
}
