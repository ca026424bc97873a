using NUnit.Framework;
using Shouldly;
using static KvStore.Tests.Processes.BackgroundProcess;

namespace KvStore.Tests.Processes.Services;

/// <summary>A kvctl that SIGSTOP keeps from renewing its lease.</summary>
[Parallelizable]
internal sealed class StoppedKvctlTests : ServiceFixture
{
    private KvdCluster _cluster = null!;

    protected override KvdCluster Cluster => _cluster;

    /// <summary>No lease expires during the first five election timeouts, so these tests need the usual one.</summary>
    [OneTimeSetUp]
    public void StartCluster() => _cluster = new KvdCluster(ClusterOptions.Failover);

    [OneTimeTearDown]
    public void StopCluster() => _cluster.Dispose();

    [Test]
    [Slow]
    public void The_command_of_a_stopped_kvctl_is_killed_before_the_next_holder_starts()
    {
        using var holder = Start("lock", Key, "--", "sh", "-c", "trap '' TERM; sleep 600 & echo $$ $!; wait");
        var checks = string.Join(" && ", holder.Pids().Select(pid => $"! test -e /proc/{pid}"));
        holder.Signal(SigStop);
        Run("lock", Key, "--", "sh", "-c", checks).ExitCode.ShouldBe(0);
        holder.Signal(SigCont);
        holder.End().ExitCode.ShouldBe(11);
        holder.Error.ShouldContain("was killed, because the lease was about to expire");
    }

    [Test]
    [Slow]
    public void An_expired_lease_is_replaced_while_the_command_runs_on()
    {
        using var service = Start(["register", Key, "mine", "--ttl", "3s", .. Obedient]).Prints("running");
        service.Signal(SigStop);
        WaitForValue(Key, null);
        service.Signal(SigCont);
        WaitForValue(Key, "mine");
        service.Type("7\n");
        service.End().ExitCode.ShouldBe(7);
    }
}
