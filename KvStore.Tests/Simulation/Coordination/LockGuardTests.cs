using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.Coordination;

/// <summary>No write breaks a held lock, and an eviction ends its renewals.</summary>
internal sealed class LockGuardTests
{
    private const long Second = 1_000_000_000;
    private const string Key = "{t}lock";
    private const ulong Lease = 7;

    private static readonly WriteOperation s_grant =
        WriteOperation.Grant(SimWriter.Utf8(Key), Lease, TimeSpan.FromMinutes(1));
    private static readonly WriteOperation s_renewal = WriteOperation.Renew(s_grant.Key, Lease);
    private static readonly WriteOperation s_revocation = WriteOperation.Revoke(s_grant.Key, Lease);
    private static readonly WriteOperation s_take =
        WriteOperation.Put(Key, "1", WriteCondition.IfAbsent) with { Lease = Lease };

    [Test]
    public void No_write_of_another_client_changes_a_held_lock()
    {
        using var cluster = new SimCluster(1).Led();
        var held = Write(cluster, s_grant, s_take);
        WriteOperation[] writes =
        [
            WriteOperation.Put(Key, "2"), WriteOperation.Delete(Key), WriteOperation.Add(Key, 1),
            WriteOperation.Put(Key, "2", WriteCondition.IfRevision(held)),
            WriteOperation.Delete(Key, WriteCondition.IfPresent), WriteOperation.Persist(Key),
            WriteOperation.Expire(Key, TimeSpan.FromSeconds(1)), WriteOperation.Put(Key, "2") with { KeepsTtl = true },
        ];
        var present = WriteOperation.Check(Key, WriteCondition.IfPresent);
        foreach (var write in writes)
        {
            var refusal = ShouldBeRefused(cluster, Send(cluster, WriteOperation.Put("{t}other", "v"), present, write));
            (refusal.Operation, refusal.Message).ShouldBe(((ushort)2, "'{t}lock' is a lock that is held"));
        }

        ShouldBeRefused(cluster, cluster.Put(1, Key, "fast", WriteMode.Fast));
        ShouldBeRefused(cluster, cluster.Delete(1, Key, WriteMode.Fast));
        ShouldBeRefused(cluster, Send(cluster, CheckOf(held), WriteOperation.Put(Key, "without the lease")));
        Write(cluster, CheckOf(held), WriteOperation.Check("{t}other", WriteCondition.IfAbsent));
    }

    [Test]
    public void A_write_right_behind_the_acquisition_is_refused(
        [Values(WriteMode.Strong, WriteMode.Fast)] WriteMode mode)
    {
        using var cluster = new SimCluster(1).Led();
        var acquisition = Send(cluster, s_grant, s_take);
        ShouldBeRefused(cluster, cluster.Delete(cluster.LeaderOf(Key), Key, mode));
        cluster.BodyOf(acquisition);
    }

    [Test]
    public void A_lock_is_guarded_right_after_a_restart_of_all_nodes_and_on_a_node_that_is_cut_off()
    {
        using var cluster = new SimCluster(1, 3, 16, SimCluster.SmallOptions).Led();
        var held = Write(cluster, s_grant, s_take);

        // The lease is then in a table, and no node applies its entry again.
        for (var i = 0; i < 40; i++) Write(cluster, WriteOperation.Put("{t}filler", new byte[100_000]));
        cluster.World.RunFor(2 * Second);
        for (var node = 1; node <= 3; node++) cluster.Crash(node);
        for (var node = 1; node <= 3; node++) cluster.Restart(node);
        cluster.Led();
        ShouldBeRefused(cluster, Send(cluster, WriteOperation.Delete(Key)));

        Write(cluster, s_renewal, CheckOf(held));
        var follower = (cluster.LeaderOf(Key) % 3) + 1;
        cluster.World.RunFor(Second);
        for (var node = 1; node <= 3; node++)
            if (node != follower) cluster.Crash(node);
        cluster.World.RunFor(5 * Second);
        ShouldBeRefused(cluster, cluster.Delete(follower, Key, WriteMode.Fast));
        cluster.BodyOf(cluster.Delete(follower, "{t}filler", WriteMode.Fast));
    }

    [Test]
    public void A_fast_write_of_a_node_that_restarted_and_is_cut_off_loses_against_the_lock()
    {
        using var cluster = new SimCluster(1, 3, 16, SimCluster.SmallOptions).Led();
        var held = Write(cluster, s_grant, s_take);
        for (var i = 0; i < 40; i++) Write(cluster, WriteOperation.Put("{t}filler", new byte[100_000]));
        cluster.World.RunFor(2 * Second);
        var lone = (cluster.LeaderOf(Key) % 3) + 1;
        cluster.Network.IsLost = (from, to, _) => from.Value == lone || to.Value == lone;
        cluster.Crash(lone);
        cluster.Restart(lone);
        cluster.World.RunFor(6 * Second);
        cluster.Await(cluster.Delete(lone, Key, WriteMode.Fast)).Written.Detached.ShouldBeTrue();
        cluster.Network.IsLost = (_, _, _) => false;
        cluster.World.RunUntil(() => cluster[lone].Counters.DetachedWrites == 0, 30 * Second).ShouldBeTrue();
        Write(cluster, s_renewal, CheckOf(held));
    }

