namespace KvStore.Core.Node.Runtime;

/// <summary>
/// Divides a resource, such as memory or connection slots, among client hosts. While enough is free, a host gets what it asks for. When the capacity is used
/// up, a host still gets an equal share. So no host can lock others out, and a lone host can use everything. Any thread.
/// </summary>
/// <remarks>
/// Nothing is ever revoked, so the total may reach twice <paramref name="capacity"/>. If hosts arrive one after the other and each takes all it can, the fourth
/// reaches that limit. Later hosts wait until something is returned. They then get it, because the first four hold more than an equal share.
/// </remarks>
/// <param name="capacity">The most that one host can take.</param>
internal sealed class FairShares(long capacity)
{
    private readonly Lock _gate = new();
    private readonly Dictionary<ulong, long> _shares = [];
    private long _taken;

    /// <summary>The amount that all hosts hold together.</summary>
    public long Taken
    {
        get
        {
            lock (_gate) return _taken;
        }
    }

    public long TakenBy(ulong host)
    {
        lock (_gate) return _shares.GetValueOrDefault(host);
    }

    /// <summary>Returns false if the amount exceeds what the host may take now.</summary>
    /// <param name="host">See <see cref="ClientAddress.Host"/>.</param>
    /// <param name="amount">More than 0.</param>
    public bool TryTake(ulong host, long amount)
    {
        lock (_gate)
        {
            if (amount > CapacityNow(host)) return false;
            _shares[host] = _shares.GetValueOrDefault(host) + amount;
            _taken += amount;
            return true;
        }
    }

    /// <summary>How much more a host can have now.</summary>
    public long CapacityOf(ulong host)
    {
        lock (_gate) return CapacityNow(host);
    }

    public void Return(ulong host, long amount)
    {
        lock (_gate)
        {
            _taken -= amount;
            if ((_shares[host] -= amount) == 0) _shares.Remove(host);
        }
    }

    private long CapacityNow(ulong host)
    {
        var share = _shares.GetValueOrDefault(host);
        var hosts = share > 0 ? _shares.Count : _shares.Count + 1;
        return Math.Max(0, Math.Max(capacity - _taken, Math.Min((capacity / hosts) - share, (2 * capacity) - _taken)));
    }
}
