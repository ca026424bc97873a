using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Api;

/// <summary>
/// Releases locks whose acquisition has ended with an unknown outcome. The client never learns the lease, so it cannot do that itself. The cause is mostly an
/// outage, so the revocation is repeated until the log has decided it, for up to ten minutes. After that, the lease must expire.
/// </summary>
internal sealed class AbandonedLocks
{
    private const int MaxPending = 1_000;
    private const long GiveUpAfterMs = 600_000;

    private static readonly TimeSpan s_pause = TimeSpan.FromMilliseconds(500);

    private int _pending;
    private volatile bool _isClosed;

    public async Task ReleaseAsync(NodeCalls calls, LeaseInfo lease)
    {
        var isAdmitted = Interlocked.Increment(ref _pending) <= MaxPending;
        var untilMs = Environment.TickCount64 + GiveUpAfterMs;
        while (isAdmitted && !_isClosed && Environment.TickCount64 < untilMs && !await TryRevokeAsync(calls, lease)) await Task.Delay(s_pause);
        Interlocked.Decrement(ref _pending);
    }

    public void Close() => _isClosed = true;

    /// <summary>Returns false if another attempt may succeed.</summary>
    private static async Task<bool> TryRevokeAsync(NodeCalls calls, LeaseInfo lease)
    {
        try
        {
            await calls.WithDefaultTimeout().WriteAsync([WriteOperation.Revoke(lease.Name, lease.Id)]);
            return true;
        }
        catch (KvException failure)
        {
            return !failure.Retryable && failure.Outcome != Outcome.Unknown;
        }
    }
}
