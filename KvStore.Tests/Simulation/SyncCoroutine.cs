using System.Collections.Concurrent;
using System.Runtime.ExceptionServices;

namespace KvStore.Tests.Simulation;

/// <summary>
/// Runs a work item so that simulated time can pass inside each of its syncs. Records that arrive during a sync then wait for the next one, as on a
/// real disk.
/// </summary>
/// <remarks>
/// This is a coroutine. The item has a thread only to keep its stack: that thread and the world's never run at the same time, so a seed still
/// decides everything.
/// </remarks>
internal sealed class SyncCoroutine : IDisposable
{
    /// <summary>The inboxes of idle threads. A new thread would begin at the idle priority of tiers.sh again.</summary>
    private static readonly ConcurrentStack<BlockingCollection<Action>> s_idle = [];

    [ThreadStatic]
    private static SyncCoroutine? t_current;

    private readonly SemaphoreSlim _resumed = new(0);
    private readonly SemaphoreSlim _yielded = new(0);
    private ExceptionDispatchInfo? _failure;
    private bool _isDone;
    private bool _isCancelled;

    public SyncCoroutine(Action item) => (s_idle.TryPop(out var inbox) ? inbox : StartThread()).Add(() => Run(item));

    /// <summary>A sync begins. Inside a coroutine, this returns at the next <see cref="Resume"/>; elsewhere at once.</summary>
    public static void OnSync()
    {
        if (t_current is not { } current) return;
        current._yielded.Release();
        current._resumed.Wait();
        if (current._isCancelled) throw new PowerCutException();
    }

    /// <summary>Runs the item up to its next sync. Returns false if it has ended instead, and throws what it threw.</summary>
    public bool Resume()
    {
        _resumed.Release();
        _yielded.Wait();
        _failure?.Throw();
        return !_isDone;
    }

    /// <summary>Ends an item that waits in a sync: its process is gone.</summary>
    public void Dispose()
    {
        if (_isDone || t_current == this) return;
        _isCancelled = true;
        _resumed.Release();
        _yielded.Wait();
    }

    private static BlockingCollection<Action> StartThread()
    {
        var inbox = new BlockingCollection<Action>();
        new Thread(Serve) { IsBackground = true }.UnsafeStart();
        return inbox;

        void Serve()
        {
            while (true)
            {
                inbox.Take()();
                t_current = null;
                s_idle.Push(inbox);
            }
        }
    }

    private void Run(Action item)
    {
        t_current = this;
        _resumed.Wait();
        try
        {
            item();
        }
        catch (Exception failure)
        {
            _failure = ExceptionDispatchInfo.Capture(failure);
        }

        _isDone = true;
        _yielded.Release();
    }
}
