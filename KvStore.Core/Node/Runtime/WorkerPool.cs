using System.Runtime.CompilerServices;
using KvStore.Core.Io;
using KvStore.Core.Primitives;
using KvStore.Core.Storage.Table;

namespace KvStore.Core.Node.Runtime;

/// <summary>Dedicated threads for work that may block on the disk or take long, so that it delays neither an event loop nor the .NET thread pool.</summary>
/// <remarks>
/// Work is posted in one of two ways, and each pool is used in only one of them. Work for a <b>partition</b> always goes to the same thread, so it runs one
/// item at a time and in order. Work for a <b>client</b> waits in a <see cref="FairQueue"/> for the next free thread, so an item should not run longer than
/// other clients can wait. Work must not throw. Every item that the pool has accepted runs exactly once, at the latest in <see cref="Dispose"/>.
/// </remarks>
internal sealed class WorkerPool : IDisposable
{
    private const int MaxOrderedItems = 1024;
    private const long MaxOrderedBytes = 32L << 20;
    private const long MaxClientBytes = 64L << 20;

    /// <summary>The bytes that a client's item is charged on top of its request. This limits one host to 32,768 queued items.</summary>
    private const int ClientItemBytes = 2 << 10;

    private readonly IScheduler _scheduler;
    private readonly Worker[] _workers;
    private readonly Lock _gate = new();

    /// <summary>The worker that has rested least comes first, because its stack and buffers are still cached.</summary>
    private readonly Stack<Worker> _idle;
    private readonly FairQueue _fair = new();
    private readonly FairShares _clientBytes = new(MaxClientBytes);
    private WorkerPool? _cold;
    private int _orderedItems;
    private long _orderedBytes;
    private volatile bool _isClosed;

    /// <param name="name">The threads are called name-0, name-1, and so on.</param>
    /// <param name="inBackground">Whether the threads have a low priority.</param>
    public WorkerPool(IScheduler scheduler, string name, int threads, bool inBackground = false)
    {
        _scheduler = scheduler;
        _workers = [.. Enumerable.Range(0, threads).Select(i => new Worker(this, scheduler.CreateLane($"{name}-{i}", inBackground)))];
        _idle = new Stack<Worker>(_workers);
    }

    /// <summary>The threads that may wait for the disk: those of a second pool, or else this pool's own.</summary>
    internal WorkerPool Cold => _cold ?? this;

    /// <summary>
    /// Creates a pool whose threads never wait for a table. They run client work as a <see cref="CachedAttempt"/>. If
    /// that needs the disk, the work runs again in <see cref="Cold"/>.
    /// </summary>
    internal static WorkerPool ForReads(IScheduler scheduler, string name, int threads, int coldThreads) =>
        new(scheduler, name, threads) { _cold = new WorkerPool(scheduler, $"{name}-cold", coldThreads) };

    /// <summary>Queues work behind the partition's earlier work, without a limit.</summary>
    /// <exception cref="ObjectDisposedException">The pool is closed.</exception>
    public void Post(PartitionId partition, Action work) => _workers[partition.Value % _workers.Length].Lane.Post(new WorkItem(work));

    /// <summary>Queues work behind the partition's earlier work. Returns false if the pool is full or closed.</summary>
    /// <param name="bytes">The memory that the work holds until it has run.</param>
    public bool TryPost(PartitionId partition, int bytes, Action work)
    {
        var items = Interlocked.Increment(ref _orderedItems);
        if (Interlocked.Add(ref _orderedBytes, bytes) > MaxOrderedBytes || items > MaxOrderedItems)
        {
            ReleaseOrdered(bytes);
            return false;
        }

        try
        {
            Post(partition, () =>
            {
                work();
                ReleaseOrdered(bytes);
            });
            return true;
        }
        catch (ObjectDisposedException)
        {
            ReleaseOrdered(bytes);
            return false;
        }
    }

