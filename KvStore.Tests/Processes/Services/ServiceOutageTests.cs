using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Services;

[Parallelizable]
internal sealed class ServiceOutageTests
{
    [Test]
    [Slow]
    public void An_outage_stops_a_holder_but_no_registered_service_and_new_commands_wait_for_its_end()
    {
        using var cluster = new KvdCluster(ClusterOptions.Failover);
        using var holder = Start("lock", "held", "--", "sh", "-c", "trap 'echo stopping' TERM; echo running; while :; do sleep 600 & wait; done")
            .Prints("running");
        using var old = Start("register", "web/old", "1", "--", "sh", "-c", "echo running; read line").Prints("running");
        foreach (var node in cluster.Nodes.Skip(1)) node.Kill();
        Kvctl.Run(cluster.Endpoints, "watch", "k").Error.ShouldContain("a watch needs the primary");
        using (var withoutMajority = Start("lock", "other", "--", "true")) withoutMajority.Prints("waiting for the cluster");
        Start("exec", "--env", "env/", "--yes", "--consistency", "fast", "--", "echo", "started")
            .Prints("started").Dispose();
        using (var unasked = Start("exec", "--env", "env/", "--", "echo", "started"))
            unasked.Prints("waiting for the cluster").Out.ShouldBeEmpty();
        cluster.Nodes[0].Kill();

        using var waiter = Start("lock", "free", "--", "echo", "started").Prints("waiting for the cluster");
        using var job = Start("run-once", "job", "--every", "1h", "--", "echo", "started").Prints("waiting for the cluster");
        using var configured = Start("exec", "--env", "env/", "--yes", "--", "echo", "started")
            .Prints("waiting for the cluster");
        using var young = Start("register", "web/young", "2", "--", "sh", "-c", "echo running; read line").Prints("running");
        Kvctl.Run(cluster.Endpoints, "lock", "free", "--wait", "0", "--", "true").ExitCode.ShouldBe(8);
        holder.End().ExitCode.ShouldBe(11);
        holder.Out.ShouldContain("stopping");
        holder.Error.ShouldContain("was killed");

        KvdProcess.Start(cluster.Nodes);
        foreach (var command in (BackgroundProcess[])[waiter, configured, job])
            command.End().Out.ShouldBe("started\n", command.End().ToString());
        Eventually.Holds(() => Kvctl.Run(cluster.Endpoints, "scan", "web/", "--quorum").Out, found => found == "web/old\t1\nweb/young\t2\n");
        (old.IsRunning, young.IsRunning).ShouldBe((true, true));

        BackgroundProcess Start(params string[] arguments) => BackgroundProcess.Kvctl(cluster.Endpoints, arguments);
    }

    [Test]
    [Slow]
    public void A_stale_scan_of_several_pages_does_not_wait_for_the_end_of_an_outage()
    {
        using var cluster = new KvdCluster(ClusterOptions.Failover);
        File.WriteAllLines(cluster.PathOf("many.env"), Enumerable.Range(0, 12_000).Select(number => $"K{number}=1"));
        cluster.Done("import", cluster.PathOf("many.env"), "--prefix", "{t}/");
        string[] count = ["--timeout", "1h", "scan", "{t}/", "--count"];
        Eventually.Holds(() => cluster.Operate("cluster", "status").ExitCode == 0);
        foreach (var node in cluster.Nodes.Skip(1)) node.Stop();
        using var scan = BackgroundProcess.Kvctl(cluster.Endpoints, [.. count, "--local"]);
        scan.End().Out.ShouldBe("12000\n");
    }

    [Test]
    [Slow]
    public void A_job_that_succeeds_during_an_outage_is_not_repeated()
    {
        using var cluster = new KvdCluster(ClusterOptions.Failover);
        using var job = Start("run-once", "job", "--every", "1h").Prints("running");
        using var waiter = Start("run-once", "job", "--every", "1h").Prints("waiting for the lock");

        // This lock is lost only after that of the job, so it measures the outage.
        using var clock = Start("lock", "clock", "--ttl", "30s").Prints("running");
        foreach (var node in cluster.Nodes) node.Kill();
        job.Type("\n");
        waiter.Type("\n");
        clock.End().ExitCode.ShouldBe(11);
        KvdProcess.Start(cluster.Nodes);
        (job.End().ExitCode, waiter.End().ExitCode, waiter.Out).ShouldBe((0, 0, ""), job.Error);

        BackgroundProcess Start(params string[] words) =>
            BackgroundProcess.Kvctl(cluster.Endpoints, [.. words, "--", "sh", "-c", "echo running; read line"]);
    }
}
