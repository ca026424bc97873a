using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;

namespace KvStore.Protocol.Client;

/// <summary>All connections to one address. It opens them on demand, replaces broken ones, and backs off from an address that does not answer.</summary>
internal sealed class NodeChannel : IDisposable
{
    private const int LongestBackoffMs = 3000;

    private readonly KvClientOptions _options;
    private readonly WriteIds _ids;
    private readonly Pass _pass;
    private readonly TickTimer _timer;
    private readonly Lock _gate = new();
    private readonly NodeConnection?[] _connections;
    private readonly CancellationTokenSource _closing = new();
    private Task<KvException?>? _opening;
    private Deadline _openingSlowAfter;
    private Backoff _backoff = new(TimeSpan.FromMilliseconds(50), TimeSpan.FromMilliseconds(LongestBackoffMs));
    private long _notBeforeMs;
    private uint _turn;
    private long _passedByUntilMs;
    private ulong _topologyVersion;

    /// <param name="ids">Learns the cluster time from each handshake.</param>
    /// <param name="pass">Learns credentials from the handshake of a local socket.</param>
    public NodeChannel(string address, KvClientOptions options, WriteIds ids, Pass pass, TickTimer timer)
    {
        Address = address;
        _options = options;
        (_ids, _pass, _timer) = (ids, pass, timer);
        _connections = new NodeConnection?[Math.Max(1, options.ConnectionsPerNode)];
    }

    public string Address { get; }

    /// <summary>The node's handshake reply on the newest connection. Null before the first.</summary>
    public HelloAck? Ack { get; private set; }

    /// <summary>Why the last attempt to connect has failed. Null if it has not.</summary>
    public KvException? LastFailure { get; private set; }

    /// <inheritdoc cref="Pass.IsRetiredAtAsync"/>
    public bool HasRetiredKey { get; private set; }

    /// <inheritdoc cref="RoundTrip.Class"/>
    public int LatencyClass { get; private set; }

    public bool HasOpenConnection => _connections.Any(connection => connection is { IsOpen: true });

    /// <summary>The time until a connection may be tried again.</summary>
    public long BackoffMs => Math.Max(0, Volatile.Read(ref _notBeforeMs) - Deadline.NowMs);

    /// <summary>Whether a connection is open, or one may be tried now.</summary>
    public bool IsUsable => Volatile.Read(ref _notBeforeMs) <= Deadline.NowMs || Ready() is not null;

    /// <summary>Whether the channel is usable and likely to answer: some connection is not silent, or there is none yet.</summary>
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

    /// <summary>Returns an open connection, round robin, or null if there is none. Missing ones are opened in the background.</summary>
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

    /// <summary>Opens a connection, or says why there is none. Concurrent callers share one attempt.</summary>
    /// <param name="substitute">
    /// Returns an open connection to another node, or null. It is called if connecting takes longer than <see cref="KvClientOptions.ConnectTimeout"/>, because
    /// the name server or the link is slow.
    /// </param>
    /// <returns>Null and the reason when the address is in back-off or did not answer before the deadline.</returns>
    public async ValueTask<(NodeConnection? Connection, KvException? Failure)> ConnectAsync(
        Deadline deadline, CancellationToken cancellation, Func<NodeConnection?>? substitute = null)
    {
        if (Ready() is { } ready) return (ready, null);
        if (Volatile.Read(ref _notBeforeMs) > Deadline.NowMs)
            return (null, new KvException(KvError.Unreachable, $"{Address} did not answer, and the client is backing off"));
        try
        {
            var opening = OpenAsync();
            if (substitute is not null && _openingSlowAfter.TickMs < deadline.TickMs)
            {
                await ((Task)opening).WaitAsync(TimeSpan.FromMilliseconds(_openingSlowAfter.RemainingMs), _options.Timers, cancellation)
                    .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                cancellation.ThrowIfCancellationRequested();
                if (!opening.IsCompleted && substitute() is { } other) return (other, null);
            }

            var failure = await opening.WaitAsync(TimeSpan.FromMilliseconds(deadline.RemainingMs), _options.Timers, cancellation).ConfigureAwait(false);
            return (failure is null ? Ready() : null, failure);
        }
        catch (TimeoutException)
        {
            var cause = DnsCache.Shared.ProblemOf(Address) is { Length: > 0 } problem ? $", and {problem}" : "";
            return (null, new KvException(KvError.Unreachable, $"{Address} did not answer before the deadline{cause}"));
        }
        catch (OperationCanceledException)
        {
            return (null, new KvException(KvError.Cancelled, "cancelled before it was sent"));
        }
    }

