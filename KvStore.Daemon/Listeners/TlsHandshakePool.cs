using KvStore.Core.Io;
using KvStore.Core.Node.Runtime;
using KvStore.Protocol.Links;

namespace KvStore.Daemon.Listeners;

/// <summary>
/// The threads that compute TLS handshakes. Any caller can start one, and each takes a millisecond or more. So the threads have a low priority, and hosts are
/// queued fairly. A host that floods the node delays the handshake of another host by only one of its own.
/// </summary>
/// <param name="threads">The number of threads.</param>
internal sealed class TlsHandshakePool(IScheduler scheduler, int threads) : IWorkItem, IDisposable
{
    private readonly ILane[] _lanes = [.. Enumerable.Range(0, threads).Select(i => scheduler.CreateLane($"greetings-{i}", inBackground: true))];
    private readonly FairQueue _waiting = new();
    private readonly Lock _gate = new();
    private int _next;
    private bool _isDisposed;

    /// <summary>Completes on one of the threads, where the caller runs until its next await. Cancelled if the connection is closed by then.</summary>
    /// <param name="isMember">The members' hosts get half of all handshakes, however many other hosts call.</param>
    public Task TurnAsync(FrameConnection connection, bool isMember)
    {
        var turn = new TaskCompletionSource();
        lock (_gate)
        {
            if (_isDisposed) return Task.FromCanceled(new CancellationToken(canceled: true));
            _waiting.Add(Give, long.MaxValue, isMember ? 1UL : 0UL, ClientAddress.Of(connection.Remote).Host);
            _lanes[_next = (_next + 1) % _lanes.Length].Post(this);
        }

        return turn.Task;

        void Give()
        {
            if (connection.IsClosed) turn.SetCanceled();
            else turn.SetResult();
        }
    }

    /// <summary>Each post runs one waiting handshake. The fair queue decides which.</summary>
    void IWorkItem.Execute()
    {
        Action give;
        lock (_gate) give = _waiting.Take();
        give();
    }

    public void Dispose()
    {
        lock (_gate) _isDisposed = true;
        foreach (var lane in _lanes) lane.Dispose();
    }
}
