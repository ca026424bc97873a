using KvStore.Core.Io;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Watches.Replicas;
using KvStore.Core.Primitives;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Node;

[TestFixture]
internal sealed class ShardEventTests
{
    [Test]
    public void Callbacks_run_in_order_until_the_stop_and_are_then_refused_or_dropped()
    {
        var node = BareNode.With(new ClusterTime(new SystemClock(), 3, 0), new IdleScheduler());
        var shard = new Shard(node, new FeedTable(node, 0), 0);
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
