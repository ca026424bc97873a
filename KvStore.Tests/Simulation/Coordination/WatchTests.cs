using System.Text;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Transport;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;
using static KvStore.Tests.Simulation.Coordination.CoordinationScene;

namespace KvStore.Tests.Simulation.Coordination;

/// <summary>The limits of watches, and the coincidences that random runs reach rarely or never.</summary>
[TestFixture]
internal sealed class WatchTests
{
    [Test]
    public void Follows_a_failover_within_five_seconds([Values("kill", "pause", "isolate")] string fault, [Values] bool isForwarded)
    {
        using var scene = new CoordinationScene();
        var watcher = scene.Watch();
        watcher.IsForwarded = isForwarded;
        scene.Put("before");
        scene.RunFor(100);
        var (old, failedMs) = (scene.Primary, scene.NowMs);
        if (fault == "kill") scene.Cluster.Kill(old);
        else if (fault == "pause") scene.Cluster.SchedulerOf(old).Pause();
        else scene.Isolate(old);
        scene.Put("after");
        scene.Await(() => watcher.Last is { Records.Count: 2, IsStale: false }, failedMs + 5_000 - scene.NowMs);
        scene.MustBeClean();
    }

    [Test]
    public void A_forwarded_watch_recovers_from_a_lost_reply_within_five_seconds()
    {
        using var scene = new CoordinationScene();
        var watcher = scene.Watch();
        watcher.ForwardedBy = scene.Followers[0];
        scene.Put("before");
        scene.RunFor(100);
        var lost = 0;
        scene.Cluster.Network.IsLost = (_, _, type) => type == PeerFrame.ForwardReply && lost++ == 0;
        scene.Put("after");
        scene.Await(() => watcher.Last!.Records.Count == 2, 5_000);
        lost.ShouldBeGreaterThan(1);
    }

    [Test]
    public void A_signal_watch_lists_nothing_and_has_an_update_for_each_change_and_gap([Values] bool isKey)
    {
        using var scene = new CoordinationScene();
        scene.Put("key");
        var (watcher, updates) = (scene.Watch(Tag + "key", new WatchOptions { IsSignal = true, IsKey = isKey }), 0);
        watcher.Updated = _ => updates++;
        scene.Put("other");
        scene.RunFor(Limits.PollMs + 1_000);
        updates.ShouldBe(0);
        scene.Write(new WriteOperation(WriteKind.Delete, Encoding.UTF8.GetBytes(Tag + "key")));
        scene.Await(() => updates == 1, 100);
        scene.Cluster.Kill(scene.Primary);
        scene.Await(() => updates > 1 && !watcher.Last!.IsStale, 5_000);
        watcher.Events.ShouldBeEmpty();
    }

    [Test]
    public void Is_stale_while_there_is_no_majority_and_keeps_its_copy()
    {
        using var scene = new CoordinationScene();
        scene.Put("kept");
        var (watcher, followers) = (scene.Watch(), scene.Followers);
        foreach (var node in followers) scene.Cluster.Kill(node);
        scene.Await(() => watcher.Last!.IsStale, 5_000);
        watcher.Last!.Records.Count.ShouldBe(1);
        foreach (var node in followers) scene.Cluster.Restart(node);
        scene.Await(() => !watcher.Last!.IsStale, 5_000);
        watcher.Events.Count().ShouldBe(1, "only that of the first update");
    }

    [Test]
    public void Reports_an_expiry_when_it_is_due_and_not_before()
    {
        using var scene = new CoordinationScene();
        var (watcher, sentMs) = (scene.Watch(), scene.NowMs);
        scene.Write(scene.Writer.Put(Tag + "brief") with { TtlMs = 2_500 });
        scene.Await(() => watcher.Events.Any(change => change.Cause == DeleteCause.Expired), 3_000);
        (scene.NowMs - sentMs).ShouldBeInRange(2_500, 2_700);
    }

