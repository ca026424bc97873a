using KvStore.Core.Io;
using KvStore.Core.Node.Runtime;

namespace KvStore.Daemon.Listeners;

/// <summary>
/// The threads that compute TLS handshakes. Any caller can start one, and each takes a millisecond or more. So the threads have a low priority, and hosts are
/// queued fairly. A host that floods the node delays the handshake of another host by only one of its own.
/// </summary>
/// <param name="threads">The number of threads.</param>
/// <param name="inBackground">False only for <see cref="PriorityHandshakes"/>.</param>
internal sealed class TlsHandshakePool(IScheduler scheduler, int threads, bool inBackground = true) : IDisposable
{
    private readonly WorkerPool _pool = new(scheduler, inBackground ? "tls" : "tls-first", threads, inBackground);

    public static int DefaultThreads => Math.Clamp(Environment.ProcessorCount / 2, 1, 8);

    /// <summary>
    /// Completes on one of the threads, where the caller runs until its next await. The first step is cancelled if the
    /// connection is closed by then. Later steps still run, because a client closes right after its alert.
    /// </summary>
    /// <param name="host">From <see cref="MemberHosts.CallerAt"/>.</param>
    /// <param name="isMember">The members' hosts get a third of all turns, however many other hosts call.</param>
    /// <param name="hasBegun">The later steps of a handshake do not wait behind the first steps of others.</param>
    public async Task TurnAsync(ulong host, bool isMember, Func<bool> isClosed, bool hasBegun = false)
    {
        var isOpen = await _pool.SwitchTo(isMember ? 1UL : hasBegun ? 2UL : 0UL, host);
        if (!isOpen || (!hasBegun && isClosed())) throw new OperationCanceledException();
    }

    public void Dispose() => _pool.Dispose();
}
