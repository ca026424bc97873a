using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Client;

/// <summary>
/// One connection to a node. Requests are multiplexed, replies come in any order, and pings check liveness. A broken connection is replaced by another: it
/// never reconnects, and never sends a request twice.
/// </summary>
internal sealed class NodeConnection : IDisposable
{
    private const int ShortestGraceMs = 1000;
    private const int PauseMs = 500;

    // With requests in flight, a ping is sent after the first time without input, and other nodes are preferred if its reply takes the second.
    private const int AskAfterMs = 400;
    private const int SilentAfterMs = 200;

    // With only polls in flight, this bounds how long a watch waits at a node that has lost power.
    private const int AskWhilePollingAfterMs = 3000;

    // Dialling takes at least two round trips. It may also have waited for a name server.
    private const int LongestGuessMs = 1000;

    private readonly long _wallOffsetMs = TimeProvider.System.GetUtcNow().ToUnixTimeMilliseconds() - Deadline.NowMs;
    private readonly string _address;
    private readonly FrameConnection _connection;
    private readonly KvClientOptions _options;
    private readonly TickTimer _timer;
    private readonly PendingTable _pending = new();
    private readonly SemaphoreSlim _window;
    private readonly LargeWindow _largeWindow = new();
    private readonly bool _compress;
    private readonly long _intervalMs;
    private long _lastTickMs = Deadline.NowMs;
    private long _pingSentMs;
    private bool _isSilent;
    private volatile bool _saidGoodbye;
    private int _closed;

    private NodeConnection(
        string address, FrameConnection connection, KvClientOptions options, TickTimer timer, HelloAck ack, long dialMs, bool compresses)
    {
        RoundTrip = new RoundTrip(Math.Min(dialMs / 2, LongestGuessMs));
        _address = address;
        _connection = connection;
        _options = options;
        _timer = timer;
        Handshake = ack;
        TopologyVersion = ack.TopologyVersion;
        _window = new SemaphoreSlim(Math.Min((int)ack.PendingRequests, Limits.PendingRequests));
        _compress = compresses && (ack.Features & Features.AcceptsLz4) != 0;
        _intervalMs = (long)options.PingInterval.TotalMilliseconds;
        ClientMetrics.CountConnections(address, 1);
        connection.OnBroken = OnBroken;
    }

    /// <summary>The node's reply to the Hello.</summary>
    public HelloAck Handshake { get; }

    /// <summary>The topology version that the node announced last.</summary>
    public ulong TopologyVersion { get; private set; }

    public bool IsOpen => Volatile.Read(ref _closed) == 0;

    /// <summary>Whether a ping is overdue. The node may be paused or cut off, which its open connection does not show.</summary>
    public bool IsSilent => Volatile.Read(ref _isSilent) && _connection.LastReceivedMs < Volatile.Read(ref _pingSentMs);

    public RoundTrip RoundTrip { get; }

    private long SilentAtMs => _pingSentMs + SilentAfterMs + RoundTrip.UsualMs;

    private long DeadAtMs => _pingSentMs + Math.Max(_intervalMs / 3, ShortestGraceMs) + RoundTrip.UsualMs;

    /// <summary>Connects and performs the handshake.</summary>
    /// <exception cref="KvException">The node does not answer, or refuses the handshake.</exception>
    public static async Task<NodeConnection> OpenAsync(
        string address, KvClientOptions options, Credentials? credentials, ushort socketNode, TickTimer timer,
        CancellationToken cancellation)
    {
        var compresses = options.Compression ?? (HostPort.TryParse(address, out var remote) && !remote.IsLoopback);
        var hello = new Hello
        {
            Name = options.Name,
            ClusterId = options.ClusterId,
            User = options.User,
            SocketNode = socketNode,
            WriteOrigin = options.WriteOrigin,
            Features = compresses ? Features.AcceptsLz4 : default,
        };
        var startMs = Deadline.NowMs;
        var call = new Dialler.Call(hello, options.ConnectTimeout, (to, limit) => Dialler.ConnectAsync(to, options.HasOwnThreads, limit), credentials)
        {
            HasOwnThreads = options.HasOwnThreads,
        };
        var (connection, ack) = await Dialler.DialAsync(address, call, DnsCache.Shared, cancellation).ConfigureAwait(false);
        FeatureLevel.RequireFloor(ack, address, connection);
        var opened = new NodeConnection(address, connection, options, timer, ack, Deadline.NowMs - startMs, compresses);
        _ = connection.ReceiveAsync(opened.ReceiveAsync);
        return opened;
    }

