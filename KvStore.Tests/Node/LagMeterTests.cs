using KvStore.Core.Node.Replicas.Replication;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Node;

/// <summary>How long a follower has lagged, as its leader measures it.</summary>
internal sealed class LagMeterTests
{
    private const long Second = 1_000_000_000;

    [Test]
    public void What_waited_in_an_earlier_leadership_does_not_make_a_lag_longer()
    {
        var log = new RaftLog();
        var meter = new LagMeter();
        for (var i = 0; i < 3; i++) log.Append(new Term(1), 100);
        meter.Look(new Term(1), LogIndex.Zero, log.LastIndex, 10 * Second);
        meter.Measure(LogIndex.Zero, log, 15 * Second).Seconds.ShouldBe(5);

        // Another node led for a while and caught the follower up. Then this one leads again, and the follower has not answered yet.
        log.Append(new Term(3), 0);
        meter.Look(new Term(3), LogIndex.Zero, log.LastIndex, 60 * Second);
        meter.Measure(LogIndex.Zero, log, 62 * Second).Seconds.ShouldBe(2);
    }

    [Test]
    public void A_replica_that_gets_a_snapshot_lacks_everything()
    {
        var log = new RaftLog();
        var meter = new LagMeter();
        for (var i = 0; i < 1_000; i++) log.Append(new Term(1), 100);
        meter.Look(new Term(1), LogIndex.Zero, log.LastIndex, 10 * Second);
        log.Append(new Term(1), 100);
        meter.Measure(LogIndex.Zero, log, 15 * Second).Entries.ShouldBe(2, "it has not answered: only what is new is certain");
        var copied = meter.Measure(LogIndex.Zero, log, 15 * Second, isCopied: true);
        (copied.Entries, copied.Seconds, copied.Behind).ShouldBe((1_001, 5, 1));
    }

    [Test]
    public void A_node_stores_nothing_when_none_of_its_replicas_has_acknowledged_anything_while_some_lack_it()
    {
        var stuck = new ReplicationLag(Entries: 3, Bytes: 300, Seconds: 9, Behind: 1, StoredMs: 1_000);
        stuck.StoresNothing(upSinceMs: 0, nowMs: 10_000).ShouldBeTrue();
        stuck.With(new ReplicationLag(0, 0, 0, StoredMs: 9_500)).StoresNothing(upSinceMs: 0, nowMs: 10_000).ShouldBeFalse("another replica there stores");
        stuck.StoresNothing(upSinceMs: 9_000, nowMs: 10_000).ShouldBeFalse("it has just come back");
        (stuck with { Seconds = 0 }).StoresNothing(upSinceMs: 0, nowMs: 10_000).ShouldBeFalse("it lacks nothing");
    }
}
