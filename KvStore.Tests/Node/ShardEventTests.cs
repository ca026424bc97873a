using KvStore.Core.Io;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Watches.Replicas;
using KvStore.Core.Primitives;
using KvStore.Tests.Daemon.Listeners;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Node;

[TestFixture]
internal sealed class ShardEventTests
{
    [Test]
    public void Callbacks_run_in_order_until_the_stop_and_are_then_refused_or_dropped()
    {
        var shard = NewShard(new SystemClock());
        var calls = new List<string>();

        shard.Post(ShardEvent.ForShard(_ => calls.Add("first"), refuse: () => calls.Add("first refused")));
        shard.Post(ShardEvent.ForReplica(new PartitionId(0), _ => calls.Add("no such replica")));
        shard.Post(ShardEvent.ForShard(_ => calls.Add("second")));
        shard.Post(ShardEvent.Stop(() => calls.Add("stopped")));
        shard.Post(ShardEvent.ForShard(_ => calls.Add("late")));
        shard.Post(ShardEvent.LogTimesWanted(new PartitionId(0), new LogIndex(1), times => calls.Add(times is null ? "no times" : "times")));
        shard.Execute();

        calls.ShouldBe(["first", "second", "stopped", "no times"]);
    }

    [Test]
    public void A_slice_takes_a_whole_flood_so_that_no_queue_forms_in_front_of_admission()
    {
        var shard = NewShard(new SystemClock());
        var handled = 0;
        for (var i = 0; i < 10_000; i++) shard.Post(ShardEvent.ForShard(_ => handled++));
        shard.Post(ShardEvent.Stop(() => { }));

        shard.Execute();

        handled.ShouldBe(10_000);
    }

    [Test]
    public void A_slice_ends_although_events_keep_arriving()
    {
        var shard = NewShard(new SystemClock());
        var refused = 0;
        shard.Post(ShardEvent.Stop(PostAnother));

        shard.Execute();

        refused.ShouldBeInRange(1, 1_000);

        void PostAnother() => shard.Post(ShardEvent.ForShard(_ => { }, refuse: () =>
        {
            if (++refused < 100_000) PostAnother();
        }));
    }

    [Test]
    public void The_time_in_a_long_slice_does_not_count_towards_the_timeout_of_the_next_one()
    {
        var clock = new ManualClock();
        var shard = NewShard(clock);
        shard.Post(ShardEvent.Stop(() => clock.BootTimeNs += 400_000_000));

        shard.Execute();

        shard.LastSliceNs.ShouldBe(clock.BootTimeNs);
    }

    [TestCase(false, 599, false)]
    [TestCase(false, 600, true)]
    [TestCase(true, 1_799, false)]
    [TestCase(true, 1_800, true)]
    public void A_shard_of_a_saturated_node_gets_three_timeouts(bool isSaturated, long idleMs, bool hangs) =>
        new LoadState { IsSaturated = isSaturated }.ShardHangs(idleMs * 1_000_000, 600_000_000).ShouldBe(hangs);

    private static Shard NewShard(IClock clock)
    {
        var node = BareNode.With(new ClusterTime(clock, 3, 0), new IdleScheduler());
        return new Shard(node, new FeedTable(node, 0), 0);
    }

    /// <summary>Runs nothing, because the test runs the shard itself.</summary>
    private sealed class IdleScheduler : IScheduler
    {
        public void Post(IWorkItem item)
        {
        }

        public IDisposable PostAfter(long delayNs, IWorkItem item) => throw new NotSupportedException();

        public ILane CreateLane(string name, bool inBackground) => throw new NotSupportedException();
    }
}
