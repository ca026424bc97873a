using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Client;

/// <summary>
/// Limits the large requests in flight on one connection to the memory that a node grants them (<see cref="Limits.PendingRequestBytes"/>). Each takes parts of
/// a window, and two of the largest fill it.
/// </summary>
#pragma warning disable CA1001 // A semaphore whose wait handle is never requested holds nothing to dispose of.
internal sealed class LargeWindow
#pragma warning restore CA1001
{
    private const int Parts = 16;
    private const int PartBytes = Limits.PendingRequestBytes / Parts;

    /// <summary>An upper bound of a request's size without keys and values.</summary>
    private const int Overhead = 64 << 10;

    private readonly SemaphoreSlim _free = new(Parts);

    /// <summary>Only one request at a time acquires parts. Two that each hold some and need more would deadlock.</summary>
    private readonly SemaphoreSlim _acquiring = new(1);

    /// <summary>Returns the parts that a request takes, or 0 if it is not large.</summary>
    /// <param name="bytes">The size of its keys and values.</param>
    public static int PartsOf(int bytes) => bytes > Limits.LargeFrameBytes ? Math.Min(Parts, ((bytes + Overhead) / PartBytes) + 1) : 0;

    /// <summary>Acquires parts of the window. Returns false if the deadline passes first.</summary>
    /// <exception cref="OperationCanceledException">The caller cancelled the request.</exception>
    public async ValueTask<bool> TryEnterAsync(int parts, Deadline deadline, CancellationToken cancellation)
    {
        if (parts == 0) return true;
        if (!await _acquiring.WaitAsync(deadline.RemainingMs, cancellation).ConfigureAwait(false)) return false;
        var taken = 0;
        try
        {
            while (taken < parts && await _free.WaitAsync(deadline.RemainingMs, cancellation).ConfigureAwait(false)) taken++;
            return taken == parts;
        }
        finally
        {
            if (taken < parts) Leave(taken);
            _acquiring.Release();
        }
    }

    public void Leave(int parts)
    {
        if (parts > 0) _free.Release(parts);
    }
}
