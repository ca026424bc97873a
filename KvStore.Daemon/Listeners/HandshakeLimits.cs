using System.Net;
using KvStore.Core.Io;
using KvStore.Core.Node.DataDirectory;
using Microsoft.Extensions.Logging;

namespace KvStore.Daemon.Listeners;

/// <summary>
/// Bounds what a caller can take before it is authenticated: the number of connections, their time, and the rate of TLS handshakes. It closes the connections
/// that exceed a bound by disposing them. Any thread may call it. An address of null means the local socket.
/// </summary>
internal sealed class HandshakeLimits(IListenerHost node, IClock clock, ILogger log)
{
    public const int MaxPending = PendingHandshakes<IDisposable>.Max;

    private const long ReportEveryMs = 60_000;

    /// <summary>A refused client has tried again by then.</summary>
    private const long RetryWithinMs = 5_000;

    private readonly Lock _gate = new();
    private readonly PendingHandshakes<IDisposable> _pending = new();
    private readonly HandshakeQueue _queue = new();
    private readonly HandshakeRateLimit _tlsRate = new();
    private readonly HandshakeRateLimit _startRate = new(burst: 1);
    private volatile KnownMembers _members = new(null, new MemberHosts([]));

    /// <summary>The connections that this node has closed since its last report.</summary>
    private int _dropped;

    private long _reportAtMs;
    private long _congestedUntilMs;

    public int Count
    {
        get
        {
            lock (_gate) return _pending.Count;
        }
    }

    public IClock Clock => clock;

    /// <summary>Whether some clients that <see cref="TryShed"/> has refused may still be trying to connect.</summary>
    public bool HasShedLately => NowMs < Volatile.Read(ref _congestedUntilMs);

    private long NowMs => clock.BootTimeNs / 1_000_000;

    /// <inheritdoc cref="MemberHosts.CallerAt"/>
    public (ulong Host, bool IsMember) CallerAt(IPEndPoint? remote)
    {
        var (cluster, known) = (node.Cluster, _members);
        if (!ReferenceEquals(known.Cluster, cluster))
            _members = known = new(cluster, new MemberHosts(cluster?.Topology.Members.Select(member => member.Address) ?? []));
        return known.Hosts.CallerAt(remote);
    }

    /// <summary>
    /// Whether a new client must be refused, so that those before it finish. The client then backs off. After such a
    /// refusal, a starting node accepts only a trickle, because it needs the processor for its log and its peers.
    /// It refuses no client earlier, because released clients do not retry their first connection.
    /// </summary>
    public bool TryShed(IPEndPoint remote)
    {
        var (host, isMember) = CallerAt(remote);
        if (isMember) return false;
        bool isCongested;
        lock (_gate) isCongested = _pending.IsCongestedFor(host, NowMs);
        var isThrottled = HasShedLately && node.AwaitsPrimaries;
        if (!isCongested && (!isThrottled || _startRate.TryBegin(host: 0, clock.BootTimeNs))) return false;

        Volatile.Write(ref _congestedUntilMs, NowMs + RetryWithinMs);
        NoteDropped(1);
        return true;
    }

    /// <inheritdoc cref="PendingHandshakes{T}.OnQueued"/>
    public void OnQueued(IDisposable connection)
    {
        lock (_gate) _pending.OnQueued(connection);
    }

    /// <inheritdoc cref="PendingHandshakes{T}.OnServed"/>
    public void OnServed(IDisposable connection)
    {
        lock (_gate) _pending.OnServed(connection, NowMs);
    }

    /// <summary>Whether a host may open another connection. A host at its limit may only replace those that have been silent for a while.</summary>
    public bool MayConnect(IPEndPoint remote)
    {
        var host = CallerAt(remote).Host;
        List<IDisposable> silent;
        lock (_gate)
        {
            if (!_pending.IsFullFor(host)) return true;
            silent = _pending.TakeSilent(host, NowMs);
        }

        log.LogWarning(
            "{Remote} has {Count} connections without a handshake, so some of its connections are closed",
            remote.Address, PendingHandshakes<IDisposable>.MaxOfHost);
        Close(silent);
        return silent.Count > 0;
    }

    /// <summary>
    /// As <see cref="MayConnect"/>, but a connection waits for its turn instead of being refused. HTTP and gRPC clients would report a refusal as a failure.
    /// </summary>
    /// <param name="freeSlots">Waiting connections may use the descriptors of so many clients.</param>
    public Task<bool> WaitToConnectAsync(IPEndPoint remote, long freeSlots)
    {
        var host = CallerAt(remote).Host;
        lock (_gate)
        {
            var mustWait = _queue.Has(host) || (_pending.IsFullFor(host) && !_pending.HasSilent(host, NowMs));
            if (mustWait && _queue.Count < Math.Min(HandshakeQueue.Max, freeSlots)) return _queue.Enter(host, NowMs);
        }

        return Task.FromResult(MayConnect(remote));
    }

