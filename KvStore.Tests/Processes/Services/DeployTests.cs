using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Services;

/// <summary>`sync --wait`.</summary>
[Parallelizable]
internal sealed class DeployTests : RollingFixture
{
    private const string Undo = "--undo-on-failure";

    private static string Records => Cluster.OutputOf("export", Env, "--format", "env");

    [Test]
    public void An_undo_reverts_replaced_added_and_deleted_keys()
    {
        Cluster.Done("put", $"{Env}OLD", "kept", "--ttl", "1h");
        var (before, expiry) = (Records, ExpiryOf("OLD"));
        Fleet(2);
        var run = Deploy("A=bad\nNEW=1", Undo, "--prune", "--json").End();
        (run.ExitCode, run.Json.GetProperty("result").GetString()).ShouldBe((10, "undone"), $"{run}");
        run.Json.GetProperty("undone_keys").GetArrayLength().ShouldBe(3);
        run.Json.GetProperty("verdict_after_undo").GetProperty("confirmed").GetBoolean().ShouldBeTrue();
        (Records, ExpiryOf("OLD")).ShouldBe((before, expiry));
    }

    [Test]
    public void A_failure_stays_without_the_option_and_a_repeat_waits_although_nothing_differs()
    {
        Fleet(1);
        Deploy("A=bad").End().Out.ShouldEndWith("is still in place.\n");
        (Deploy("A=bad").End().ExitCode, Records).ShouldBe((10, "A=bad"));

        // The service was not current before this change, so its failure says nothing about it.
        Deploy("A=bad\nB=1", Undo).End().Out.ShouldEndWith("the failure may have another cause.\n");
        Deploy("A=bad\nB=1", Undo).End().Out.ShouldContain("so it is not undone. To undo it: kvctl undo ");
        Deploy("A=2\nB=1", Undo).End().ExitCode.ShouldBe(0);
    }

    [Test]
    public void A_deploy_of_a_wider_prefix_leaves_the_turn_alone_and_is_undone()
    {
        Fleet(2);
        var folder = Cluster.PathOf($"{Name}.tree");
        Directory.CreateDirectory($"{folder}/env");
        File.WriteAllText($"{folder}/env/A", "bad");
        string[] sync = ["sync", folder, SharedCluster.Prefix, "--prune", "--yes"];
        var undone = Cluster.Operate([.. sync, "--wait", "2m", Undo]).Out;
        undone.ShouldEndWith("2 services run the previous values.\n");
        undone.Split("kvctl undo").Length.ShouldBe(2, "only the write names its undo");
        Cluster.Done(sync);
        Shows("rejected");
        Cluster.OutputOf(sync).ShouldNotContain(TurnKey);
        Cluster.Done("get", TurnKey, "--quorum");
    }

    [Test]
    public void A_deploy_with_too_few_instances_writes_nothing_unless_the_others_have_failed()
    {
        Fleet(1);
        var refused = Deploy("A=2", "--min", "2").End();
        (refused.ExitCode, Records).ShouldBe((5, "A=1"), $"{refused}");
        Eventually.Holds(() => Kvctl.Run(Token, "exec", "--env", Env, "--restart-on-change", "--", "false") is not null
            && Cluster.Operate("services", Env).Out.Contains("exited", StringComparison.Ordinal));
        using var repair = Deploy("A=2", "--min", "2").Prints("Records added");
        Records.ShouldBe("A=2");
    }

    [Test]
    public void A_repair_does_not_wait_for_the_start_that_it_repairs()
    {
        Instance("exec", "--env", Env, "--restart-on-change", "--trial", "1s", "--check", "[ $A = 2 ]",
            "--", "sleep", "600");
        Shows("it may still be starting");
        var run = Deploy("A=2").End();
        (run.ExitCode, run.Error.Contains("before the change")).ShouldBe((0, false), $"{run}");
    }

    [Test]
    public void A_deploy_waits_for_a_start_names_the_risks_and_logs_each_event()
    {
        Exec(0, "--no-rolling").Prints("1\n");
        Table(table => table.Contains("sh ", StringComparison.Ordinal));
        var run = Deploy("A=bad", Undo).End();
        run.Error.ShouldMatch("(?s)Without turns.*Without --check.*sh on .*: trial: exited with 3; changed: A");
        run.Out.ShouldContain("Not confirmed: 1 service has failed.\n");
        Records.ShouldBe("A=1");
    }