    /// <summary>Begins to replace a lost connection. Returns false if it has one, or has never had one.</summary>
    public bool TryReconnect()
    {
        if (Ack is null || HasOpenConnection) return false;
        if (BackoffMs == 0) _ = OpenAsync();
        return true;
    }

    /// <summary>Lets the next request dial at once.</summary>
    public void EndBackoff() => Volatile.Write(ref _notBeforeMs, 0);

    /// <summary>Prefers other nodes for a while, because this one answers but is in no cluster.</summary>
    public void PassBy() => Volatile.Write(ref _passedByUntilMs, Deadline.NowMs + LongestBackoffMs);

    /// <param name="topologyVersion">Is raised to the newest topology version that the node has announced.</param>
    /// <returns>When the next tick is due.</returns>
    public long Tick(long nowMs, ref ulong topologyVersion)
    {
        var nearest = int.MaxValue;
        var dueMs = TickTimer.Never;
        foreach (var connection in _connections)
        {
            if (connection is not { IsOpen: true }) continue;
            dueMs = Math.Min(dueMs, connection.Tick(nowMs));
            nearest = Math.Min(nearest, connection.RoundTrip.Class);
            topologyVersion = Math.Max(topologyVersion, connection.TopologyVersion);
            if (connection.TopologyVersion <= _topologyVersion) continue;

            // The change may be a key rotation, and the local node may be down when the old key ends.
            _topologyVersion = connection.TopologyVersion;
            if (NodeAddress.IsPath(Address) || _options.CredentialsSocket is not null) _ = _pass.RenewAsync(_closing.Token);
        }

        if (nearest != int.MaxValue) LatencyClass = nearest;
        return dueMs;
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

    /// <summary>Opens only one connection, in the first free slot, so that a node that has just started is not flooded.</summary>
    private async Task<KvException?> OpenMissingAsync()
    {
        var place = Array.FindIndex(_connections, connection => connection is not { IsOpen: true });
        if (place < 0) return null;
        try
        {
            var connection = await DialAsync().ConfigureAwait(false);
            Ack = connection.Handshake;
            _ids.Observe(connection.Handshake);
            _pass.Observe(Address, connection.Handshake);
            _topologyVersion = connection.Handshake.TopologyVersion;
            HasRetiredKey = false;
            Volatile.Write(ref _connections[place], connection);
            _timer.TickSoon();
            _backoff.Reset();
            if (_closing.IsCancellationRequested) connection.Dispose();

            // This may be the receiving thread, which a caller that waits for the connection could block.
            if (!_options.HasOwnThreads) await Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
            return Report(null);
        }
        catch (Exception exception) when (exception is KvException or FormatException)
        {
            HasRetiredKey = exception is KvException { HasOtherKey: true }
                && await _pass.IsRetiredAtAsync(Address, _closing.Token).ConfigureAwait(false);
            Volatile.Write(ref _notBeforeMs, Deadline.NowMs + Backoff.WithJitterMs(_backoff.Next()));
            return Report(exception as KvException ?? new KvException(KvError.Unreachable, exception.Message));
        }
    }

    private async Task<NodeConnection> DialAsync()
    {
        var credentials = _pass.Credentials;
        try
        {
            return await NodeConnection.OpenAsync(
                Address, _options, credentials, _pass.SocketNode, _timer, _closing.Token).ConfigureAwait(false);
        }
        catch (KvException refusal) when (refusal is { Code: KvError.Unauthorized, Retryable: true, HasOtherKey: false })
        {
            // The node may have missed the token's creation.
            throw new KvException(KvError.Unavailable, refusal.Message) { Retryable = true };
        }
        catch (KvException refusal) when (refusal.HasOtherKey || refusal.Code == KvError.Unauthorized)
        {
            await _pass.RenewAsync(_closing.Token).ConfigureAwait(false);
            if (ReferenceEquals(credentials, _pass.Credentials)) throw;
            return await NodeConnection.OpenAsync(
                Address, _options, _pass.Credentials, _pass.SocketNode, _timer, _closing.Token).ConfigureAwait(false);
        }
    }

    private KvException? Report(KvException? failure)
    {
        var isRepeated = failure is not null && failure.Code == LastFailure?.Code;
        LastFailure = failure;
        if (!isRepeated && !_closing.IsCancellationRequested) _options.ConnectionChanged?.Invoke(Address, failure);
        return failure;
    }
}