    /// <summary>Sends one attempt of a request. The task never faults: its result is the reply or the failure.</summary>
    public ValueTask<Reply<T>> SendAsync<TBody, T>(
        in TBody body, Func<ReadOnlySpan<byte>, T> decode, Deadline deadline, in TraceContext trace, CancellationToken cancellation)
        where TBody : struct, IRequestBody
    {
        // Requests that have timed out are still queued here. A new one behind them would be too late as well.
        if (_connection.PendingBytes > _connection.MostPendingBytes)
            return new ValueTask<Reply<T>>(Reply<T>.Failed(KvError.Overloaded, "the connection's send queue is full", sent: false));
        var parts = LargeWindow.PartsOf(body.Size);
        if (body.Type != FrameType.Changes && (parts > 0 || !_window.Wait(0, CancellationToken.None)))
            return SendSlowlyAsync(body, decode, deadline, trace, parts, cancellation);
        return Start(body, decode, deadline, trace, parts, cancellation);
    }

    /// <summary>Fails expired requests, pings a quiet connection, and closes it if it stays quiet.</summary>
    /// <returns>When the next tick is due.</returns>
    public long Tick(long nowMs)
    {
        foreach (var request in _pending.TakeExpired(nowMs))
        {
            ReleaseWindow(request);
            // The request may still be in the outgoing queue, from which it will be sent, so it counts as sent.
            request.Fail(KvError.DeadlineExceeded, "no reply before the deadline", sent: true);
        }

        CheckLiveness(nowMs);
        if (RoundTrip.IsDue(nowMs)) SendPing();

        var dueMs = Math.Min(_pending.EarliestMs, RoundTrip.NextMs);
        if (_pingSentMs == 0) return Math.Min(dueMs, PingDueMs(_pending.Count, _pending.Polls));

        // While a ping is unanswered, only regular ticks can reveal a pause of this process.
        return Math.Min(Math.Min(dueMs, nowMs + (PauseMs / 2)), _isSilent ? DeadAtMs : SilentAtMs);
    }

    /// <summary>
    /// Idle watchers ping at whole seconds of the wall clock. A node then answers many in one wake-up, which costs more
    /// than a ping.
    /// </summary>
    /// <param name="wallOffsetMs">How far the wall clock is ahead of the monotonic one.</param>
    public static long PollPingDueMs(long heardMs, long wallOffsetMs) =>
        heardMs + AskWhilePollingAfterMs - ((heardMs + wallOffsetMs) % 1000);

    public void Dispose() => Close("the client was closed");

    /// <summary>Closes the connection, and fails its pending requests.</summary>
    public void Close(string why)
    {
        if (Interlocked.Exchange(ref _closed, 1) != 0) return;
        ClientMetrics.CountConnections(_address, -1);
        _connection.Outgoing.Dispose();
        foreach (var request in _pending.Close())
        {
            var sent = !_saidGoodbye && _connection.Outgoing.IsHandedOver(request.Offset);
            ReleaseWindow(request);
            request.Fail(KvError.ConnectionLost, why, sent);
        }

        _connection.Dispose();
    }

    /// <summary>When to ping if nothing arrives until then, with so many requests in flight, of which so many are polls.</summary>
    private long PingDueMs(int requests, int polls)
    {
        var heardMs = _connection.LastReceivedMs;
        if (requests == 0) return heardMs + _intervalMs;
        var dueMs = requests > polls ? heardMs + AskAfterMs : PollPingDueMs(heardMs, _wallOffsetMs);
        return Math.Min(dueMs, heardMs + (_intervalMs / 3));
    }

