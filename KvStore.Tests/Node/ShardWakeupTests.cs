using KvStore.Core.Io;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Replicas.Reads;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Watches.Replicas;
using KvStore.Core.Primitives;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Node;

/// <summary>A real thread posts to a shard at the very moment at which another one ends the shard's slice.</summary>
[TestFixture]
[NonParallelizable]
internal sealed class ShardWakeupTests
{
    [Test]
    public void An_event_that_arrives_as_a_slice_ends_does_not_wait_for_the_next_one()
    {
        using var scheduler = new OneThread();
        var node = BareNode.With(new ClusterTime(new SystemClock(), 3, 0), scheduler);
        var shard = new Shard(node, new FeedTable(node, 0), 0);
        var end = new LastAnswer();

        // A stopped shard refuses every read, so it answers without the rest of a node.
        shard.Post(ShardEvent.Stop(() => { }));
        for (var i = 1; i <= 20_000; i++)
        {
            shard.Post(ShardEvent.Read(new ReadBarrier { Partition = default, DeadlineNs = 0, Completion = end }));
            var round = i;
            if (!SpinWait.SpinUntil(() => end.Count == round, 2_000)) Assert.Fail($"event {i} is queued, but the shard was not scheduled");
        }

        end.Count.ShouldBe(20_000);
    }

    private sealed class LastAnswer : IBarrierCompletion
    {
        private int _count;

        public int Count => Volatile.Read(ref _count);

        public void OnBarrier(PartitionId partition, BarrierVerdict verdict, NodeId leader) => Volatile.Write(ref _count, _count + 1);
    }

    /// <summary>Spins for work, so that it is there within nanoseconds.</summary>
    private sealed class OneThread : IScheduler, IDisposable
    {
        private readonly Thread _thread;
        private IWorkItem? _next;
        private bool _ended;

        public OneThread()
        {
            _thread = new Thread(Serve);
            _thread.Start();
        }

        public void Post(IWorkItem item) => Volatile.Write(ref _next, item);

        public IDisposable PostAfter(long delayNs, IWorkItem item) => throw new NotSupportedException();

        public ILane CreateLane(string name, bool inBackground) => throw new NotSupportedException();

        public void Dispose()
        {
            Volatile.Write(ref _ended, true);
            _thread.Join();
        }

        private void Serve()
        {
            while (!Volatile.Read(ref _ended)) Interlocked.Exchange(ref _next, null)?.Execute();
        }
    }
}
