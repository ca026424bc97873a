namespace KvStore.Daemon.Listeners;

/// <summary>
/// How many TLS handshakes a host may leave unfinished. The first message of a handshake costs the caller nothing, because it can be sent again,
/// and costs the node a millisecond or more. Finished handshakes do not count. Any thread.
/// </summary>
internal sealed class HandshakeRateLimit
{
    public const int AtOnce = 256;

    /// <summary>So many unfinished ones are forgiven each second.</summary>
    public const int PerSecond = 20;

    private const long EachNs = 1_000_000_000 / PerSecond;

    /// <summary>When all unfinished handshakes of a host are forgiven (ns since boot).</summary>
    private readonly Dictionary<ulong, long> _forgivenNs = [];
    private readonly Lock _gate = new();

    /// <summary>Whether the host may begin another one. It counts as unfinished until <see cref="Finish"/>.</summary>
    public bool TryBegin(ulong host, long nowNs)
    {
        lock (_gate)
        {
            var forgivenNs = Math.Max(_forgivenNs.GetValueOrDefault(host), nowNs) + EachNs;
            if (forgivenNs - nowNs > AtOnce * EachNs) return false;
            _forgivenNs[host] = forgivenNs;
            return true;
        }
    }

    public void Finish(ulong host)
    {
        lock (_gate)
            if (_forgivenNs.TryGetValue(host, out var forgivenNs)) _forgivenNs[host] = forgivenNs - EachNs;
    }

    /// <summary>Forgets the hosts that owe nothing.</summary>
    public void Sweep(long nowNs)
    {
        lock (_gate)
            foreach (var (host, forgivenNs) in _forgivenNs)
                if (forgivenNs <= nowNs) _forgivenNs.Remove(host);
    }
}