    [Test]
    public void A_slow_user_does_not_delay_an_expiry([Values] bool isBusyWithThePut)
    {
        using var scene = new CoordinationScene();
        var (watcher, sentMs) = (scene.Watch(), scene.NowMs);
        if (isBusyWithThePut) watcher.Updated = _ => watcher.Suspend();
        else watcher.Suspend();
        scene.Write(scene.Writer.Put(Tag + "brief") with { TtlMs = 2_500 });
        scene.RunFor(2_000);
        watcher.Updated = null;
        watcher.Resume();
        scene.Await(() => watcher.Events.Any(change => change.Cause == DeleteCause.Expired), 3_000);
        (scene.NowMs - sentMs).ShouldBeInRange(2_500, 2_700);
    }

    [Test]
    public void Reports_an_expiry_soon_after_the_clocks_have_jumped_past_it()
    {
        using var scene = new CoordinationScene();
        var watcher = scene.Watch();
        scene.Write(scene.Writer.Put(Tag + "brief") with { TtlMs = 600_000 });
        scene.RunFor(1_000);
        for (var node = 1; node <= 3; node++) scene.Cluster.ClockOf(node).WallOffsetMs += 600_000;
        scene.Await(() => watcher.Events.Any(change => change.Cause == DeleteCause.Expired), 2_000);
    }

    [Test]
    public void Feeds_stay_within_their_memory_and_only_the_slow_watcher_of_the_busy_prefix_has_a_gap()
    {
        const long limit = 20_000;
        using var scene = new CoordinationScene(SimCluster.SmallOptions with { FeedBytes = limit });
        var (prompt, slow, quiet) = (scene.Watch(Tag + "busy"), scene.Watch(Tag + "busy"), scene.Watch(Tag + "quiet"));
        slow.Suspend();
        quiet.Suspend();
        for (var i = 0; i < 600; i++)
        {
            scene.Put(i < 3 ? $"quiet{i}" : $"busy{i % 10}");
            scene.Cluster[scene.Primary].Counters.FeedBytes.ShouldBeInRange(1, limit);
        }

        slow.Resume();
        quiet.Resume();
        scene.MustBeClean(prompt, slow, quiet);
        (prompt.Events.Count(change => !change.IsGap), quiet.Events.Count(change => !change.IsGap)).ShouldBe((597, 3));
        slow.Events.Count(change => change.IsGap).ShouldBe(10);
        scene.Cluster[scene.Primary].Counters.WatchGaps.ShouldBe(1);
    }

    [Test]
    public void An_idle_feed_ends_and_frees_its_memory([Values] bool isClosed)
    {
        using var scene = new CoordinationScene();
        SimWatcher[] watchers = [scene.Watch(CoordinationHistory.Prefix), scene.Watch(Tag + "key", new WatchOptions { IsKey = true })];
        scene.Put("key");
        scene.RunFor(100);
        var primary = scene.Cluster[scene.Primary];
        (primary.Counters.Feeds, primary.Counters.Watchers, primary.Counters.FeedBytes > 0).ShouldBe((2, 2, true));
        foreach (var watcher in watchers)
        {
            if (isClosed) watcher.Close();
            else watcher.Suspend();
        }

        scene.RunFor(isClosed ? 100 : Limits.PollMs + 1_000);
        scene.Cluster.Running.Sum(node => node.Counters.Watchers).ShouldBe(0);
        scene.RunFor(isClosed ? 62_000 : 31_000);
        foreach (var node in scene.Cluster.Running)
        {
            (node.Counters.Feeds, node.Counters.FeedBytes, node.Coordinator.ShardOf(default).Feeds.Memory.Taken).ShouldBe((0, 0, 0));
            node.Replicas.ShouldAllBe(replica => replica.Feeds.Listener == null);
        }
    }