    /// <summary>Queues work fairly by host and connection. Returns false if the host has used up its share of the queue, or the pool is closed.</summary>
    /// <param name="bytes">The size of the request.</param>
    /// <param name="deadlineNs">Work that starts after this time (ns since boot) must only end its request. See <see cref="EndLate"/>.</param>
    public bool TryPost(in ClientAddress client, int bytes, Action work, long deadlineNs = long.MaxValue)
    {
        bytes += ClientItemBytes;
        var (host, port) = (client.Host, client.Port);
        if (!_clientBytes.TryTake(host, bytes)) return false;
        if (TryEnqueue(_cold is null ? Run : RunCached, deadlineNs, host, port)) return true;
        _clientBytes.Return(host, bytes);
        return false;

        // Cold work keeps its bytes here, so the second queue is bounded and need not refuse it.
        void RunCached()
        {
            if (CachedAttempt.TryRun(work)) _clientBytes.Return(host, bytes);
            else if (!Cold.TryEnqueue(Run, deadlineNs, host, port)) Run();
        }

        void Run()
        {
            _clientBytes.Return(host, bytes);
            work();
        }
    }

    /// <summary>
    /// When awaited, queues the caller fairly and resumes it on a thread of the pool. If the pool closes first, the caller resumes on another thread and the
    /// result is false. The queue has no limit, so the caller must limit how many wait.
    /// </summary>
    /// <param name="path">The caller's position in the <see cref="FairQueue"/>. Callers without one resume in the order of their arrival.</param>
    public ThreadSwitch SwitchTo(params ulong[] path) => new(this, path);

    /// <summary>
    /// Runs client work whose deadline has passed on the calling thread, because all workers may hang on the disk. Otherwise those requests would pile up,
    /// and their connections would accept no more requests, not even ones that need no disk.
    /// </summary>
    public void EndLate(long nowNs)
    {
        var late = new List<Action>();
        lock (_gate) _fair.TakeLate(nowNs, late);
        foreach (var work in late) work();
        _cold?.EndLate(nowNs);
    }

    /// <summary>Closes the pool and waits for its threads. Client work that is still queued then runs on the calling thread.</summary>
    public void Dispose()
    {
        lock (_gate) _isClosed = true;
        foreach (var worker in _workers) worker.Lane.Dispose();
        while (TakeNext() is { } work) work();
        _cold?.Dispose();
    }

    private void ReleaseOrdered(int bytes)
    {
        Interlocked.Decrement(ref _orderedItems);
        Interlocked.Add(ref _orderedBytes, -bytes);
    }

    private bool TryEnqueue(Action work, long deadlineNs, params ReadOnlySpan<ulong> path)
    {
        lock (_gate)
        {
            if (_isClosed) return false;
            _fair.Add(work, deadlineNs, path);
            if (_idle.TryPop(out var worker)) worker.Wake();
            return true;
        }
    }

    private Action? TakeNext()
    {
        lock (_gate) return _fair.IsEmpty ? null : _fair.Take();
    }

    private void OnFree(Worker worker)
    {
        lock (_gate)
        {
            if (_fair.IsEmpty || _isClosed) _idle.Push(worker);
            else worker.Wake();
        }
    }

    /// <summary>The awaitable of <see cref="SwitchTo"/>.</summary>
    public readonly struct ThreadSwitch(WorkerPool pool, ulong[] path) : ICriticalNotifyCompletion
    {
        public bool IsCompleted => false;

        public ThreadSwitch GetAwaiter() => this;

        public bool GetResult() => !pool._isClosed;

        public void OnCompleted(Action continuation) => UnsafeOnCompleted(continuation);

        public void UnsafeOnCompleted(Action continuation)
        {
            if (!pool.TryEnqueue(continuation, long.MaxValue, path)) pool._scheduler.Post(new WorkItem(continuation));
        }
    }

    /// <summary>One thread. It takes client work only when it is free, so an item that hangs delays none that another thread could run.</summary>
    private sealed class Worker(WorkerPool pool, ILane lane) : IWorkItem
    {
        public ILane Lane => lane;

        public void Wake() => lane.Post(this);

        public void Execute()
        {
            pool.TakeNext()?.Invoke();
            pool.OnFree(this);
        }
    }
}