    /// <summary>Refuses the waiting connections whose descriptors are needed.</summary>
    public void LimitWaiting(long freeSlots)
    {
        lock (_gate)
        {
            var waiting = _queue.Count;
            _queue.Trim(freeSlots);
            NoteDropped(waiting - _queue.Count);
        }
    }

    /// <summary>Counts a new connection until <see cref="End"/>.</summary>
    public void Begin(IDisposable connection, IPEndPoint? remote)
    {
        var (host, isMember) = CallerAt(remote);
        List<IDisposable> evicted;
        lock (_gate) evicted = _pending.Enter(connection, host, NowMs, isMember);
        Drop(evicted);
    }

    /// <summary>False if the host has abandoned too many TLS handshakes.</summary>
    /// <param name="host">From <see cref="CallerAt"/>.</param>
    public bool TryBeginTls(IDisposable connection, ulong host, string origin)
    {
        if (!_tlsRate.TryBegin(host, clock.BootTimeNs))
        {
            log.LogWarning("{Remote} begins many TLS handshakes that it does not finish, so some of its connections are closed", origin);
            return false;
        }

        lock (_gate) _pending.BeginTls(connection);
        return true;
    }

    /// <summary>An abandoned handshake does not count against its host, because this node has delayed it.</summary>
    public void ExcuseTls(ulong host) => _tlsRate.Finish(host);

    /// <summary>Counts the encrypted connection instead of the plain one. False if the plain one has been evicted meanwhile.</summary>
    public bool TryFinishTls(IDisposable plain, IDisposable encrypted, IPEndPoint remote)
    {
        _tlsRate.Finish(CallerAt(remote).Host);
        lock (_gate) return _pending.Replace(plain, encrypted, NowMs);
    }

    /// <summary>Lets a connection stay until its place is needed, because gRPC clients connect in advance.</summary>
    public void KeepIdle(IDisposable connection, IClientConnection client)
    {
        lock (_gate) _pending.KeepIdle(connection, new Eviction(client));
    }

    /// <summary>Begins a graceful close of the connections of <see cref="KeepIdle"/>.</summary>
    public void EvictIdle()
    {
        List<IDisposable> idle;
        lock (_gate) idle = [.. _pending.Idle];
        Close(idle);
    }

    /// <summary>
    /// As <see cref="End"/>, for an admitted client. Its host may now abandon handshakes: Go's HTTP client dials for each
    /// waiting request, and exits when its first connections have served them all.
    /// </summary>
    public void Admit(IDisposable connection)
    {
        if (Leave(connection) is { } host) _tlsRate.Exempt(host, clock.BootTimeNs);
    }

    /// <summary>Counts connections that this node has closed before their admission, for the log.</summary>
    public void NoteDropped(int count) => Interlocked.Add(ref _dropped, count);

    /// <summary>Stops counting a connection that is authenticated or closed. It may be called twice.</summary>
    public void End(IDisposable connection) => Leave(connection);

    /// <summary>Closes the connections whose handshake has timed out, and silent ones behind which others have waited for a second.</summary>
    public void Sweep()
    {
        List<IDisposable> late;
        lock (_gate)
        {
            late = [.. _pending.Late(NowMs)];
            var waiting = _queue.Count;
            var stalled = _queue.TakeStalled(NowMs);
            NoteDropped(waiting - _queue.Count);
            foreach (var host in stalled)
            {
                late.AddRange(_pending.TakeSilent(host, NowMs));
                _queue.Release(host, _pending.RoomFor(host));
            }
        }

        Drop(late);
        ReportDropped();
        _tlsRate.Sweep(clock.BootTimeNs);
    }

    public void CloseAll()
    {
        LimitWaiting(0);
        List<IDisposable> all;
        lock (_gate) all = [.. _pending.All];
        Close(all);
    }

    private ulong? Leave(IDisposable connection)
    {
        lock (_gate)
        {
            if (_pending.Leave(connection) is not { } host) return null;
            _queue.Release(host, 1);
            return host;
        }
    }

    private void Drop(List<IDisposable> connections)
    {
        NoteDropped(connections.Count(connection => connection is not Eviction));
        Close(connections);
    }

    private void ReportDropped()
    {
        if (NowMs < _reportAtMs || Volatile.Read(ref _dropped) == 0) return;
        _reportAtMs = NowMs + ReportEveryMs;
        log.LogWarning(
            "handshake timeout, or too many handshakes at once: this node has closed {Count} new connections. "
            + "If clients fail, check the CPU load here, on their hosts and on proxies",
            Interlocked.Exchange(ref _dropped, 0));
    }

    private static void Close(List<IDisposable> connections) => connections.ForEach(connection => connection.Dispose());

    private sealed class Eviction(IClientConnection client) : IDisposable
    {
        public void Dispose() => _ = client.EvictAsync();
    }

    /// <summary>The addresses are parsed once for each cluster file.</summary>
    private sealed record KnownMembers(ClusterFile? Cluster, MemberHosts Hosts);
}
