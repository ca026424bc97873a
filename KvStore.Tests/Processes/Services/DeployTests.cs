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
    public void An_undo_reverts_replaced_added_and_deleted_keys_without_a_history()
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
        var repeat = Deploy("A=bad", Undo).End();
        (repeat.ExitCode, Records).ShouldBe((10, "A=bad"));

        // The service was not current before this change, so its failure says nothing about it.
        Deploy("A=bad\nB=1", Undo).End().Out.ShouldEndWith("the failure may have another cause.\n");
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
        undone.ShouldNotContain("kvctl undo");
        Cluster.Done(sync);
        Shows("rejected");
        Cluster.OutputOf(sync).ShouldNotContain(TurnKey);
        Cluster.Done("get", TurnKey, "--quorum");
    }

    [Test]
    public void Crashes_soon_after_the_trial_are_undone_and_a_deploy_warns_of_missing_instances()
    {
        BackgroundProcess[] fleet = [.. Enumerable.Range(0, 2).Select(_ => Instance(
            "exec", "--env", Env, "--restart-on-change", "--trial", "1s", "--", "sh", "-c",
            "echo $A; read x; exit 3"))];
        Confirm();
        var deploy = Deploy("A=2", Undo, "--min", "3").Prints("--min asks for 3 services, but only 2");
        foreach (var instance in fleet) instance.Prints("1\n2\n");
        Table(table => table.Contains("current  (2 processes)", StringComparison.Ordinal));
        foreach (var instance in fleet) instance.Type("\n");
        deploy.Prints("Records reverted: 1");
        Records.ShouldBe("A=1");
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
    public void An_undo_waits_for_the_end_of_an_outage()
    {
        using var cluster = new KvdCluster(ClusterOptions.Failover);
        cluster.Done("put", "e/A", "1");
        using var service = BackgroundProcess.Kvctl(cluster.Endpoints, "exec", "--env", "e/", "--restart-on-change",
            "--trial", "1s", "--", "sh", "-c", "[ $A != bad ] && exec sleep 600");
        cluster.Done("services", "e/", "--wait", "1m");
        File.WriteAllText(cluster.PathOf("bad.env"), "A=bad\n");
        using var deploy = BackgroundProcess.Kvctl(
            cluster.Endpoints, "sync", cluster.PathOf("bad.env"), "e/", "--wait", "2m", Undo);
        service.End();
        foreach (var node in cluster.Nodes.Skip(1)) node.Stop();
        deploy.Prints("waiting for the cluster");
        KvdProcess.Start(cluster.Nodes.Skip(1));
        deploy.Prints("Records reverted: 1");
        cluster.OutputOf("get", "e/A", "--quorum").ShouldBe("1");
    }

    private static string? ExpiryOf(string name) =>
        Cluster.Operate("get", Env + name, "--quorum", "--json").Json.GetProperty("expires_at").GetString();

    /// <summary>As a program, so that no history records it.</summary>
    private static BackgroundProcess Deploy(string source, params string[] options)
    {
        var (file, token) = (Cluster.PathOf($"{Name}.env"), Cluster.PathOf($"{Name}.token"));
        File.WriteAllText(file, $"{source}\n");
        if (!File.Exists(token)) File.WriteAllText(token, Cluster.TokenFor($"{Name}-deploy", Env));
        string[] wait = options.Contains("--wait") ? [] : ["--wait", "2m"];
        return new(["KVCTL_MANUAL=false", "kvctl", "--token-file", token, "sync", file, Env,
            .. wait, .. options]);
    }
}
