using System.Collections.Concurrent;
using KvStore.Core.Io.Loops;
using KvStore.Protocol.Links;

namespace KvStore.Core.Io;

/// <summary>
/// The scheduler of a real process: event loops, the thread pool, timers, and one background thread per lane. If an item throws, the
/// node's state can no longer be trusted. Then <paramref name="onFatal"/> is called, which must stop the node. Any thread may call it, more than once.
/// </summary>
/// <param name="loops">For shards. Null: they run on the thread pool, too.</param>
internal sealed class ThreadPoolScheduler(Action<Exception> onFatal, EventLoops? loops = null) : IScheduler
{
    private readonly ConcurrentQueue<PooledWork> _idle = new();
    private readonly SystemClock _clock = new();

    public void Post(IWorkItem item) => ThreadPool.UnsafeQueueUserWorkItem(Carry(item), preferLocal: false);

    public void PostShard(int number, IWorkItem shard)
    {
        if (loops is null) Post(shard);
        else loops[number].Post(shard);
    }

    public IDisposable PostAfter(long delayNs, IWorkItem item) =>
        new DelayedWork(this, item, delayNs);

    public IDisposable PostShardAfter(long delayNs, IWorkItem item) => EventLoop.TryPostAfter(delayNs, item) ?? PostAfter(delayNs, item);

    public bool TryRunBlocking(IWorkItem item) => EventLoop.TryRunBlocking(item);

    public ILane CreateLane(string name, bool inBackground = false) => new ThreadLane(name, inBackground, onFatal);

    private PooledWork Carry(IWorkItem item)
    {
        if (!_idle.TryDequeue(out var work)) work = new PooledWork(this);
        work.Item = item;
        return work;
    }

    private void Run(IWorkItem item)
    {
        FlushScope.Enter();
        try
        {
            item.Execute();
        }
        catch (Exception e)
        {
            onFatal(e);
        }
        finally
        {
            FlushScope.Leave();
        }
    }

    /// <summary>Carries an item to the thread that runs it. It is used again, so that posting allocates nothing.</summary>
    private sealed class PooledWork(ThreadPoolScheduler owner) : IThreadPoolWorkItem
    {
        public IWorkItem? Item { get; set; }

        public void Execute()
        {
            var item = Item!;
            Item = null;
            owner._idle.Enqueue(this);
            owner.Run(item);
        }
    }

    /// <summary>
    /// Never runs its item too early, although the runtime's timers may fire several milliseconds early, because it counts the coarse ticks of the
    /// system. The one-argument constructor makes the timer its own state. So the garbage collector keeps it while it runs, even if the caller does
    /// not keep the result.
    /// </summary>
    private sealed class DelayedWork : IDisposable
    {
        private readonly ThreadPoolScheduler _owner;
        private readonly IWorkItem _item;
        private readonly Timer _timer;
        private readonly long _dueNs;

        public DelayedWork(ThreadPoolScheduler owner, IWorkItem item, long delayNs)
        {
            (_owner, _item, _dueNs) = (owner, item, owner._clock.BootTimeNs + delayNs);
            _timer = new Timer(_ => OnTimer());
            Start(delayNs);
        }

        public void Dispose() => _timer.Dispose();

        private void OnTimer()
        {
            var leftNs = _dueNs - _owner._clock.BootTimeNs;
            if (leftNs > 0) Start(leftNs);
            else _owner.Run(_item);
        }

        private void Start(long leftNs) => _timer.Change((Math.Max(0, leftNs) + 999_999) / 1_000_000, Timeout.Infinite);
    }
}
