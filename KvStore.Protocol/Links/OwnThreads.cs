namespace KvStore.Protocol.Links;

/// <summary>Runs asynchronous code without the thread pool, on callers, receiving threads and the timer thread.</summary>
/// <remarks>
/// An await first asks whether its task has completed, and then registers a continuation. If another thread completes the
/// task in between, the runtime queues the continuation to the pool. So these threads take turns, as in an event loop.
/// </remarks>
internal static class OwnThreads
{
    /// <summary>A thread holds this while it starts or continues such code. It must not block meanwhile.</summary>
    public static Lock Turn { get; } = new();

    public static TTask Start<TTask>(Func<TTask> call)
        where TTask : Task
    {
        lock (Turn) return call();
    }

    /// <summary>Runs blocking work on a new thread, which then also runs the continuation.</summary>
    public static Task<bool> RunBlocking(Func<bool> work)
    {
        var done = new TaskCompletionSource<bool>();
        new Thread(Run) { IsBackground = true }.UnsafeStart();
        return done.Task;

        void Run()
        {
            var task = new Task<bool>(work);
            task.RunSynchronously(TaskScheduler.Default);
            lock (Turn) done.SetFromTask(task);
        }
    }
}
