using KvStore.Core.Io;
using KvStore.Core.Node.Runtime;
using KvStore.Daemon.Listeners.Native;
using KvStore.Protocol.Links;

namespace KvStore.Daemon.Listeners;

/// <summary>
/// The threads that compute TLS greetings. Anybody can send a greeting, and each takes a millisecond or more. So the threads run in the background,
/// and hosts take turns. A host that calls all the time delays the greeting of another host by one turn.
/// </summary>
/// <param name="threads">How many.</param>
internal sealed class TlsHandshakePool(IScheduler scheduler, int threads) : IWorkItem, IDisposable
{
    private readonly ILane[] _lanes = [.. Enumerable.Range(0, threads).Select(i => scheduler.CreateLane($"greetings-{i}", inBackground: true))];
    private readonly FairQueue _waiting = new();
    private readonly Lock _gate = new();
    private int _next;
    private bool _isDisposed;

    /// <summary>Ends on one of the threads, where the caller goes on until it waits again. Cancelled if the connection is closed by then.</summary>
    /// <param name="isMember">The hosts of members have half of all turns, however many others call.</param>
    public Task TurnAsync(FrameConnection connection, bool isMember)
    {
        var turn = new TaskCompletionSource();
        lock (_gate)
        {
            if (_isDisposed) return Task.FromCanceled(new CancellationToken(canceled: true));
            _waiting.Add(Give, long.MaxValue, isMember ? 1UL : 0UL, ClientSession.AddressOf(connection.Remote).Host);
            _lanes[_next = (_next + 1) % _lanes.Length].Post(this);
        }

        return turn.Task;

        void Give()
        {
            if (connection.IsClosed) turn.SetCanceled();
            else turn.SetResult();
        }
    }

    /// <summary>Each post gives one turn. The queue decides who gets it.</summary>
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
