using KvStore.Core.Node.Transport;
using KvStore.Core.Ring;
using KvStore.Protocol.Links;

namespace KvStore.Daemon.Peers;

/// <summary>The connections to another member, one per lane. The link ends when the member is removed or gets another address.</summary>
internal sealed class PeerLink : IDisposable
{
    private readonly FrameConnection?[] _lanes = new FrameConnection?[(int)PeerLane.Bulk + 1];
    private readonly CancellationTokenSource _end;
    private volatile TaskCompletionSource _controlOpened = NewSignal();
    private long _controlSetAtMs;

    /// <param name="member">The other member.</param>
    /// <param name="stop">Cancels all links.</param>
    public PeerLink(ClusterMember member, CancellationToken stop)
    {
        Member = member;
        _end = CancellationTokenSource.CreateLinkedTokenSource(stop);
        Ended = _end.Token;
    }

    public ClusterMember Member { get; }

    /// <summary>Cancelled when the link ends. Then the member is not dialled any more.</summary>
    public CancellationToken Ended { get; }

    /// <summary>When the member left the cluster, in <see cref="Environment.TickCount64"/>. Null while it is a member.</summary>
    public long? LeftAtMs { get; private set; }

    /// <summary>The last DNS problem that was logged for the member's host name.</summary>
    public string DnsProblem { get; set; } = "";

    public IEnumerable<FrameConnection> Connections => _lanes.OfType<FrameConnection>();

    /// <summary>Null while there is no connection. Any thread may read it, and one at a time may set it.</summary>
    public FrameConnection? this[PeerLane lane]
    {
        get => Volatile.Read(ref _lanes[(int)lane]);
        set
        {
            Volatile.Write(ref _lanes[(int)lane], value);
            if (lane != PeerLane.Control) return;
            Volatile.Write(ref _controlSetAtMs, Environment.TickCount64);
            if (value is not null) _controlOpened.TrySetResult();
            else if (_controlOpened.Task.IsCompleted) _controlOpened = NewSignal();
        }
    }

    /// <summary>Whether the connection of the control lane has received anything since its handshake.</summary>
    public bool IsHeard => this[PeerLane.Control]?.LastReceivedMs > Volatile.Read(ref _controlSetAtMs);

    /// <summary>Completes when the control lane has a connection.</summary>
    public Task ControlOpened => _controlOpened.Task;

    /// <summary>Marks the member as removed. Its connections stay open for now, because the requests that it has forwarded still need replies.</summary>
    public void Leave()
    {
        LeftAtMs ??= Environment.TickCount64;
        _end.Cancel();
    }

    public void Dispose()
    {
        _end.Cancel();
        _end.Dispose();
    }

    private static TaskCompletionSource NewSignal() => new(TaskCreationOptions.RunContinuationsAsynchronously);
}
