using System.Diagnostics.CodeAnalysis;
using KvStore.Core.Io;
using KvStore.Core.Io.Loops;
using KvStore.Core.Node.Requests;
using KvStore.Core.Node.Runtime;
using KvStore.Daemon.Api.Routes;
using KvStore.Daemon.Listeners;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Api.Waits;

/// <summary>
/// Runs a <see cref="WaitSet{TWait}"/> with one watch, and one read at a time (docs/decisions/054-shared-waits.md). Any
/// thread may call it. Its reads and timers run on the event loop of its first request.
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "The token source has no timer.")]
internal sealed class SharedRead(ApiRequest first, QueryId id, ISharedQuery query) : ICaller, IWorkItem
{
    /// <summary>It outlives its last request by this time, in which a client comes back.</summary>
    private const long LingerMs = 5_000;

    /// <summary>The clocks of this node and the primary may differ, so a record may outlive its expiry for a moment.</summary>
    private const long ShortestSleepMs = 50;

    // The memory of a watch, and of each partition that it follows.
    private const long WatchBytes = 4 << 10;
    private const long PartitionBytes = 256;

    private static readonly Principal s_principal = new(Identity.Listener, "the HTTP API");

    private readonly ApiContext _node = first.Node;
    private readonly ClientMemory _memory = first.Connection.Memory.Pool;
    private readonly ClientAddress _firstClient = first.Connection.Address;
    private readonly Lock _gate = new();
    private readonly WaitSet<WaitingRequest> _waits = new();
    private readonly CancellationTokenSource _stop = new();
    private (IDisposable? Handle, long AtMs) _timer = (null, long.MaxValue);
    private long _usedMs;
    private long _retainedBytes;
    private bool _isPosted;
    private bool _hasWatch;

    /// <summary>Whether a read runs, or its responses are rendered.</summary>
    private bool _isBusy;

    private volatile bool _hasSeveralHosts;
    private volatile bool _isClosed;

    public EventLoop Loop { get; } = first.Connection.Loop;

    /// <summary>A read for several hosts counts as the node's own, so that one of them cannot make it fail for all.</summary>
    public ClientAddress Address => _hasSeveralHosts ? default : _firstClient;

    /// <summary>That of the running read.</summary>
    public MemoryReservation? Reservation { get; private set; }

    public PooledMemory? Pooled => null;

    public int Waits
    {
        get
        {
            lock (_gate) return _waits.Count;
        }
    }

    private long CloseAtMs => _isBusy || _waits.Count > 0 ? long.MaxValue : _usedMs + (_retainedBytes > 0 ? LingerMs : 0);

    private long ReadAtMs => _isBusy ? long.MaxValue : _waits.ReadAtMs;

    private long NextDueMs => Math.Min(CloseAtMs, Math.Min(ReadAtMs, _waits.TickAtMs));

    public bool AwaitsAnswer(bool isPoll) => !_isClosed;

    /// <summary>Returns false if this read has ended, so that the wait needs a new one.</summary>
    public bool TryAdd(WaitingRequest wait)
    {
        lock (_gate)
        {
            if (_isClosed) return false;
            if (wait.Request.Connection.Host != _firstClient.Host) _hasSeveralHosts = true;
            _waits.Add(wait);
            Schedule();
            return true;
        }
    }

    public void Cancel(WaitingRequest wait)
    {
        lock (_gate)
        {
            if (_waits.Remove(wait)) wait.Fail(ApiErrors.Closing());
            Schedule();
        }
    }

    /// <summary>Ends the watch, and fails all waits.</summary>
    public void Close(Exception failure)
    {
        lock (_gate)
        {
            if (_isClosed) return;
            _isClosed = true;
            _node.SharedReads.Remove(id);
            _ = _stop.CancelAsync();
            TryRetain(0);
            foreach (var wait in _waits.TakeAll()) wait.Fail(failure);
            Loop.Post(this);
        }
    }

    void IWorkItem.Execute()
    {
        bool reads;
        lock (_gate)
        {
            var nowMs = _node.NowMs;
            _isPosted = false;
            if (_waits.TickAtMs <= nowMs) Tick(nowMs);
            if (CloseAtMs <= nowMs) Close(ApiErrors.Closing());
            reads = ReadAtMs <= nowMs;
            if (reads) _waits.BeginRead(nowMs);
            _isBusy |= reads;
            SetTimer(nowMs);
        }

        if (reads) _ = ReadAsync();
    }

