using KvStore.Core.Node.Runtime;
using KvStore.Core.Storage.Table;

namespace KvStore.Core.Node.Requests.Data;

/// <summary>Tries reads on the event loop, where a small one costs least. Any thread.</summary>
internal sealed class InlineReads
{
    /// <summary>A failed attempt is wasted, and the next reads are often alike. So many of them get none.</summary>
    private const int SkippedAfterFailure = 15;

    /// <summary>Threads may lose each other's updates, which only moves the next attempt.</summary>
    private volatile int _skips;

    /// <summary>Returns false if a worker must run the read: it may be large, or need the disk.</summary>
    public bool TryRun(Action read)
    {
        if (_skips is > 0 and var skips) _skips = skips - 1;
        else if (CachedAttempt.TryRun(read, NodeContext.MaxBytesNow)) return true;
        else _skips = SkippedAfterFailure;
        return false;
    }
}
