using KvStore.Core.Primitives;
using KvStore.Core.SnapshotFiles;
using KvStore.Daemon.Backup;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Simulation.Coordination;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.Backup;

/// <summary>The steps of a cut at one partition.</summary>
internal sealed class CutTests
{
    private const string Key = CoordinationScene.Tag + "k";

    [Test]
    public void Writes_wait_for_the_release_and_reads_do_not([Values(WriteMode.Strong, WriteMode.Fast)] WriteMode mode)
    {
        using var scene = new CoordinationScene();
        var pin = Latch(scene);
        var write = scene.Cluster.Put(scene.Primary, Key, "later", mode);
        scene.RunFor(200);
        scene.Exists("k").ShouldBeFalse();
        write.IsDone.ShouldBeFalse();

        CutReply.Decode(scene.Cluster.BodyOf(Send(scene, CutAction.Release, pin))).PauseUs.ShouldBeInRange(200_000u, 210_000u);
        scene.Cluster.BodyOf(write);
        scene.Exists("k").ShouldBeTrue();
        RecordsOf(scene, pin).ShouldBe(0UL);
    }

    [Test]
    public void A_lease_is_renewed_during_the_pause()
    {
        using var scene = new CoordinationScene();
        var lease = scene.Grant("lock", ttlMs: 10_000, isLock: true);
        var pin = Latch(scene);
        scene.Write(WriteOperation.Renew(SimWriter.Utf8(lease.Held.Name), lease.Held.Id), lease.Check).Error.ShouldBe(KvError.None);
        scene.Cluster.BodyOf(Send(scene, CutAction.Release, pin));
    }

    [Test]
    public void A_cut_has_a_fast_write_that_was_not_committed_yet()
    {
        using var scene = new CoordinationScene();
        scene.Cluster.Network.MinDelayNs = 10_000_000;
        scene.Cluster.BodyOf(scene.Cluster.Put(scene.Primary, Key, "earlier", WriteMode.Fast));
        RecordsOf(scene, Latch(scene)).ShouldBe(1UL);
    }

    [TestCase(100, 250)]
    [TestCase(60_000, 1_150)]
    public void A_pause_ends_by_itself_and_then_proves_nothing(int limitMs, int withinMs)
    {
        using var scene = new CoordinationScene();
        var pin = Latch(scene, (ushort)limitMs);
        scene.Cluster.Await(scene.Cluster.Put(scene.Primary, Key, "v"), withinMs).Type.ShouldBe(FrameType.WriteReply);
        RefusalOf(scene, Send(scene, CutAction.Release, pin)).ShouldContain("timed out");
    }

    [Test]
    public void A_merge_ends_the_cut()
    {
        using var scene = new CoordinationScene();
        var (primary, away) = (scene.Primary, scene.Followers[0]);
        scene.Isolate(away);
        scene.RunFor(5_000);
        scene.Cluster.BodyOf(scene.Cluster.Put(away, Key, "merged", WriteMode.Fast));
        var pin = Latch(scene);
        scene.Cluster.ClockOf(primary).DriftPpm = -900_000;
        scene.Cluster.Network.Heal();
        scene.Await(() => scene.Cluster[away].Counters.DetachedWrites == 0, 8_000);
        RefusalOf(scene, Send(scene, CutAction.Release, pin)).ShouldContain("merge");
    }

    [Test]
    public void A_deposed_primary_confirms_no_cut_even_if_it_leads_again()
    {
        using var scene = new CoordinationScene();
        var first = scene.Primary;
        var pin = Latch(scene);

        // By a slow clock it notices late, and its latch does not expire.
        scene.Cluster.ClockOf(first).DriftPpm = -950_000;
        scene.Isolate(first);
        scene.Await(() => scene.Primary != first, 10_000);
        scene.Cluster.BodyOf(scene.Cluster.Put(scene.Primary, Key, "newer"));
        var release = Send(scene, CutAction.Release, pin);
        scene.RunFor(100);
        scene.Cluster.ClockOf(first).DriftPpm = 0;
        scene.Cluster.Network.Heal();
        scene.Await(() => scene.Primary == first, 120_000);
        RefusalOf(scene, release).ShouldContain("primary");
    }

    [Test]
    public void No_partition_is_released_before_all_are_pinned()
    {
        var cut = new CutAttempt([default, new() { Index = 7 }], limitMs: 100);
        var probes = cut.ToAll(CutAction.Probe);
        cut.OnAnswer(probes[0], default, null, 1).ShouldBeEmpty();
        var latches = cut.OnAnswer(probes[1], default, null, 2);
        latches.ShouldBe([new(CutAction.Latch, 0, LimitMs: 100), new(CutAction.Latch, 1, LimitMs: 100, Since: 7)]);
        cut.OnAnswer(latches[1], new CutReply(2, 20, true, 0), null, 3).ShouldBeEmpty();
        cut.OnAnswer(latches[0], new CutReply(1, 10, false, 0), null, 4).ShouldBe([new(CutAction.Release, 0, 1, 10), new(CutAction.Release, 1, 2, 20)]);
        cut.AsOfMs.ShouldBe(4UL);
    }

