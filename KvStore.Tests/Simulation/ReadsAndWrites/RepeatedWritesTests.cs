using KvStore.Core.Node.Transport;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.ReadsAndWrites;

/// <summary>Writes with an idempotency id whose answer was lost: the node that is asked next knows their outcome.</summary>
[TestFixture]
internal sealed class RepeatedWritesTests
{
    private const long Second = 1_000_000_000;
    private const string Key = "key";

    [Test]
    public void A_write_that_outlives_its_primary_is_answered_with_the_verdict_and_takes_effect_once()
    {
        using var cluster = Started();
        var primary = cluster.LeaderOf(Key);
        var other = Enumerable.Range(1, 3).First(node => node != primary);
        cluster.Network.IsLost = (from, _, type) => from.Value == primary && type == PeerFrame.ForwardReply;
        var reply = cluster.Put(other, Key, "first", id: Id(cluster, "a"));
        cluster.World.RunFor(Second / 10);
        var second = cluster.Await(cluster.Put(primary, Key, "second")).Written.Revision;
        reply.IsDone.ShouldBeFalse("the primary has answered, and the answer was lost");
        cluster.Kill(primary);
        cluster.Await(reply).Type.ShouldBe(FrameType.WriteReply, reply.ToString());
        reply.Written.Revision.Index.ShouldBeLessThan(second.Index);
        cluster.Await(cluster.Get(other, Key)).Value.ShouldBe("second");
    }

    [Test]
    public void A_refusal_of_the_next_primary_says_nothing_of_the_first()
    {
        using var cluster = Started();
        var primary = cluster.LeaderOf(Key);
        var other = Enumerable.Range(1, 3).First(node => node != primary);
        cluster.Network.IsLost = (from, _, type) => from.Value == primary && type == PeerFrame.ForwardReply;
        var reply = cluster.Put(other, Key, "value", id: Id(cluster, "a"));
        cluster.World.RunFor(Second / 10);
        foreach (var node in Enumerable.Range(1, 3).Where(node => node != other)) cluster.Kill(node);
        var error = cluster.Await(reply).Error.ShouldNotBeNull();
        error.Outcome.ShouldBe(Outcome.Unknown, reply.ToString());
    }

    [Test]
    public void The_verdict_survives_a_power_cut_of_all_nodes()
    {
        using var cluster = Started();
        var id = Id(cluster, "a");
        var first = cluster.Await(cluster.Put(1, Key, "value", condition: WriteCondition.IfAbsent, id: id)).Written.Revision;
        foreach (var node in cluster.Running) node.Storage.RequestFlush();
        cluster.World.RunFor(Second);
        for (var node = 1; node <= 3; node++) cluster.Crash(node);
        for (var node = 1; node <= 3; node++) cluster.Restart(node);
        cluster.Await(cluster.Put(2, Key, "value", condition: WriteCondition.IfAbsent, id: id)).Written.Revision.ShouldBe(first);
        cluster.Await(cluster.Ask(3, id, Key)).Written.Revision.ShouldBe(first);
    }

    [Test]
    public void An_outcome_query_cancels_a_write_that_has_not_arrived()
    {
        using var cluster = Started();
        var id = Id(cluster, "a");
        for (var node = 1; node <= 2; node++)
        {
            var answer = cluster.Await(cluster.Ask(node, id, Key)).Error.ShouldNotBeNull();
            (answer.Code, answer.Outcome).ShouldBe((KvError.NotFound, Outcome.NotApplied));
        }

        var late = cluster.Await(cluster.Put(3, Key, "value", id: id)).Error.ShouldNotBeNull();
        (late.Code, late.Outcome, late.Advice).ShouldBe((KvError.IdReused, Outcome.NotApplied, "send it with a new id"));
        late.Message.ShouldContain("an outcome query has cancelled the write");
        cluster.Await(cluster.Get(3, Key)).Value.ShouldBeNull();
    }

    [Test]
    public void An_id_that_ends_too_late_is_refused_and_one_that_is_over_leaves_the_outcome_open()
    {
        using var cluster = Started();
        var late = cluster.Await(cluster.Put(1, Key, "value", id: IdempotencyId.Of(cluster[1].TimeMs + IdempotencyId.LongestTakenMs + 1_000, "a"u8)))
            .Error.ShouldNotBeNull();
        (late.Code, late.Outcome).ShouldBe((KvError.InvalidRequest, Outcome.NotApplied));
        var over = cluster.Await(cluster.Put(1, Key, "value", id: IdempotencyId.Of(cluster[1].TimeMs, "a"u8))).Error.ShouldNotBeNull();
        (over.Code, over.Outcome).ShouldBe((KvError.IdExpired, Outcome.Unknown));
        (over.CurrentRevision!.Value.Ticks >> 16).ShouldBeGreaterThanOrEqualTo(cluster[1].TimeMs - 1_000);
        cluster.Await(cluster.Get(1, Key)).Value.ShouldBeNull();
    }

    /// <summary>Their logs stay ahead until the clocks have caught up, and the logs decide when an id is over.</summary>
    [Test]
    public void After_all_clocks_were_days_ahead_an_id_made_by_the_time_that_a_node_tells_is_taken()
    {
        using var cluster = Started();
        SetAllAhead(cluster, 48 * 3_600_000L);
        cluster.World.RunFor(5 * Second);
        cluster.Await(cluster.Put(1, Key, "ahead")).Type.ShouldBe(FrameType.WriteReply);
        for (var node = 1; node <= 3; node++) cluster.Crash(node);
        SetAllAhead(cluster, 0);
        cluster.Restart(1);
        cluster.World.RunFor(3 * Second);
        cluster[1].TimeMs.ShouldBe(0UL, "no peer has confirmed its clock");
        for (var node = 2; node <= 3; node++) cluster.Restart(node);
        cluster.World.RunUntil(cluster.EveryPartitionIsLed, 20 * Second).ShouldBeTrue();
        var reply = cluster.Await(cluster.Put(1, Key, "value", id: Id(cluster, "a")));
        reply.Type.ShouldBe(FrameType.WriteReply, reply.ToString());
    }

    private static void SetAllAhead(SimCluster cluster, long aheadMs)
    {
        for (var node = 1; node <= 3; node++) cluster.ClockOf(node).WallOffsetMs = aheadMs;
    }

    private static IdempotencyId Id(SimCluster cluster, string name) => IdempotencyId.Of(cluster[1].TimeMs + 60_000, System.Text.Encoding.UTF8.GetBytes(name));

    private static SimCluster Started() => new SimCluster(1).Led(12 * Second);
}
