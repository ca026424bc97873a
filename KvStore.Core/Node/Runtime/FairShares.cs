namespace KvStore.Core.Node.Runtime;

/// <summary>
/// Something that all clients share: memory, or places. While there is enough, a host gets what it asks for. When all is taken, a host still gets an
/// equal part. So nobody can shut others out, and whoever is alone can use everything. Any thread.
/// </summary>
/// <remarks>
/// Nobody has to give anything back for that, so there must be more than <paramref name="all"/>: twice as much. The fourth host of those that come one after
/// the other, and want everything, gets the last of it. Others then wait until something is returned. They get it, because these four have more than an equal
/// part.
/// </remarks>
/// <param name="all">How much one host can have.</param>
public sealed class FairShares(long all)
{
    private readonly Lock _gate = new();
    private readonly Dictionary<ulong, long> _parts = [];
    private long _taken;

    /// <summary>Of all hosts.</summary>
    public long Taken
    {
        get
        {
            lock (_gate) return _taken;
        }
    }

    public long TakenBy(ulong host)
    {
        lock (_gate) return _parts.GetValueOrDefault(host);
    }

    /// <summary>False if it is too much for this host now.</summary>
    /// <param name="host">See <see cref="ClientAddress.Host"/>.</param>
    /// <param name="amount">More than 0.</param>
    public bool TryTake(ulong host, long amount)
    {
        lock (_gate)
        {
            if (amount > CapacityNow(host)) return false;
            _parts[host] = _parts.GetValueOrDefault(host) + amount;
            _taken += amount;
            return true;
        }
    }

    /// <summary>How much more a host can have now.</summary>
    public long CapacityOf(ulong host)
    {
        lock (_gate) return CapacityNow(host);
    }

    /// <summary>Gives back what was taken.</summary>
    public void Return(ulong host, long amount)
    {
        lock (_gate)
        {
            _taken -= amount;
            if ((_parts[host] -= amount) == 0) _parts.Remove(host);
        }
    }

    private long CapacityNow(ulong host)
    {
        var part = _parts.GetValueOrDefault(host);
        var hosts = part > 0 ? _parts.Count : _parts.Count + 1;
        return Math.Max(0, Math.Max(all - _taken, Math.Min((all / hosts) - part, (2 * all) - _taken)));
    }
}
