using KvStore.Core.Node.Runtime;

namespace KvStore.Daemon.Listeners.Native;

/// <summary>
/// Measures how long a client's pipelined writes wait before the node reads them: in its send queue, and in both
/// sockets. A Pong queues behind them, so each frame that arrives before it has waited since the Ping.
/// If the socket runs empty meanwhile, the writes wait for the client's own link, which is no overload.
/// Only the receive loop uses this.
/// </summary>
internal struct QueueProbe
{
    private const int WritesBetweenPings = 64;
    private const long IntervalNs = 100_000_000;

    /// <summary>A longer round trip has waited in a queue itself.</summary>
    private const long MaxRoundTripNs = 500_000_000;

    private int _writes;
    private long _pingedNs;
    private bool _awaitsPong;
    private (int Count, long AtNs) _emptyReads;
    private StandingQueue _standing;

    /// <summary>Null until the first Pong, because a client may ignore Pings while it is busy.</summary>
    private long? _roundTripNs;

    /// <summary>Counts a pipelined write. Returns true if the caller must send a Ping.</summary>
    public bool OnWrite(long nowNs)
    {
        if (_awaitsPong || ++_writes < WritesBetweenPings || nowNs - _pingedNs < IntervalNs) return false;
        (_writes, _pingedNs, _awaitsPong) = (0, nowNs, true);
        return true;
    }

    /// <summary>Returns whether to refuse a write that arrives now.</summary>
    /// <param name="emptyReads">How often the socket has run empty.</param>
    public bool TryShed(int emptyReads, long targetNs, long nowNs)
    {
        if (emptyReads != _emptyReads.Count) _emptyReads = (emptyReads, nowNs);
        return _awaitsPong && _standing.TryShed(WaitNs(nowNs), targetNs, nowNs);
    }

    public void OnPong(long targetNs, long nowNs)
    {
        if (WaitNs(nowNs) <= targetNs) _standing.OnDrained();
        if (_awaitsPong) _roundTripNs = Math.Min(_roundTripNs ?? MaxRoundTripNs, nowNs - _pingedNs);
        _awaitsPong = false;
    }

    /// <summary>Returns how long a frame that arrives now has waited at least.</summary>
    public readonly long WaitNs(long nowNs) => _awaitsPong && _roundTripNs is { } roundTripNs
        ? Math.Max(0, nowNs - Math.Max(_pingedNs + roundTripNs, _emptyReads.AtNs))
        : 0;
}
