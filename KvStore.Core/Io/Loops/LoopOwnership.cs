namespace KvStore.Core.Io.Loops;

/// <summary>
/// Decides which of an event loop's two threads runs the loop. The owner may release the loop while it waits for the disk. The spare thread sleeps on an
/// outer epoll set that contains the loop's own, so it wakes only if the loop gets an event in that time.
/// </summary>
/// <remarks>
/// One atomic flag says whether the loop is free, and exchanging it also publishes the loop's state to the next owner. A thread that wakes in vain finds the
/// flag cleared, and sleeps again.
/// </remarks>
internal sealed class LoopOwnership : IDisposable
{
    private readonly Epoll _loop;
    private readonly Epoll _outer = new();
    private int _isFree;

    /// <param name="loop">The loop's epoll set. At first the loop has an owner.</param>
    public LoopOwnership(Epoll loop)
    {
        _loop = loop;
        _outer.AddNested(loop);
    }

    /// <summary>The owner gives the loop up. The next event, or one that is already pending, wakes the spare thread.</summary>
    public void Release()
    {
        Interlocked.Exchange(ref _isFree, 1);
        _outer.ArmNested(_loop, isArmed: true);
    }

    /// <summary>Takes the loop back. False if the other thread has it.</summary>
    public bool TryAcquire()
    {
        if (Interlocked.Exchange(ref _isFree, 0) == 0) return false;
        _outer.ArmNested(_loop, isArmed: false);
        return true;
    }

    /// <summary>Waits as the spare thread until the loop is free and has an event.</summary>
    public void Acquire()
    {
        do _outer.Wait(untilOneComes: true);
        while (Interlocked.Exchange(ref _isFree, 0) == 0);
    }

    public void Dispose() => _outer.Dispose();
}