    [Test]
    public void A_host_that_watches_too_many_keys_is_refused_and_another_host_is_not()
    {
        using var scene = new CoordinationScene(SimCluster.SmallOptions with { WatchBytes = 50_000 });
        var replies = Enumerable.Range(0, 100).Select(key => Poll(scene, key, host: 1)).ToList();
        replies.Count(reply => reply.Type == FrameType.ChangesReply).ShouldBeInRange(50, 70);
        (replies[^1].Error!.Code, replies[^1].Error!.Retryable).ShouldBe((KvError.Overloaded, true));
        replies[^1].Error!.Message.ShouldContain("watch a common prefix");
        Poll(scene, 100, host: 2).Type.ShouldBe(FrameType.ChangesReply);
        scene.RunFor(62_000);
        Poll(scene, 99, host: 1).Type.ShouldBe(FrameType.ChangesReply);
    }

    [Test]
    public void A_release_wakes_the_oldest_waiter_at_once_and_the_others_within_a_heartbeat()
    {
        using var scene = new CoordinationScene();
        var held = scene.Grant("lock", 15_000, isLock: true);
        var waiters = Enumerable.Range(0, 5).Select(_ => scene.Watch(Tag + "lock", new WatchOptions { IsKey = true, IsQueued = true })).ToList();
        held.Release();
        scene.Await(() => waiters.Exists(IsWoken), 10);
        scene.RunFor(1);
        waiters.Where(IsWoken).ShouldBe([waiters[0]]);
        scene.Await(() => waiters.TrueForAll(IsWoken), 250);

        static bool IsWoken(SimWatcher waiter) => waiter.Last!.Records.Count == 0;
    }

    [Test]
    public void Waiters_are_woken_in_order_of_arrival_although_their_polls_and_watches_end()
    {
        using var scene = new CoordinationScene();
        var held = scene.Grant("lock", 15_000, isLock: true);
        var waiters = Enumerable.Range(0, 4).Select(Wait).ToList();
        waiters[0].Close();
        waiters[0] = Wait(0);
        foreach (var next in waiters.ToArray())
        {
            scene.RunFor(7_000);
            held.Release();
            scene.Await(() => waiters.Exists(waiter => waiter.Last!.Records.Count == 0), 50);
            next.Last!.Records.ShouldBeEmpty();
            next.Close();
            waiters.Remove(next);
            held = scene.Grant("lock", 15_000, isLock: true);
        }

        SimWatcher Wait(int id)
        {
            var options = new WatchOptions { IsKey = true, IsQueued = true, Waiter = (ulong)id };
            var waiter = scene.NewWatcher(Tag + "lock", options);
            waiter.ForwardedBy = id % 2 == 0 ? scene.Followers[0] : 0;
            waiter.Start();
            scene.RunFor(50);
            return waiter;
        }
    }

    [Test]
    public void A_listing_in_pages_shows_one_state_while_writes_continue()
    {
        using var scene = new CoordinationScene(SimCluster.SmallOptions with { PollReplyBytes = 400 });
        for (var key = 10; key < 70; key++) scene.Put($"{key}");
        scene.Writer.Link.LateMs = 5;
        var watcher = scene.NewWatcher().Start();
        for (var i = 0; i < 20; i++) scene.Write(scene.Writer.Put($"{Tag}{10 + i}"), scene.Writer.Put($"{Tag}{69 - i}"));
        watcher.Seen.Updates[0].Update!.Records.Values.ShouldContain(record => record.Revision.Index > 62, "writes fell into the listing");
        scene.MustBeClean(watcher);
    }

    [Test]
    public void A_deposed_primary_gives_no_first_update()
    {
        using var scene = new CoordinationScene();
        var old = scene.Primary;

        // With a slow clock, it notices the cut later than the others do.
        scene.Cluster.ClockOf(old).DriftPpm = -500_000;
        scene.Isolate(old);
        scene.Await(() => scene.Primary != old, 5_000);
        scene.Cluster.BodyOf(scene.Cluster.Put(scene.Primary, Tag + "new", "v"));
        scene.Cluster[old].LeaderOf(scene.Cluster.PartitionOf(Tag)).Value.ShouldBe((ushort)old, "it has not noticed");
        var watcher = scene.NewWatcher().Start(askedNode: old);
        scene.Await(() => watcher.Last is not null, 5_000);
        watcher.Last!.Records.Count.ShouldBe(1);
    }