    [Test]
    public void A_change_that_breaks_another_service_is_undone_also_by_the_rerun_of_a_killed_job()
    {
        Fleet(1);
        Instance("exec", "--env", Env, "--restart-on-change", "--trial", "1s", "--", "sleep", "600");
        Confirm();
        string[] sync = ["sync", Cluster.PathOf($"{Name}.env"), Env, "--wait", "2m", "--service", "sleep", Undo];
        Deploy("A=bad", sync[^3..]).End().Out.ShouldContain("is undone");
        using var job = BackgroundProcess.Kvctl(Cluster.TokenFor($"{Name}-job", Env), sync);
        job.Prints("To undo: kvctl undo").Kill();
        var rerun = Cluster.Operate(sync);
        (rerun.ExitCode, Records).ShouldBe((10, "A=1"), $"{rerun}");
        rerun.Error.ShouldContain("undoing the command");
    }

    [Test]
    public void A_service_that_was_broken_before_is_excused_also_in_a_rerun()
    {
        Fleet(1);
        Instance("exec", "--env", Env, "--restart-on-change", "--trial", "1s", "--", "sleep", "600");
        Confirm();
        Put("bad");
        Shows("rejected");
        File.WriteAllText(Cluster.PathOf($"{Name}.env"), "A=bad\nB=1\n");
        for (var run = 0; run < 2; run++)
            Cluster.Done("sync", Cluster.PathOf($"{Name}.env"), Env, "--wait", "2m", "--service", "sleep", Undo);
    }

    [Test]
    public void Instances_that_run_another_writers_value_do_not_confirm_a_deploy()
    {
        var fleet = Fleet(2);
        fleet[1].Signal(BackgroundProcess.SigStop);
        var deploy = Deploy("A=2");
        fleet[0].Prints("1\n2\n");
        Put("1");
        fleet[1].Signal(BackgroundProcess.SigCont);
        deploy.End().Out.ShouldEndWith("another writer has changed the keys.\n");
    }

    [Test]
    public void Another_writers_change_is_never_undone()
    {
        var instance = Fleet(1)[0];
        var deploy = Deploy("A=bad", Undo);
        instance.Prints("bad\n");
        Cluster.Done("put", $"{Env}B", "x");
        (deploy.End().ExitCode, Records).ShouldBe((10, "A=bad\nB=x"));
    }

    [TestCase("signal", "kvctl was interrupted. The change was written, and is not undone.")]
    [TestCase("revoke", "The change was written, and is not undone.")]
    [TestCase("lost", "no service has finally rejected it.")]
    public void A_wait_that_ends_without_a_failure_undoes_nothing(string cause, string lastLine)
    {
        Fleet(1)[0].Signal(BackgroundProcess.SigStop);
        var deploy = Deploy("A=2", Undo, "--wait", cause == "lost" ? "3s" : "2m").Prints("Records added");
        if (cause == "signal") deploy.Signal(BackgroundProcess.SigTerm);
        if (cause == "revoke") Cluster.Done("token", "revoke", $"{Name}-deploy");
        var run = deploy.End();
        run.Out.ShouldEndWith($"{lastLine}\n");
        (run.ExitCode, Records).ShouldBe((10, "A=2"));
    }

    [Test]
    public void A_deploy_outlasts_an_outage_and_then_undoes_its_change()
    {
        using var cluster = new KvdCluster(ClusterOptions.Failover);
        cluster.Done("put", "e/A", "1");
        using var service = BackgroundProcess.Kvctl(cluster.Endpoints, "exec", "--env", "e/", "--restart-on-change",
            "--trial", "1s", "--", "sh", "-c", "[ $A != bad ] && exec sleep 600");
        cluster.Done("services", "e/", "--wait", "1m");
        File.WriteAllText(cluster.PathOf("bad.env"), "A=bad\n");
        using var deploy = BackgroundProcess.Kvctl(
            cluster.Endpoints, "sync", cluster.PathOf("bad.env"), "e/", "--wait", "2m", Undo);
        deploy.Prints("a second attempt follows");
        foreach (var node in cluster.Nodes.Skip(1)) node.Stop();
        service.Prints("the watch is stale");
        KvdProcess.Start(cluster.Nodes.Skip(1));
        deploy.Prints("Records reverted: 1");
        cluster.OutputOf("get", "e/A", "--quorum").ShouldBe("1");
    }

    private static string? ExpiryOf(string name) =>
        Cluster.Operate("get", Env + name, "--quorum", "--json").Json.GetProperty("expires_at").GetString();

    private static BackgroundProcess Deploy(string source, params string[] options)
    {
        var (file, token) = (Cluster.PathOf($"{Name}.env"), Cluster.PathOf($"{Name}.token"));
        File.WriteAllText(file, $"{source}\n");
        if (!File.Exists(token)) File.WriteAllText(token, Cluster.TokenFor($"{Name}-deploy", Env));
        string[] wait = options.Contains("--wait") ? [] : ["--wait", "2m"];
        return new(["kvctl", "--token-file", token, "sync", file, Env, .. wait, .. options]);
    }
}
