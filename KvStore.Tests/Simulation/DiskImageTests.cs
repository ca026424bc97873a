using KvStore.Core.Health;
using KvStore.Core.Node;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation;

/// <summary>
/// n1 and n2 acknowledge one write while n3 is down, and crash at once. n1 starts on an image from before the write, and continues with n3. Nothing on an image
/// shows that it is one, so the loss can only be reported.
/// </summary>
internal sealed class DiskImageTests
{
    private const long Second = 1_000_000_000;

    [TestCase(0, true)]
    [TestCase(1, false)]
    public void A_start_that_repeats_the_number_of_the_last_one_is_refused(int laterStarts, bool isRefused)
    {
        using var cluster = new SimCluster(1).Led(Second);
        var (peer, boot) = (cluster[1].Self, cluster[1].Identity.Boot + ((ulong)laterStarts << 32) + 1);
        var known = new Core.Primitives.Lsn(cluster[2].Report().Peers.Single(view => view.Node == 1).DurableLsn);
        (cluster[2].Coordinator.Health.OldCopies.RefusalOf(peer, boot, known) is not null).ShouldBe(isRefused);
    }

    [Test]
    public void The_returning_witness_is_quarantined_and_the_others_report_it([Range(1, 4)] int seed, [Values] bool isRestartedAgain)
    {
        var failures = new List<(int Node, Exception Cause)>();
        using var cluster = Diverged((ulong)seed, failures);
        if (isRestartedAgain) Restart(cluster, 1);

        // The two continue for so long that the log of n1 is longer than n2 has known it.
        for (var i = 0; i < 50; i++) cluster.Await(cluster.Put(3, $"later{i}", "v"));
        if (isRestartedAgain) Restart(cluster, 1);
        cluster.Restart(2);
        cluster.World.RunFor(3 * Second);
        failures.ShouldContain(failure => failure.Node == 2 && failure.Cause is DivergedLogException, cluster.Told);
        failures.ShouldNotContain(failure => failure.Node == 3, cluster.Told);
        cluster[3].Report().RolledBack.ShouldBe(["sim1"]);
    }

    [Test]
    public void The_report_outlasts_restarts_and_ends_with_an_acknowledgement()
    {
        var failures = new List<(int Node, Exception Cause)>();
        using var cluster = Diverged(1, failures);
        for (var i = 0; i < 50; i++) cluster.Await(cluster.Put(3, $"later{i}", "v"));
        Restart(cluster, 1);
        cluster.Restart(2);
        cluster.World.RunFor(3 * Second);
        foreach (var node in (int[])[1, 3]) cluster.Crash(node);
        cluster.Restart(3);
        cluster[3].Report().RolledBack.ShouldBe(["sim1"]);
        cluster.Restart(1);
        cluster.World.RunFor(5 * Second);
        cluster[1].Health!.Sentence.ShouldStartWith(OldCopy.Rollback(["sim1"]));
        cluster[1].Health!.Advice.ShouldContain("'sudo kvctl cluster acknowledge'");

        cluster[3].Coordinator.AcknowledgeRollbacks().ShouldBe(["sim1"]);
        cluster.World.RunFor(2 * Second);
        cluster[1].Report().RolledBack.ShouldBeEmpty();
        foreach (var node in (int[])[1, 3]) Restart(cluster, node);
        cluster.Running.ShouldAllBe(node => node.Report().RolledBack.Count == 0);
    }

    /// <summary>The witness runs, because no peer has reached it since its restart. So it keeps its id in the forced recovery.</summary>
    [Test]
    public void A_forced_recovery_ends_the_quarantine_of_a_witness_that_runs()
    {
        var failures = new List<(int Node, Exception Cause)>();
        using var cluster = Diverged(1, failures);
        cluster.Restart(2);
        cluster.World.RunFor(3 * Second);
        failures.ShouldContain(failure => failure.Node == 2 && failure.Cause is DivergedLogException, cluster.Told);
        failures.Clear();
        foreach (var node in (int[])[1, 3]) cluster.Crash(node);
        cluster.Restart(2);

        cluster.ForceRecovery().Partitions.Count.ShouldBe(16);
        cluster.World.RunFor(10 * Second);
        failures.ShouldBeEmpty(cluster.Told);
        cluster.EveryPartitionIsLed().ShouldBeTrue(cluster.Told);
        cluster[2].Report().RolledBack.ShouldBe(["sim1"]);
    }

    /// <summary>No node has the proof before the forced recovery. Each of n2 and n3 has half of it, and they meet with new ids.</summary>
    [Test]
    public void An_old_copy_that_is_proved_after_a_forced_recovery_is_reported_and_quarantines_no_node()
    {
        var failures = new List<(int Node, Exception Cause)>();
        using var cluster = Diverged(1, failures);
        cluster.World.RunFor(3 * Second);
        foreach (var node in (int[])[1, 3]) cluster.Crash(node);

        cluster.ForceRecovery().Partitions.Count.ShouldBe(16);
        cluster.World.RunFor(10 * Second);
        failures.ShouldBeEmpty(cluster.Told);
        cluster.EveryPartitionIsLed().ShouldBeTrue(cluster.Told);
        cluster.Running.Select(node => string.Join(' ', node.Report().RolledBack)).ShouldBe(["sim1", "sim1", "sim1"]);
    }

    private static SimCluster Diverged(ulong seed, List<(int Node, Exception Cause)> failures)
    {
        var cluster = new SimCluster(seed).Led();
        cluster.Failed = (node, cause) =>
        {
            failures.Add((node, cause));
            cluster.Kill(node);
        };
        cluster.Kill(3);
        cluster.World.RunFor(5 * Second);
        var image = cluster.DiskOf(1).Clone();
        cluster.World.RunFor(3 * Second);
        cluster.Await(cluster.Put(2, "lost", "v")).Type.ShouldBe(FrameType.WriteReply);
        foreach (var node in (int[])[2, 1]) cluster.Kill(node);
        cluster.PutDisk(1, image);
        foreach (var node in (int[])[1, 3]) cluster.Restart(node);
        cluster.World.RunUntil(cluster.EveryPartitionIsLed, 30 * Second).ShouldBeTrue(cluster.Told);
        return cluster;
    }

    private static void Restart(SimCluster cluster, int node)
    {
        cluster.Crash(node);
        cluster.Restart(node);
        cluster.World.RunFor(3 * Second);
    }
}