    [Test]
    public void Repeated_cuts_pause_writes_for_a_tenth_of_the_time()
    {
        using var scene = new CoordinationScene();
        var pausedMs = 0L;
        for (var endMs = scene.NowMs + 60_000; scene.NowMs < endMs; scene.RunFor(20))
        {
            if (scene.Cluster.Await(Send(scene, CutAction.Latch)) is not { Error: null } reply) continue;
            var beganMs = scene.NowMs;
            scene.Cluster.BodyOf(scene.Cluster.Put(scene.Primary, Key, "v"));
            pausedMs += scene.NowMs - beganMs;
            Send(scene, CutAction.Drop, CutReply.Decode(reply.Body));
        }

        pausedMs.ShouldBeInRange(6_000, 8_200, "a tenth, the bucket's second, and the last pause");
    }

    [Test]
    public void A_partition_has_one_pause_and_two_waiting_exports()
    {
        using var scene = new CoordinationScene();
        var first = Latch(scene);
        RefusalOf(scene, Send(scene, CutAction.Latch)).ShouldContain("another snapshot");
        scene.Cluster.BodyOf(Send(scene, CutAction.Release, first));
        var second = scene.Cluster.Await(Send(scene, CutAction.Pin));
        RefusalOf(scene, Send(scene, CutAction.Probe)).ShouldContain("other snapshots");
        var increment = new CutRequest(CutAction.Probe, scene.Cluster.PartitionOf(Key).Value, Since: 1);
        scene.Cluster.BodyOf(scene.Cluster.Send(scene.Primary, FrameType.Cut, increment.Encode));

        second.IsOpen = false;
        scene.Cluster.BodyOf(Send(scene, CutAction.Probe));
        RecordsOf(scene, first).ShouldBe(0UL);
    }

    [Test]
    public void Only_an_export_that_is_kept_outlasts_the_timeout()
    {
        using var scene = new CoordinationScene();
        scene.Put("k");
        var (kept, left) = (CutReply.Decode(scene.Cluster.BodyOf(Send(scene, CutAction.Pin))), Latch(scene));
        scene.RunFor(20_000);
        scene.Cluster.BodyOf(Send(scene, CutAction.Keep, kept));
        scene.RunFor(20_000);
        RecordsOf(scene, kept).ShouldBe(1UL);
        Should.Throw<KvException>(() => RecordsOf(scene, left)).Code.ShouldBe(KvError.NotFound);
    }

    [TestCase(256, 0)]
    [TestCase(16, 300)]
    public void The_longest_pause_suffices_under_load(int partitions, int syncMs)
    {
        using var cluster = new SimCluster(seed: 1, partitions: partitions).Led(3_000_000_000);
        for (var node = 1; node <= 3; node++) cluster.SchedulerOf(node).SyncDelayNs = syncMs * 1_000_000L;
        _ = new SimProbe(cluster, intervalMs: 200);
        cluster.World.RunFor(1_000_000_000);
        using var backup = new SimBackup(new SimLink(cluster, new Prng(1)));
        backup.TrySave().ShouldBeTrue();
        backup.Records.Count.ShouldBe(partitions);
    }

    private static CutReply Latch(CoordinationScene scene, ushort limitMs = 1_000) =>
        CutReply.Decode(scene.Cluster.BodyOf(Send(scene, CutAction.Latch, default, limitMs)));

    private static SimReply Send(CoordinationScene scene, CutAction action, CutReply pin = default, ushort limitMs = 1_000) =>
        scene.Cluster.Send(
            pin.Node == 0 ? scene.Primary : pin.Node, FrameType.Cut,
            new CutRequest(action, scene.Cluster.PartitionOf(Key).Value, pin.Node, pin.Export, limitMs).Encode, timeoutMs: 200_000);

    private static string RefusalOf(CoordinationScene scene, SimReply reply) => scene.Cluster.Await(reply).Error.ShouldNotBeNull().Message;

    private static ulong RecordsOf(CoordinationScene scene, CutReply pin)
    {
        var request = new ExportRequest(scene.Cluster.PartitionOf(Key).Value, pin.Node, pin.Export);
        var part = ExportReply.Decode(scene.Cluster.BodyOf(scene.Cluster.Send(scene.Followers[0], FrameType.Export, request.Encode)));
        return SnapshotTally.Of(part.Records.Span).Records;
    }
}