    [Test]
    public void A_fast_write_appears_only_when_it_is_committed()
    {
        using var scene = new CoordinationScene(SimCluster.SmallOptions with { PollReplyBytes = 1 });
        foreach (var key in (string[])["a", "b", "c"]) scene.Put(key);

        // The first page has confirmed the primary, and the later ones are read after the cut.
        var (watcher, old) = (scene.NewWatcher().Start(), scene.Primary);
        watcher.Suspend();
        scene.RunFor(10);
        scene.Isolate(old);
        scene.Cluster.BodyOf(scene.Cluster.Put(old, Tag + "fast", "v", WriteMode.Fast));
        watcher.Resume();
        scene.Await(() => watcher.Last is not null, 100);
        watcher.Last!.Records.Count.ShouldBe(3);
        scene.RunFor(3_000);
        scene.Cluster.Network.Heal();
        scene.Await(() => watcher.Last!.Records.Count == 4, 5_000);
        scene.MustBeClean(watcher);
    }

    [Test]
    public void Goes_back_with_a_forced_recovery()
    {
        using var scene = new CoordinationScene();
        scene.Put("kept");
        var (watcher, survivor) = (scene.Watch(), scene.Followers[0]);
        int[] lost = [scene.Primary, scene.Followers[1]];
        scene.RunFor(500);
        scene.Isolate(survivor);
        for (var i = 0; i < 20; i++) scene.Cluster.BodyOf(scene.Cluster.Put(lost[0], Tag + "lost", $"v{i}"));
        scene.RunFor(100);
        watcher.Last!.Records.Count.ShouldBe(2);
        watcher.Suspend();
        foreach (var node in lost) scene.Cluster.Crash(node);
        scene.Cluster.Network.Heal();
        scene.RunFor(3_000);
        scene.Cluster.ForceRecovery(lost);
        scene.Await(scene.Cluster.EveryPartitionIsLed, 20_000);
        watcher.Resume();
        scene.Await(() => watcher.Last is { Records.Count: 1, IsStale: false }, 5_000);
        (watcher.Events.Last().Cause, watcher.Events.Last().IsGap).ShouldBe((DeleteCause.Unknown, true));
    }

    /// <summary>A watch may outlive its cluster, if a snapshot is restored into a new one at the same addresses. There, indexes begin again.</summary>
    [Test]
    public void A_position_from_another_cluster_begins_a_listing()
    {
        using var old = new CoordinationScene();
        using var restored = new CoordinationScene(seed: 2);
        for (var i = 0; i < 20; i++) old.Put("1");
        var position = NewsOf(Poll(old, key: 1, host: 1)).Position;
        NewsOf(Poll(restored, key: 1, host: 1)).Position.Index.ShouldBeLessThan(position.Index);
        restored.Put("1");
        var news = NewsOf(Poll(restored, key: 1, host: 1, position));
        (news.BeginsListing, news.Changes.Count).ShouldBe((true, 1));

        static PartitionChanges NewsOf(SimReply reply) => ChangesReply.Decode(reply.Body).Partitions.ShouldHaveSingleItem();
    }

    private static SimReply Poll(CoordinationScene scene, int key, ulong host, FeedPosition? position = null)
    {
        var poll = new ChangesRequest
        {
            Prefix = SimWriter.Utf8($"{Tag}{key}"),
            IsKey = true,
            PartitionCount = 16,
            Watcher = 1,
            Positions = [position ?? new FeedPosition(scene.Cluster.PartitionOf(Tag).Value)],
        };
        return scene.Cluster.Await(scene.Cluster.Send(scene.Primary, FrameType.Changes, poll.Encode, client: new ClientAddress(host, 1)));
    }
}
