using KvStore.Core.Io;

namespace KvStore.Daemon.Listeners;

/// <summary>
/// Threads of normal priority for a quota of a listener's TLS handshakes. On a busy host, threads of low priority would
/// delay peer links for seconds, and clients that reconnect together would time out again and again. A caller is unknown
/// before its handshake, so the quota is for all: a flood uses it up, and gains only that much processor time.
/// </summary>
internal sealed class PriorityHandshakes(IScheduler scheduler, IClock clock) : IDisposable
{
    private readonly TlsHandshakePool _pool = new(scheduler, TlsHandshakePool.DefaultThreads, inBackground: false);

    /// <summary>One bucket for all hosts, in which finished handshakes count, too.</summary>
    private readonly HandshakeRateLimit _quota = new();

    /// <summary>Returns the threads for one handshake, or null if the quota is used up.</summary>
    public TlsHandshakePool? TryTake() => _quota.TryBegin(host: 0, clock.BootTimeNs) ? _pool : null;

    public void Dispose() => _pool.Dispose();
}
