namespace KvStore.Core.Io;

/// <summary>A queue and the one background thread that serves it. After an item has thrown, nothing more runs.</summary>
/// <remarks>
/// The thread waits on a monitor, which sleeps at once. A semaphore would first spin and yield, dozens of times per wait. On a small host, that takes
/// the processor from the threads that would have produced work.
/// </remarks>
internal sealed class ThreadLane : ILane
{
    /// <summary>With this priority, the thread gets a tenth of the processor time of a normal one, and all of it on an idle host.</summary>
    private const int BackgroundNice = 10;

    private readonly Queue<IWorkItem> _queue = new();

    /// <summary>By the time since boot at which they are due.</summary>
    private readonly PriorityQueue<IWorkItem, long> _later = new();
    private readonly SystemClock _clock = new();
    private readonly bool _inBackground;
    private readonly Action<Exception> _onFatal;
    private readonly Thread _thread;
    private bool _closed;

    public ThreadLane(string name, bool inBackground, Action<Exception> onFatal)
    {
        _inBackground = inBackground;
        _onFatal = onFatal;
        _thread = new Thread(Serve) { Name = name, IsBackground = true };
        _thread.Start();
    }

    public void Post(IWorkItem item)
    {
        lock (_queue)
        {
            ObjectDisposedException.ThrowIf(_closed, this);
            _queue.Enqueue(item);
            if (_queue.Count == 1) Monitor.Pulse(_queue);
        }
    }

    public void PostAfter(long delayNs, IWorkItem item)
    {
        lock (_queue)
        {
            _later.Enqueue(item, _clock.BootTimeNs + delayNs);
            Monitor.Pulse(_queue);
        }
    }

    /// <summary>Waits for the queued items, unless the lane's own thread calls this.</summary>
    public void Dispose()
    {
        lock (_queue)
        {
            if (_closed) return;
            _closed = true;
            Monitor.Pulse(_queue);
        }

        if (Thread.CurrentThread != _thread) _thread.Join();
    }

    private void Serve()
    {
        // A failure is ignored, because the priority is only a hint. Threads of .NET have no priority of their own on Linux.
        if (_inBackground) _ = Native.SetPriority(Native.PriorityOfThread, 0, BackgroundNice);
        try
        {
            while (TryTake(out var item)) item.Execute();
        }
        catch (Exception e)
        {
            _onFatal(e);
        }
    }

    private bool TryTake(out IWorkItem item)
    {
        lock (_queue)
        {
            while (true)
            {
                var waitNs = _later.TryPeek(out _, out var dueNs) ? dueNs - _clock.BootTimeNs : long.MaxValue;
                if (waitNs <= 0) _queue.Enqueue(_later.Dequeue());
                else if (_queue.Count > 0 || _closed) return _queue.TryDequeue(out item!);
                else Monitor.Wait(_queue, waitNs == long.MaxValue ? Timeout.Infinite : (int)Math.Min(int.MaxValue, (waitNs + 999_999) / 1_000_000));
            }
        }
    }
}
