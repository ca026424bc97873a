namespace KvStore.Daemon.Listeners;

/// <summary>
/// A leaky bucket for the TLS handshakes that a host leaves unfinished. The first message of a handshake costs the caller nothing, because it can be replayed,
/// and costs the node a millisecond or more. Finished handshakes do not count. Any thread may call it.
/// </summary>
internal sealed class HandshakeRateLimit(int burst = HandshakeRateLimit.Burst)
{
    public const int Burst = 256;

    /// <summary>This many unfinished handshakes drain from the bucket each second.</summary>
    public const int PerSecond = 20;

    private const long EachNs = 1_000_000_000 / PerSecond;

    private const long ExemptNs = 60_000_000_000;

    private readonly Dictionary<ulong, long> _exemptUntilNs = [];

    /// <summary>The time at which each host's bucket is empty, in nanoseconds since boot.</summary>
    private readonly Dictionary<ulong, long> _emptyAtNs = [];
    private readonly Lock _gate = new();

    /// <summary>Whether the host may begin another one. It counts as unfinished until <see cref="Finish"/>.</summary>
    public bool TryBegin(ulong host, long nowNs)
    {
        lock (_gate)
        {
            if (nowNs < _exemptUntilNs.GetValueOrDefault(host)) return true;
            var emptyAtNs = Math.Max(_emptyAtNs.GetValueOrDefault(host), nowNs) + EachNs;
            if (emptyAtNs - nowNs > burst * EachNs) return false;
            _emptyAtNs[host] = emptyAtNs;
            return true;
        }
    }

    public void Finish(ulong host, long count = 1)
    {
        lock (_gate)
            if (_emptyAtNs.TryGetValue(host, out var emptyAtNs)) _emptyAtNs[host] = emptyAtNs - (count * EachNs);
    }

    /// <summary>Lifts a host's limit for a minute.</summary>
    public void Exempt(ulong host, long nowNs)
    {
        lock (_gate) _exemptUntilNs[host] = nowNs + ExemptNs;
    }

    /// <summary>Forgets the hosts whose bucket is empty.</summary>
    public void Sweep(long nowNs)
    {
        lock (_gate)
        {
            foreach (var (host, emptyAtNs) in _emptyAtNs)
                if (emptyAtNs <= nowNs) _emptyAtNs.Remove(host);
            foreach (var (host, untilNs) in _exemptUntilNs)
                if (untilNs <= nowNs) _exemptUntilNs.Remove(host);
        }
    }
}
