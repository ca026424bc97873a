using KvStore.Core.Storage;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;
using static KvStore.Tests.Simulation.Coordination.CoordinationScene;

namespace KvStore.Tests.Simulation.Coordination;

/// <summary>The limits and costs of leases, and the coincidences that random runs reach rarely or never.</summary>
[TestFixture]
internal sealed class LeaseTests
{
    private static readonly byte[] s_name = SimWriter.Utf8(Tag + "name");

    [Test]
    [Slow]
    public void A_full_partition_refuses_a_grant_until_a_lease_ends()
    {
        using var scene = new CoordinationScene();
        foreach (var ids in Enumerable.Range(1, Limits.LeasesPerPartition).Chunk(500))
            foreach (var reply in Array.ConvertAll(ids, id => Send(scene, GrantOf(id)))) scene.Cluster.BodyOf(reply);
        var refusal = scene.Cluster.Await(Send(scene, GrantOf(-1))).Error.ShouldNotBeNull();
        refusal.Outcome.ShouldBe(Outcome.NotApplied);
        refusal.Message.ShouldContain("leases");
        scene.Cluster.BodyOf(Send(scene, WriteOperation.Renew(s_name, 1)));
        scene.Await(() => scene.Cluster.Running.Sum(node => node.Counters.Leases) == Limits.LeasesPerPartition, 2_000);
        scene.Cluster.BodyOf(Send(scene, WriteOperation.Revoke(s_name, 1)));
        scene.Cluster.BodyOf(Send(scene, GrantOf(-1)));

        // The leases expire together, and a primary revokes only some of them at a time.
        scene.Await(() => scene.Cluster.Running.Sum(node => node.Counters.Leases) == 0, 30_000);
        scene.Cluster.Running.Sum(node => node.Counters.LeasesExpired).ShouldBe(Limits.LeasesPerPartition);

        static WriteOperation GrantOf(int id) => WriteOperation.Grant(s_name, (uint)id, TimeSpan.FromSeconds(10));
    }

    /// <summary>Each of the three primaries logs its renewals four times a second, and each follower syncs them, too.</summary>
    [Test]
    public void Renewals_share_their_syncs()
    {
        const int leases = 100, seconds = 10;
        using var scene = new CoordinationScene();
        var held = new List<SimLease>();
        for (var i = 0; i < leases; i++)
        {
            SimLease.Grant(scene.Writer, $"{CoordinationHistory.Prefix}{i}", 2_000, isLock: true, lease => held.Add(lease!));
            scene.RunFor(17);
        }

        scene.RunFor(11_000);
        var before = Syncs(scene);
        scene.RunFor(seconds * 1_000);
        held.Count(lease => lease.IsKept).ShouldBe(leases);
        ((Syncs(scene) - before) / seconds / 3).ShouldBeInRange(4, 20, "syncs of a node in a second, for 250 renewals");
    }

    [TestCase(2_000, 0, true)]
    [TestCase(2_000, 400, false)]
    [TestCase(2_592_000_000, 0, true)]
    [TestCase(2_592_000_000, 1_000, false)]
    public void Only_a_renewal_right_after_the_grant_is_not_held(long ttlMs, int pauseMs, bool isQuick)
    {
        using var scene = new CoordinationScene();
        var tookMs = 0L;
        for (var id = 1UL; id <= 5; id++)
        {
            scene.Cluster.BodyOf(Send(scene, WriteOperation.Grant(s_name, id, TimeSpan.FromMilliseconds(ttlMs))));
            scene.RunFor(pauseMs);
            var sentMs = scene.NowMs;
            scene.Cluster.BodyOf(Send(scene, WriteOperation.Renew(s_name, id)));
            tookMs += scene.NowMs - sentMs;
        }

        (tookMs < 100).ShouldBe(isQuick, $"five renewals took {tookMs} ms of simulated time");
    }

    [TestCase(2_000)]
    [TestCase(2_592_000_000)]
    public void A_client_that_renews_very_often_gets_only_one_sync_of_its_own(long ttlMs)
    {
        using var scene = new CoordinationScene();
        scene.Cluster.BodyOf(Send(scene, WriteOperation.Grant(s_name, 1, TimeSpan.FromMilliseconds(ttlMs))));
        var before = Syncs(scene);
        for (var i = 0; i < 200; i++)
        {
            Send(scene, WriteOperation.Renew(s_name, 1));
            scene.RunFor(10);
        }

        ((Syncs(scene) - before) / 3).ShouldBeInRange(8, 14, "syncs of a node in two seconds, for 200 renewals");
    }

    [Test]
    public void A_full_disk_costs_no_lock_and_a_dead_holder_still_loses_its_lease()
    {
        using var scene = new CoordinationScene();
        var (living, dead) = (scene.Grant("living", 3_000, isLock: true), scene.Grant("dead", 3_000, isLock: true));
        foreach (var host in scene.Cluster.Hosts) host.Disk.CapacityBytes = host.Disk.UsedBytes + (100L << 20);
        scene.RunFor(3_000);
        scene.Cluster.Await(Send(scene, WriteOperation.Grant(s_name, 1, TimeSpan.FromSeconds(5)))).Error!.Code.ShouldBe(KvError.DiskFull);
        scene.Cluster.Await(Send(scene, WriteOperation.Add(s_name, 1))).Error!.Code.ShouldBe(KvError.DiskFull);
        dead.Stop();
        scene.RunFor(30_000);
        (living.IsKept, scene.Exists("living"), scene.Exists("dead")).ShouldBe((true, true, false));
        living.Release();
        scene.RunFor(100);
        scene.Exists("living").ShouldBeFalse();
        scene.MustBeClean();
    }

