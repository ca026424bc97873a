using KvStore.Core.Io;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Node.Runtime;
using KvStore.Daemon.Config;
using KvStore.Protocol.Messages;
using Microsoft.Extensions.Logging;

namespace KvStore.Daemon.Listeners;

/// <summary>
/// The limits that all listeners of a node share: handshakes, connection slots (<c>network.max_connections</c>) and memory. Each is divided fairly among
/// the clients' hosts. Once a second, it also closes the connections whose token has ended or lost a right.
/// </summary>
internal sealed class ConnectionLimits : IDisposable
{
    /// <summary>Evicted clients take a moment to close. Until then, the node may exceed its limit by this many.</summary>
    public const int MaxEvicted = 64;

    private readonly Lock _gate = new();
    private readonly HashSet<IClientConnection> _clients = [];
    private readonly HashSet<IClientConnection> _evicted = [];
    private readonly FairShares _slots;
    private readonly Timer _sweep;
    private long _admitted;

    public ConnectionLimits(IListenerHost host, int maxConnections, IClock clock, ILogger log)
    {
        MaxConnections = maxConnections;
        Handshakes = new HandshakeLimits(host, clock, log);
        _slots = new FairShares(maxConnections);
        _sweep = WholeSeconds.Every(Sweep);
    }

    public int MaxConnections { get; }

    /// <summary>Whether clients may use TLS 1.2 (<c>tls.min_version</c>).</summary>
    public bool AllowsTls12 { get; init; }

    public HandshakeLimits Handshakes { get; }

    public ClientMemory Memory { get; } = new(ClientMemory.SharedBytes / MemoryLimit.Divisor);

    /// <summary>The number of clients since the start.</summary>
    public long Admitted => Volatile.Read(ref _admitted);

    public long FreeSlots => MaxConnections - _slots.Taken;

    /// <summary>The number of clients and of connections in their handshake.</summary>
    public int Count
    {
        get
        {
            // A connection is added before it leaves the handshakes, so this order misses none.
            var handshakes = Handshakes.Count;
            lock (_gate) return handshakes + _clients.Count;
        }
    }

    /// <summary>
    /// Takes a connection slot, which <see cref="Remove"/> returns. When all slots are taken, a host with less than its share still gets one. Then a client of
    /// the host with the most slots is evicted: an idle one if possible, because that fails no request.
    /// </summary>
    public bool TryTakeSlot(ulong host)
    {
        if (!_slots.TryTake(host, 1)) return false;
        Handshakes.LimitWaiting(FreeSlots);
        IClientConnection? victim;
        lock (_gate)
        {
            var excess = _slots.Taken - MaxConnections;
            if (excess <= 0) return true;
            victim = excess > MaxEvicted ? null
                : _clients.Where(client => !_evicted.Contains(client)).MaxBy(client => (_slots.TakenBy(client.Host), client.Pending == 0, client.SilentMs));
            if (victim is not null) _evicted.Add(victim);
        }

        if (victim is null) _slots.Return(host, 1);
        else _ = victim.EvictAsync();
        return victim is not null;
    }

    /// <summary>Registers a client that holds a slot and has got the reply to its handshake. From now on it may be ticked, drained or evicted.</summary>
    public void Add(IClientConnection client)
    {
        Interlocked.Increment(ref _admitted);
        lock (_gate) _clients.Add(client);
    }

    /// <summary>Returns the slot of a closed connection.</summary>
    public void Remove(IClientConnection client)
    {
        lock (_gate)
        {
            _clients.Remove(client);
            _evicted.Remove(client);
        }

        _slots.Return(client.Host, 1);
    }

    /// <summary>Counts the connections of each token.</summary>
    public IReadOnlyList<TokenUse> UsesOf(ClusterFile cluster) =>
    [
        .. from client in Clients()
           let name = client.Login.Token?.Name
           where name is not null
           group client.Login by name into logins
           select new TokenUse(logins.Key, (uint)logins.Count(), (uint)logins.Count(login => login.IsOutdated(cluster))),
    ];

    /// <inheritdoc cref="IClientConnection.DrainAsync"/>
    public Task DrainAsync()
    {
        Handshakes.LimitWaiting(0);
        Handshakes.EvictIdle();
        return Task.WhenAll(Clients().Select(client => client.DrainAsync()));
    }

    /// <summary>Closes all connections.</summary>
    public void Dispose()
    {
        _sweep.Dispose();
        Handshakes.CloseAll();
        foreach (var client in Clients()) client.Close();
    }

    private List<IClientConnection> Clients()
    {
        lock (_gate) return [.. _clients];
    }

    private void Sweep()
    {
        Handshakes.Sweep();
        foreach (var client in Clients())
        {
            var login = client.Login;
            if (login.Revalidate() && !login.WasNarrowed) client.Tick();
            else client.OnRevoked();
        }
    }
}
