using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;

namespace KvStore.Protocol.Client;

/// <summary>All connections to one address: opens them when they are needed, replaces broken ones, backs off from an address that does not answer.</summary>
internal sealed class NodeChannel : IDisposable
{
    private const int FirstBackOffMs = 50;
    private const int LongestBackOffMs = 3000;

    private readonly KvClientOptions _options;
    private readonly WriteIds _ids;
    private readonly Pass _pass;
    private readonly Lock _gate = new();
    private readonly NodeConnection?[] _connections;
    private readonly CancellationTokenSource _closing = new();
    private Task<KvException?>? _opening;
    private Deadline _openingSlowAfter;
    private int _failures;
    private long _notBeforeMs;
    private uint _turn;
    private long _passedByUntilMs;

    /// <param name="ids">Learns from each greeting of the node.</param>
    /// <param name="pass">The same.</param>
    public NodeChannel(string address, KvClientOptions options, WriteIds ids, Pass pass)
    {
        Address = address;
        _options = options;
        (_ids, _pass) = (ids, pass);
        _connections = new NodeConnection?[Math.Max(1, options.ConnectionsPerNode)];
    }

    public string Address { get; }

    /// <summary>What the node said of itself on the newest connection. Null before the first.</summary>
    public HelloAck? Ack { get; private set; }

    /// <inheritdoc cref="RoundTrip.Class"/>
    public int LatencyClass { get; private set; }

    public bool HasOpenConnection => _connections.Any(connection => connection is { IsOpen: true });

    /// <summary>A connection is open, or one may be tried now.</summary>
    public bool IsUsable => Volatile.Read(ref _notBeforeMs) <= Deadline.NowMs || Ready() is not null;

    /// <summary>It is usable, and nothing suggests that it would not answer: some connection to it is not silent, or there is none yet.</summary>
    public bool IsPreferable
    {
        get
        {
            if (!IsUsable || Volatile.Read(ref _passedByUntilMs) > Deadline.NowMs) return false;
            var silent = 0;
            foreach (var connection in _connections)
            {
                if (connection is not { IsOpen: true }) continue;
                if (!connection.IsSilent) return true;
                silent++;
            }

            return silent == 0;
        }
    }

    /// <summary>An open connection, another one at every call; null when there is none. Missing ones are opened in the background.</summary>
    public NodeConnection? Ready()
    {
        var turn = Interlocked.Increment(ref _turn);
        for (var i = 0u; i < _connections.Length; i++)
        {
            if (Volatile.Read(ref _connections[(turn + i) % _connections.Length]) is { IsOpen: true } connection)
            {
                if (i > 0 && Volatile.Read(ref _notBeforeMs) <= Deadline.NowMs) _ = OpenAsync();
                return connection;
            }
        }

        return null;
    }

    /// <summary>Opens a connection, together with everybody who waits for one, or says why there is none.</summary>
    /// <param name="substitute">
    /// Gives an open connection to another node, or null. It is asked if connecting has gone on for <see cref="KvClientOptions.ConnectTimeout"/>, because the
    /// name server or the link is slow.
    /// </param>
    /// <returns>Null and the reason when the address is in back-off or did not answer before the deadline.</returns>
    public async ValueTask<(NodeConnection? Connection, KvException? Failure)> ConnectAsync(
        Deadline deadline, CancellationToken cancellation, Func<NodeConnection?>? substitute = null)
    {
        if (Ready() is { } ready) return (ready, null);
        if (Volatile.Read(ref _notBeforeMs) > Deadline.NowMs)
            return (null, new KvException(KvError.Unreachable, $"{Address} did not answer and is left alone for a moment"));
        try
        {
            var opening = OpenAsync();
            if (substitute is not null && _openingSlowAfter.TickMs < deadline.TickMs)
            {
                await ((Task)opening).WaitAsync(TimeSpan.FromMilliseconds(_openingSlowAfter.RemainingMs), cancellation).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                cancellation.ThrowIfCancellationRequested();
                if (!opening.IsCompleted && substitute() is { } other) return (other, null);
            }

            var failure = await opening.WaitAsync(TimeSpan.FromMilliseconds(deadline.RemainingMs), cancellation).ConfigureAwait(false);
            return (failure is null ? Ready() : null, failure);
        }
        catch (TimeoutException)
        {
            var cause = DnsCache.Shared.ProblemOf(Address) is { Length: > 0 } problem ? $", and {problem}" : "";
            return (null, new KvException(KvError.Unreachable, $"{Address} did not answer before the deadline{cause}"));
        }
        catch (OperationCanceledException)
        {
            return (null, new KvException(KvError.Cancelled, "given up before it was sent"));
        }
    }

    /// <summary>It answers, but is in no cluster: others are preferred for a while.</summary>
    public void PassBy() => Volatile.Write(ref _passedByUntilMs, Deadline.NowMs + LongestBackOffMs);

    /// <returns>The newest version of the topology that the node has spoken of.</returns>
    public ulong Tick(long nowMs)
    {
        var nearest = int.MaxValue;
        var topologyVersion = 0UL;
        foreach (var connection in _connections)
        {
            if (connection is not { IsOpen: true }) continue;
            connection.Tick(nowMs);
            nearest = Math.Min(nearest, connection.RoundTrip.Class);
            topologyVersion = Math.Max(topologyVersion, connection.TopologyVersion);
        }

        if (nearest != int.MaxValue) LatencyClass = nearest;
        return topologyVersion;
    }

    public void Dispose()
    {
        _closing.Cancel();
        foreach (var connection in _connections) connection?.Dispose();
    }

    private Task<KvException?> OpenAsync()
    {
        lock (_gate)
        {
            if (_opening is { IsCompleted: false } opening) return opening;
            _openingSlowAfter = Deadline.After(_options.ConnectTimeout);
            return _opening = OpenMissingAsync();
        }
    }

    /// <summary>Opens one connection in the first free place: a node that has just started is not flooded.</summary>
    private async Task<KvException?> OpenMissingAsync()
    {
        var place = Array.FindIndex(_connections, connection => connection is not { IsOpen: true });
        if (place < 0) return null;
        try
        {
            var connection = await NodeConnection.OpenAsync(Address, _options, _pass.Credentials, _closing.Token).ConfigureAwait(false);
            Ack = connection.Handshake;
            _ids.Observe(connection.Handshake);
            if (NodeAddress.IsPath(Address)) _pass.Observe(connection.Handshake);
            Volatile.Write(ref _connections[place], connection);
            _failures = 0;
            if (_closing.IsCancellationRequested) connection.Dispose();

            // This may be the thread that receives. Whoever waits for the connection may block it.
            await Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
            return null;
        }
        catch (Exception exception) when (exception is KvException or FormatException)
        {
            var backOffMs = Math.Min(LongestBackOffMs, FirstBackOffMs << Math.Min(_failures++, 10));
            // Jitter: clients that lost a node together do not come back together.
            Volatile.Write(ref _notBeforeMs, Deadline.NowMs + Random.Shared.Next(backOffMs / 2, backOffMs + 1));
            return exception as KvException ?? new KvException(KvError.Unreachable, exception.Message);
        }
    }
}