    private static async ValueTask AnswerAsync(WaitingRequest wait, TaggedRead reading)
    {
        try
        {
            var render = wait.Knows(reading.Tag) ? null : reading.Render;
            wait.Answer(reading.Tag, render is null ? null : await render(wait.Request));
        }
        catch (Exception failure)
        {
            wait.Fail(failure);
        }
    }

    /// <summary>Follows each input. Requests that arrive in one turn of the loop share the read that begins after it.</summary>
    private void Schedule()
    {
        if (_isPosted || _isClosed || NextDueMs >= _timer.AtMs) return;
        _isPosted = true;
        Loop.Post(this);
    }

    /// <summary>A timer that is too early stays, because the loop keeps a cancelled one until its time.</summary>
    private void SetTimer(long nowMs)
    {
        var dueMs = _isClosed ? long.MaxValue : NextDueMs;
        if (!_isClosed && nowMs < _timer.AtMs && _timer.AtMs <= dueMs) return;
        _timer.Handle?.Dispose();
        _timer = (dueMs == long.MaxValue ? null : EventLoop.TryPostAfter((dueMs - nowMs) * 1_000_000, this), dueMs);
    }

    private void Tick(long nowMs)
    {
        var (unchanged, timedOut) = _waits.Tick(nowMs);
        _usedMs = nowMs;
        foreach (var wait in unchanged) wait.Answer(_waits.Tag!, response: null);
        foreach (var wait in timedOut)
            wait.Fail(new KvException(KvError.DeadlineExceeded, "the quorum read did not end within the timeout"));
    }

    private async Task ReadAsync()
    {
        using var account = new ClientMemory.Account(_memory, Address.Host);
        var reservation = Reservation = new MemoryReservation(account);
        try
        {
            var reading = await query.ReadAsync(CallsWith(_waits.ReadTimeoutMs));
            foreach (var wait in OnRead(reading)) await AnswerAsync(wait, reading);
        }
        catch (Exception failure)
        {
            lock (_gate)
                foreach (var wait in _waits.OnReadFailed(_node.NowMs)) wait.Fail(failure);
        }

        Reservation = null;
        reservation.ReleaseAll();
        if (EndRead()) _ = WatchAsync();
    }

    private List<WaitingRequest> OnRead(in TaggedRead reading)
    {
        long? expiresInMs = reading.ExpiresAtMs is { } atMs
            ? Math.Clamp((long)atMs - (long)_node.TimeMs, ShortestSleepMs, int.MaxValue)
            : null;
        lock (_gate) return _waits.OnRead(reading.Tag, _node.NowMs + expiresInMs, _node.NowMs);
    }

    /// <summary>Returns whether the watch must begin. A request that the first read answers needs none.</summary>
    private bool EndRead()
    {
        var partitions = id.IsKey ? 1 : _node.Host.Cluster?.Topology.PartitionCount ?? 0;
        var ownBytes = WatchBytes + (partitions * PartitionBytes) + (2L * (id.Prefix.Length + id.Options.Length));
        lock (_gate)
        {
            if (!_isClosed && !TryRetain(ownBytes + query.RetainedBytes))
            {
                query.Forget();
                TryRetain(ownBytes);
            }

            var beginsWatch = !_hasWatch && _waits is { Count: > 0, Tag: not null };
            (_isBusy, _usedMs, _hasWatch) = (false, _node.NowMs, _hasWatch || beginsWatch);
            Schedule();
            return beginsWatch;
        }
    }

    /// <summary>Without this memory, clients get whole pages, and the watch ends with its last request.</summary>
    private bool TryRetain(long bytes)
    {
        var more = bytes - _retainedBytes;
        if (more > 0 && !_memory.Retained.TryTake(_firstClient.Host, more)) return false;
        if (more < 0) _memory.Retained.Return(_firstClient.Host, -more);
        _retainedBytes = bytes;
        return true;
    }

    private async Task WatchAsync()
    {
        try
        {
            var calls = CallsWith(WaitSet<WaitingRequest>.DefaultTimeoutMs);
            var options = new WatchOptions { IsKey = id.IsKey, IsSignal = true };
            await foreach (var update in calls.WatchAsync(id.Prefix, options, _stop.Token))
            {
                if (update.StaleReason is { } reason) throw ApiErrors.StaleWatch(reason);
                lock (_gate)
                {
                    _waits.OnSignal(_node.NowMs);
                    Schedule();
                }
            }
        }
        catch (Exception failure)
        {
            Close(failure);
        }
    }

    private NodeCalls CallsWith(long timeoutMs) =>
        new(_node, this, s_principal, TimeSpan.FromMilliseconds(timeoutMs), trace: default);
}