    [Test]
    [Slow]
    public void Throttled_writes_cost_no_lock()
    {
        using var scene = new CoordinationScene();
        var held = scene.Grant("lock", 3_000, isLock: true);
        foreach (var host in scene.Cluster.Hosts) host.Scheduler.LaneDelays["flush"] = 500_000_000;
        var (value, writes, renewals, throttledMs) = (new string('v', 4_000), new List<SimReply>(), new List<SimReply>(), 0);
        for (var step = 0; step < 2_000; step++)
        {
            for (var i = 0; i < 12; i++) writes.Add(scene.Cluster.Put(scene.Primary, $"{{a}}{step}.{i}", value, timeoutMs: 300));
            if (step % 5 == 0) renewals.Add(Send(scene, WriteOperation.Renew(SimWriter.Utf8(held.Held.Name), held.Held.Id)));
            scene.RunFor(10);
            if (scene.Cluster[scene.Primary].Storage.Pressure != WritePressure.None) throttledMs += 10;
        }

        throttledMs.ShouldBeGreaterThan(2_000);
        writes.ShouldContain(write => write.Type == FrameType.Error && write.Error!.Code == KvError.Overloaded);
        renewals.Select(renewal => scene.Cluster.Await(renewal).Error).ShouldAllBe(error => error == null);
        held.IsKept.ShouldBeTrue();
    }

    [Test]
    public void An_election_does_not_prolong_a_lease()
    {
        using var scene = new CoordinationScene();
        var grantedMs = scene.NowMs;
        scene.Grant("dead", 20_000).Stop();
        var watcher = scene.Watch();
        scene.RunFor(10_000);
        scene.Cluster.Kill(scene.Primary);
        scene.Await(() => watcher.Last!.Records.Count == 0, 20_000);
        (scene.NowMs - grantedMs).ShouldBeInRange(20_000, 21_100);
    }

    [Test]
    public void A_living_holder_keeps_its_lease_through_an_outage([Values("power", "pause", "network")] string outage)
    {
        using var scene = new CoordinationScene();
        var (living, dead) = (scene.Grant("living", 2_000), scene.Grant("dead", 2_000));
        dead.Stop();
        for (var node = 1; node <= 3; node++)
        {
            if (outage == "power") scene.Cluster.Crash(node);
            else if (outage == "pause") scene.Cluster.SchedulerOf(node).Pause();
            else scene.Isolate(node);
        }

        scene.RunFor(20_000);
        scene.Cluster.Network.Heal();
        for (var node = 1; node <= 3; node++)
        {
            if (outage == "power") scene.Cluster.Restart(node);
            else scene.Cluster.SchedulerOf(node).Continue();
        }

        scene.RunFor(20_000);
        (living.IsKept, scene.Exists("living"), scene.Exists("dead")).ShouldBe((true, true, false));
        scene.MustBeClean();
    }

    [Test]
    public void A_jump_of_all_clocks_neither_ends_nor_prolongs_a_lease([Values(-3_600_000, 3_600_000)] int jumpMs)
    {
        using var scene = new CoordinationScene();
        scene.Grant("dead", 10_000).Stop();
        foreach (var host in scene.Cluster.Hosts) host.Clock.WallOffsetMs = jumpMs;
        scene.RunFor(9_900);
        scene.Exists("dead").ShouldBeTrue();
        scene.RunFor(1_200);
        scene.Exists("dead").ShouldBeFalse();
    }

    /// <summary>Commits are slow, so that some renewals are in the log, but not yet applied, when the time is up.</summary>
    [Test]
    public void A_renewal_that_enters_the_log_before_the_expiry_wins()
    {
        using var scene = new CoordinationScene();
        scene.Cluster.Network.Delay = (_, _, _) => 150_000_000;
        scene.RunFor(10_000);
        var errors = new List<KvError>();
        for (var id = 1UL; id <= 30; id++) scene.Writer.Write([WriteOperation.Grant(s_name, id, TimeSpan.FromSeconds(2))]);
        scene.RunFor(1_000);
        for (var id = 1UL; id <= 30; id++)
        {
            scene.RunFor(100);
            scene.Writer.Write([WriteOperation.Renew(s_name, id)], told => errors.Add(told!.Error));
        }

        scene.RunFor(10_000);
        errors.Distinct().ShouldBe([KvError.None, KvError.LeaseGone]);
        scene.MustBeClean();
    }

    [Test]
    public void A_lease_expires_at_a_primary_that_got_its_last_renewal_in_a_snapshot()
    {
        using var scene = new CoordinationScene();
        var (lease, behind) = (scene.Grant("dead", 30_000), scene.Primary);
        lease.Stop();
        scene.Isolate(behind);
        scene.Write(WriteOperation.Renew(SimWriter.Utf8(lease.Held.Name), lease.Held.Id)).Error.ShouldBe(KvError.None);
        for (var i = 0; i < 200; i++) scene.Cluster.BodyOf(scene.Cluster.Put(scene.Primary, $"{{a}}{i % 5}", new string('v', 60_000)));
        scene.Cluster.Network.Heal();
        scene.Await(() => scene.Primary == behind && scene.Cluster[behind].Counters.SnapshotsInstalled > 0, 25_000);
        scene.Exists("dead").ShouldBeTrue();
        scene.RunFor(33_000);
        (scene.Primary, scene.Exists("dead")).ShouldBe((behind, false));
        scene.MustBeClean();
    }

    private static SimReply Send(CoordinationScene scene, params WriteOperation[] operations) =>
        scene.Cluster.Send(scene.Primary, FrameType.Write, body => WriteRequest.Encode(body, WriteMode.Strong, operations));

    private static long Syncs(CoordinationScene scene) =>
        scene.Cluster.Hosts.Sum(host => host.Disk.Count(DiskCall.DataSync));
}