    private void CheckLiveness(long nowMs)
    {
        if (_connection.LastReceivedMs >= _pingSentMs) _pingSentMs = 0;

        // A pause of this process is not a silence of the other side.
        if (nowMs - _lastTickMs > PauseMs && _pingSentMs != 0) _pingSentMs = nowMs;
        _lastTickMs = nowMs;
        var wasSilent = _isSilent;
        Volatile.Write(ref _isSilent, _pingSentMs != 0 && nowMs >= SilentAtMs);
        if (_isSilent && !wasSilent) FailRepeatable();
        if (_pingSentMs == 0)
        {
            if (nowMs < PingDueMs(_pending.Count, _pending.Polls)) return;
            _pingSentMs = nowMs;
            SendPing();
        }
        else if (nowMs >= DeadAtMs)
        {
            Close("the connection is silent and does not answer a Ping");
        }
    }

    /// <summary>Fails the repeatable requests early. Another node may answer them long before it is certain that this one will not.</summary>
    private void FailRepeatable()
    {
        foreach (var request in _pending.TakeRepeatable())
        {
            ReleaseWindow(request);
            request.Fail(KvError.ConnectionLost, "the node does not answer a Ping", sent: true);
        }
    }

    private async ValueTask<Reply<T>> SendSlowlyAsync<TBody, T>(
        TBody body, Func<ReadOnlySpan<byte>, T> decode, Deadline deadline, TraceContext trace, int parts, CancellationToken cancellation)
        where TBody : struct, IRequestBody
    {
        var held = 0;
        try
        {
            if (!await _largeWindow.TryEnterAsync(parts, deadline, cancellation).ConfigureAwait(false)) return TooLate<T>();
            held = parts;
            if (!await _window.WaitAsync(deadline.RemainingMs, cancellation).ConfigureAwait(false))
            {
                _largeWindow.Leave(parts);
                return TooLate<T>();
            }
        }
        catch (OperationCanceledException)
        {
            _largeWindow.Leave(held);
            return Reply<T>.Failed(KvError.Cancelled, "cancelled before it was sent", sent: false);
        }

        return await Start(body, decode, deadline, trace, parts, cancellation).ConfigureAwait(false);
    }

    private static Reply<T> TooLate<T>() =>
        Reply<T>.Failed(KvError.DeadlineExceeded, "too many requests were in flight until the deadline", sent: false);

    private ValueTask<Reply<T>> Start<TBody, T>(
        in TBody body, Func<ReadOnlySpan<byte>, T> decode, Deadline deadline, in TraceContext trace, int parts, CancellationToken cancellation)
        where TBody : struct, IRequestBody
    {
        var pending = PendingRequest<T>.Rent(body.Type, decode, _options.InlineCompletions);
        var task = pending.Task;
        pending.Deadline = deadline;
        pending.Offset = ulong.MaxValue;
        pending.LargeParts = parts;
        pending.IsRepeatable = body.IsRepeatable && parts == 0;
        if (!_pending.TryAdd(pending))
        {
            ReleaseWindow(pending);
            pending.Fail(KvError.ConnectionLost, "the connection is closed", sent: false);
            return task;
        }

        var id = pending.Id;
        _timer.TickAt(Math.Min(deadline.TickMs, PingDueMs(requests: 1, polls: body.Type == FrameType.Changes ? 1 : 0)));
        if (cancellation.CanBeCanceled) RegisterCancellation(pending, id, cancellation);
        try
        {
            var options = new FrameOptions(deadline.ForServerMs, trace, _compress);
            if (!TrySend(id, body, options, ref pending.Offset)) Abandon(id, KvError.ConnectionLost, "the connection is closed", sent: false);
        }
        catch (Exception exception) when (exception is WireException or OverflowException)
        {
            var cause = exception is OverflowException ? "a key, name or list in the request is longer than the protocol allows" : exception.Message;
            Abandon(id, KvError.TooLarge, cause, sent: false);
        }

        return task;
    }

    // A reply cannot come before the request is sent, but the token may fire, and the connection break, while this runs: the registration then
    // outlives the request until the token's source is disposed of, and finds nothing under its id.
    private void RegisterCancellation(PendingRequest pending, ulong id, CancellationToken cancellation) =>
        pending.Registration = cancellation.UnsafeRegister(static state => ((Cancellation)state!).Run(), new Cancellation(this, id));

    private void Abandon(ulong id, KvError failure, string message, bool sent)
    {
        if (_pending.Take(id) is not { } request) return;
        ReleaseWindow(request);
        request.Fail(failure, message, sent);
    }

    private void ReleaseWindow(PendingRequest request)
    {
        _largeWindow.Leave(request.LargeParts);
        if (!request.IsPoll) _window.Release();
    }

