using KvStore.Core.Io;

namespace KvStore.Daemon.Listeners;

/// <summary>
/// Threads of normal priority for a quota of a listener's TLS handshakes. On a busy host, threads of low priority would
/// delay peer links for seconds, and clients that reconnect together would time out again and again. A caller is unknown
/// before its handshake, so the quota is for all: a flood uses it up, and gains only that much processor time.
/// </summary>
internal sealed class PriorityHandshakes(IScheduler scheduler, IClock clock) : IDisposable
{
    public const int Burst = 2 * HandshakeLimits.MaxPending;

    private readonly TlsHandshakePool _pool = new(scheduler, TlsHandshakePool.DefaultThreads, inBackground: false);

    /// <summary>One bucket for all hosts. It has room for all pending handshakes, and for some that have failed.</summary>
    private readonly HandshakeRateLimit _quota = new(Burst);
    private long _admitted;

    /// <summary>Returns the threads for one handshake, or null if the quota is used up.</summary>
    /// <param name="admitted">The clients that the node has authenticated since its start. Each returns its share.</param>
    public TlsHandshakePool? TryTake(long admitted)
    {
        _quota.Finish(host: 0, admitted - Interlocked.Exchange(ref _admitted, admitted));
        return _quota.TryBegin(host: 0, clock.BootTimeNs) ? _pool : null;
    }

    /// <summary>Returns the share of a handshake of which nothing was computed.</summary>
    public void Return() => _quota.Finish(host: 0);

    public void Dispose() => _pool.Dispose();
}