    [Test]
    public void The_holder_writes_and_releases_its_lock()
    {
        using var cluster = new SimCluster(1).Led();
        Write(cluster, s_grant, s_take);
        var held = Write(cluster, WriteOperation.Put(Key, "1") with { Lease = Lease });
        held = Write(cluster, WriteOperation.Put(Key, "2", WriteCondition.IfRevision(held)) with { Lease = Lease });
        Write(cluster, s_renewal);
        Write(cluster, CheckOf(held), WriteOperation.Delete(Key));
        Write(cluster, s_revocation);

        Write(cluster, s_grant, s_take);
        Write(cluster, WriteOperation.Put(Key, "done"), s_revocation);
        cluster.BodyOf(cluster.Delete(1, Key, WriteMode.Fast));
    }

    [Test]
    public void Other_leased_records_and_an_expired_lock_are_not_guarded()
    {
        using var cluster = new SimCluster(1).Led();
        Write(cluster, s_grant);
        var registered = Write(cluster, s_take);
        Write(cluster, s_take with { Condition = WriteCondition.IfRevision(registered) });
        Write(cluster, s_renewal);
        Write(cluster, WriteOperation.Delete(Key));
        Write(cluster, s_revocation);

        Write(cluster, s_grant, s_take, WriteOperation.Put("{t}attached", "v") with { Lease = Lease });
        Write(cluster, WriteOperation.Delete("{t}attached"));
        cluster.World.RunFor(63 * Second);
        Write(cluster, WriteOperation.Put(Key, "v", WriteCondition.IfAbsent));
        cluster.BodyOf(cluster.Delete(1, Key, WriteMode.Fast));
    }

    [Test]
    public void A_lock_without_a_mark_gets_it_with_its_next_renewal()
    {
        using var cluster = new SimCluster(1).Led();
        Write(cluster, s_grant);
        Write(cluster, s_renewal, CheckOf(Write(cluster, s_take)));
        ShouldBeRefused(cluster, Send(cluster, WriteOperation.Delete(Key)));
    }

    [Test]
    public void A_repeated_write_keeps_its_outcome_although_its_key_has_become_a_lock()
    {
        using var cluster = new SimCluster(1).Led();
        var id = IdempotencyId.Of(cluster[1].TimeMs + 60_000, "a"u8);
        var first = cluster.BodyOf(Delete());
        Write(cluster, s_grant, s_take);
        WriteReply.Decode(cluster.BodyOf(Delete()))[0].Revision.ShouldBe(WriteReply.Decode(first)[0].Revision);

        SimReply Delete() => cluster.Send(
            1, FrameType.Write, body => WriteRequest.Encode(body, WriteMode.Strong,
                [WriteOperation.Delete(Key)], requestId: id.Encoded.Span));
    }

    [Test]
    public void An_evicted_lock_cannot_be_renewed_and_stays_until_its_release_or_its_old_expiry(
        [Values] bool isReleased)
    {
        using var cluster = new SimCluster(1).Led();
        var held = Write(cluster, s_grant, s_take);
        cluster.World.RunFor(50 * Second);
        Write(cluster, s_take with { Condition = WriteCondition.IfRevision(held) });
        var refusal = cluster.Await(Send(cluster, s_renewal)).Error.ShouldNotBeNull();
        (refusal.Code, refusal.Message).ShouldBe((KvError.ConditionFailed, "the lock was evicted"));
        ShouldBeRefused(cluster, Send(cluster, WriteOperation.Delete(Key)));
        if (isReleased) Write(cluster, s_revocation);
        else cluster.World.RunFor(13 * Second);
        Write(cluster, s_grant, s_take);
    }

    private static WriteOperation CheckOf(WireRevision held) =>
        WriteOperation.Check(Key, WriteCondition.IfRevision(held));

    private static ErrorReply ShouldBeRefused(SimCluster cluster, SimReply reply)
    {
        var refusal = cluster.Await(reply).Error.ShouldNotBeNull();
        (refusal.Code, refusal.Outcome).ShouldBe((KvError.InvalidRequest, Outcome.NotApplied), refusal.Message);
        refusal.Advice.ShouldContain("lock KEY --evict");
        return refusal;
    }

    private static SimReply Send(SimCluster cluster, params WriteOperation[] operations) =>
        cluster.Send(cluster.LeaderOf(Key), FrameType.Write,
            body => WriteRequest.Encode(body, WriteMode.Strong, operations));

    private static WireRevision Write(SimCluster cluster, params WriteOperation[] operations) =>
        WriteReply.Decode(cluster.BodyOf(Send(cluster, operations)))[0].Revision;
}
