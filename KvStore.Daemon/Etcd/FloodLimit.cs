namespace KvStore.Daemon.Etcd;

/// <summary>
/// Decides when one gRPC connection is flooded, and limits its calls only then. It has no clock and no I/O. Any thread.
/// </summary>
/// <remarks>
/// A call that its client cancels at the deadline costs the node more than a write. So once all calls of a flood arrive
/// late, the node never catches up. A low limit of streams keeps the late calls in the client. The node also refuses
/// the writes that it has no time for, so that the client's queue stays short.
/// </remarks>
internal sealed class FloodLimit
{
    /// <summary>A backlog that is shorter or smaller is a burst, however slow the node is.</summary>
    private const long MaxBacklogNs = 3_000_000_000, MaxBacklogCalls = 12_000;

    /// <summary>The phases after the last sign of a flood. First all writes are refused, and then the excess.</summary>
    private const long FlushNs = 700_000_000, FloodNs = 30_000_000_000;

    /// <summary>The writes that a connection may have open while all are refused.</summary>
    private const int FlushedWrites = 32;

    /// <summary>The open writes that are served, and those to be refused. All writers of a node share them.</summary>
    private const int ServedWrites = 256, ExcessWrites = 84, MinServedWrites = 8, MinExcessWrites = 24;

    /// <summary>A cancelled write adds this much to the score, and another write subtracts 1.</summary>
    private const int CancelScore = 3, MaxScore = 64 * CancelScore;

    private readonly Lock _gate = new();
    private (long Ns, long Calls)? _behindSince;
    private long _signNs = long.MinValue / 2;
    private int _score;

    public bool IsFlooded(long nowNs) => nowNs - Volatile.Read(ref _signNs) < FloodNs;

    /// <summary>Returns how many writes the client may have open, or null if there is no limit.</summary>
    /// <param name="writers">The node's connections that have writes in progress.</param>
    public int? MaxWrites(int writers, long nowNs) =>
        IsFlushing(nowNs) ? FlushedWrites
        : IsFlooded(nowNs) ? Served(writers) + Math.Max(MinExcessWrites, ExcessWrites / Math.Max(1, writers))
        : null;

    /// <param name="writes">Those that the connection has in progress.</param>
    public bool Refuses(int writes, int writers, long nowNs) =>
        IsFlushing(nowNs) || (IsFlooded(nowNs) && writes > Served(writers));

    /// <summary>A flood begins when the node lacks the CPU time to empty the socket. One reader calls it.</summary>
    /// <param name="calls">All that the node has begun, because a flood may come through many connections.</param>
    public void OnRead(bool isBehind, long calls, long nowNs)
    {
        _behindSince = isBehind ? _behindSince ?? (nowNs, calls) : null;
        if (_behindSince is { } since && nowNs - since.Ns > MaxBacklogNs && calls - since.Calls > MaxBacklogCalls)
            Volatile.Write(ref _signNs, nowNs);
    }

    /// <summary>A flood goes on while the client cancels over a quarter of its writes.</summary>
    public void OnWriteEnded(bool isCancelled, long nowNs)
    {
        lock (_gate)
        {
            _score = Math.Clamp(_score + (isCancelled ? CancelScore : -1), 0, MaxScore);
            if (_score == MaxScore && IsFlooded(nowNs)) Volatile.Write(ref _signNs, nowNs);
        }
    }

    private static int Served(int writers) => Math.Max(MinServedWrites, ServedWrites / Math.Max(1, writers));

    private bool IsFlushing(long nowNs) => nowNs - Volatile.Read(ref _signNs) < FlushNs;
}
