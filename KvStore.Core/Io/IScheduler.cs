namespace KvStore.Core.Io;

/// <summary>A piece of work that can be queued without allocation.</summary>
internal interface IWorkItem
{
    void Execute();
}

/// <summary>
/// The thread seam. Everything in Core that does not run on its caller's thread uses this. In production there are event loops, the thread
/// pool and a few dedicated threads. In a simulation, one loop runs everything.
/// </summary>
internal interface IScheduler
{
    /// <summary>Runs <paramref name="item"/> soon, on a thread of the pool.</summary>
    void Post(IWorkItem item);

    /// <summary>Runs a shard soon, on its event loop if there are any.</summary>
    /// <param name="number">The number of the shard.</param>
    /// <param name="shard">The work of the shard. It must not block.</param>
    void PostShard(int number, IWorkItem shard) => Post(shard);

    /// <summary>
    /// Runs <paramref name="item"/> once, <paramref name="delayNs"/> nanoseconds from now, or some milliseconds later. If the result is disposed
    /// before that, the item does not run.
    /// </summary>
    IDisposable PostAfter(long delayNs, IWorkItem item);

    /// <summary>As <see cref="PostAfter"/>, for a shard that is running. The item runs on the shard's event loop, and must not block.</summary>
    IDisposable PostShardAfter(long delayNs, IWorkItem item) => PostAfter(delayNs, item);

    /// <summary>
    /// Lets a caller on an event loop run an item that blocks on the disk, on its own thread, as soon as the loop has sent. That saves two wake-ups over a
    /// lane. False if that is not possible now.
    /// </summary>
    bool TryRunBlocking(IWorkItem item) => false;

    /// <summary>
    /// Creates a lane: a queue with its own thread (the WAL writer, flush, heartbeats). Its items run one at a time, in order, and may block on the
    /// disk.
    /// </summary>
    /// <param name="name">The name of the thread.</param>
    /// <param name="inBackground">Gives the thread a low priority, for long work that no request waits for.</param>
    ILane CreateLane(string name, bool inBackground = false);
}

/// <summary>See <see cref="IScheduler.CreateLane"/>. Dispose waits for the queued items, and then ends the thread.</summary>
internal interface ILane : IDisposable
{
    void Post(IWorkItem item);

    /// <summary>The same as <see cref="Post"/>, but not before some nanoseconds have passed. If the lane has ended by then, the item does not run.</summary>
    void PostAfter(long delayNs, IWorkItem item);
}
