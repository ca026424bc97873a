using KvStore.Core.Io;

namespace KvStore.Daemon.Etcd;

/// <summary>Measures how long work waits for the thread pool, where Kestrel queues every gRPC call. Any thread.</summary>
internal sealed class ThreadPoolDelay(IClock clock) : IThreadPoolWorkItem
{
    private long _queuedNs;

    /// <summary>Returns how long the probe has waited so far. If none is queued, it queues one.</summary>
    public long Read()
    {
        var nowNs = clock.BootTimeNs;
        if (Interlocked.CompareExchange(ref _queuedNs, nowNs, 0) is not 0 and var queuedNs) return nowNs - queuedNs;
        ThreadPool.UnsafeQueueUserWorkItem(this, preferLocal: false);
        return 0;
    }

    public void Execute() => Volatile.Write(ref _queuedNs, 0);
}
