namespace KvStore.Protocol.Links;

/// <summary>
/// While a thread handles a read, or an iteration of its event loop, the frames that it sends are only queued. They leave together when the thread is done.
/// Otherwise every request and every reply would cost a separate system call.
/// </summary>
internal static class FlushScope
{
    [ThreadStatic]
    private static List<OutgoingQueue>? t_waiting;

    [ThreadStatic]
    private static int t_depth;

    public static void Enter() => t_depth++;

    public static void Leave()
    {
        if (t_depth > 1 || t_waiting is not { Count: > 0 } waiting)
        {
            t_depth--;
            return;
        }

        // The scope is still active while it flushes, so new frames on this thread join the end of the list.
        for (var i = 0; i < waiting.Count; i++) waiting[i].FlushDeferred();
        waiting.Clear();
        t_depth--;
    }

    /// <summary>Whether the current thread will flush the queue at the end of its scope.</summary>
    /// <param name="queue">Each thread that appends to the queue notes it once, so that no frame waits for the scope of another thread.</param>
    /// <param name="deferredBy">The thread that noted it last.</param>
    internal static bool TryDefer(OutgoingQueue queue, ref int deferredBy)
    {
        if (t_depth == 0) return false;
        var self = Environment.CurrentManagedThreadId;
        if (deferredBy != self) (t_waiting ??= []).Add(queue);
        deferredBy = self;
        return true;
    }
}
