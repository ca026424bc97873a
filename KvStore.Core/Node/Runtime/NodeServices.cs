using KvStore.Core.Io;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;

namespace KvStore.Core.Node.Runtime;

/// <summary>Handles a frame from a peer, on the connection's thread. The body is valid only during the call.</summary>
internal delegate void PeerFrameHandler(NodeId from, PeerFrame type, ulong requestId, ReadOnlySpan<byte> body);

/// <summary>
/// The timers, peer frame handlers and resources of a node's services. Each service registers its own before the node starts. Timers run on the heartbeat
/// thread, so they must not block. Both timers and disposal follow the order of registration.
/// </summary>
internal sealed class NodeServices(IClock clock) : IDisposable
{
    public const long SecondNs = 1_000_000_000;

    private readonly List<Action> _timers = [];
    private readonly PeerFrameHandler?[] _handlers = new PeerFrameHandler?[byte.MaxValue + 1];
    private readonly List<IDisposable> _resources = [];

    /// <summary>Runs <paramref name="tick"/> once per heartbeat interval.</summary>
    public void EveryHeartbeat(Action tick) => _timers.Add(tick);

    /// <summary>Runs <paramref name="tick"/> at the first heartbeat after each interval. Intervals that were missed are not made up.</summary>
    /// <param name="delayNs">The time from now until the first run.</param>
    /// <param name="onlyIf">While this is false, a run that is due is postponed.</param>
    public void Every(long intervalNs, Action tick, long delayNs = 0, Func<bool>? onlyIf = null)
    {
        var dueNs = clock.BootTimeNs + delayNs;
        _timers.Add(() =>
        {
            var nowNs = clock.BootTimeNs;
            if (nowNs < dueNs || onlyIf?.Invoke() == false) return;
            dueNs = nowNs + intervalNs;
            tick();
        });
    }

    /// <exception cref="InvalidOperationException">One of the types already has a handler.</exception>
    public void Handle(ReadOnlySpan<PeerFrame> types, PeerFrameHandler handler)
    {
        foreach (var type in types)
        {
            if (_handlers[(byte)type] is not null) throw new InvalidOperationException($"the peer frame {type} already has a handler");
            _handlers[(byte)type] = handler;
        }
    }

    /// <summary>Disposes the resources after the node's shards have stopped, and before its storage closes.</summary>
    public void Own(params ReadOnlySpan<IDisposable> resources) => _resources.AddRange(resources);

    /// <summary>Runs the timers that are due.</summary>
    public void Tick()
    {
        foreach (var timer in _timers) timer();
    }

    /// <summary>Passes a frame to its handler. A frame without one is ignored, because it may come from a newer release.</summary>
    public void Dispatch(NodeId from, PeerFrame type, ulong requestId, ReadOnlySpan<byte> body) => _handlers[(byte)type]?.Invoke(from, type, requestId, body);

    public void Dispose()
    {
        foreach (var resource in _resources) resource.Dispose();
    }
}