    private void OnBroken(Exception? cause) => Close(cause is null ? "the connection was closed by the other side" : $"the connection broke: {cause.Message}");

    private void SendPing() => SendControl(FrameType.Ping, (ulong)TimeProvider.System.GetTimestamp());

    private void SendControl(FrameType type, ulong id)
    {
        ulong offset = 0;
        TrySend(id, new OtherRequest(type), default, ref offset);
    }

    /// <summary>Queues a request frame. False when the connection is closed: no byte of it will be sent.</summary>
    /// <exception cref="WireException">The frame is too large; nothing was queued.</exception>
    private bool TrySend<TBody>(ulong id, in TBody body, in FrameOptions options, ref ulong offset)
        where TBody : struct, IRequestBody
    {
        var frame = OutgoingQueue.Scratch;
        try
        {
            var start = FrameWriter.Begin(frame, body.Type, id, options);
            var bodyStart = frame.Length;
            body.Encode(frame);
            if (Handshake.FeatureLevel < FeatureLevel.ReadLeases)
                ConsistencyNames.ReplaceDefault(body.Type, frame.From(bodyStart));
            FrameWriter.End(frame, start, options);
            return _connection.Outgoing.TryAppend(frame.Written, ref offset);
        }
        finally
        {
            frame.Clear();
        }
    }

    private async Task ReceiveAsync()
    {
        var input = _connection.Input;
        var why = "the connection was closed by the other side";
        try
        {
            while (true)
            {
                var read = await input.ReadAsync().ConfigureAwait(false);
                _connection.Touch();
                var buffer = read.Buffer;
                FlushScope.Enter();
                try
                {
                    while (FrameReader.TryRead(ref buffer, Limits.FrameBytes, out var frame)) why = Dispatch(frame) ?? why;
                }
                finally
                {
                    FlushScope.Leave();
                }

                input.AdvanceTo(buffer.Start, buffer.End);
                if (read.IsCompleted || !IsOpen || _saidGoodbye) break;
            }
        }
        catch (WireException exception)
        {
            why = $"the server violated the protocol: {exception.Message}";
        }
        catch (Exception exception)
        {
            why = $"the connection broke: {exception.Message}";
        }

        Close(why);
    }

    /// <summary>Handles one frame. Returns the reason if the frame announces that the server closes the connection.</summary>
    private string? Dispatch(in Frame frame)
    {
        switch (frame.Type)
        {
            case FrameType.Ping:
                SendControl(FrameType.Pong, frame.RequestId);
                return null;
            case FrameType.Pong:
                RoundTrip.Add(TimeProvider.System.GetElapsedTime((long)frame.RequestId));
                _timer.TickSoon();
                return null;
            case FrameType.Goodbye:
                // A request without a reply by now has no effect, so it can be sent to another node.
                _saidGoodbye = true;
                return "the node stopped";
            case FrameType.TopologyChanged:
                using (var body = FrameBody.Open(frame)) TopologyVersion = Messages.TopologyChanged.Decode(body.Span).Version;
                _timer.TickSoon();
                return null;
            case FrameType.Error when frame.RequestId == 0:
                using (var body = FrameBody.Open(frame)) return ErrorReply.Decode(body.Span).Message;
            default:
                CompleteRequest(frame);
                return null;
        }
    }

    private void CompleteRequest(in Frame frame)
    {
        // An unknown id is a late reply to an abandoned request, or a frame of a later release.
        if (_pending.Take(frame.RequestId, frame.Type) is not { } request) return;
        ReleaseWindow(request);
        try
        {
            using var body = FrameBody.Open(frame);
            request.Complete(frame.Type, body.Span);
        }
        catch (Exception exception)
        {
            // There may be no memory for the reply. The request has left the table, so no other code would complete it.
            request.Fail(exception is WireException ? KvError.ProtocolViolation : KvError.ConnectionLost, exception.Message, sent: true);
            throw;
        }
    }

    /// <summary>Cancels one request by its id, because the pooled request object may serve another one by then.</summary>
    private sealed class Cancellation(NodeConnection connection, ulong id)
    {
        public void Run() => connection.Abandon(id, KvError.Cancelled, "cancelled by the caller", sent: true);
    }
}
