using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Client.Leasing;

/// <summary>Renews a lease by its <see cref="LeaseSchedule"/>, and tells when it is lost. Any thread.</summary>
internal sealed class LeaseKeeper : IHeldLease
{
    /// <summary>Timers do not count the time of a suspend, so the keeper looks at the clock this often.</summary>
    private const long LongestSleepMs = 1_000;

    private readonly KvClient _client;
    private readonly LeaseSchedule _schedule;
    private readonly OtherRequest _renewal;
    private readonly bool _isLock;
    private readonly Lock _gate = new();
    private readonly CancellationTokenSource _lost = new();
    private readonly ITimer _timer;
    private int _unanswered;
    private string _lastFailure = "no reply came";
    private string? _lostReason;
    private bool _isRevoked;

    /// <param name="lockCheck">The check of a lock's record. A lock is lost when it fails, and also when renewals fail for too long.</param>
    public LeaseKeeper(KvClient client, ReadOnlyMemory<byte> name, ulong id, LeaseSchedule schedule, WriteOperation? lockCheck = null)
    {
        (_client, Name, Id, _schedule, _isLock) = (client, name, id, schedule, lockCheck is not null);
        WriteOperation[] operations = lockCheck is { } check ? [WriteOperation.Renew(name, id), check] : [WriteOperation.Renew(name, id)];

        // A duplicate only prolongs the lease, so a renewal needs no idempotency id.
        _renewal = new OtherRequest(FrameType.Write, output => WriteRequest.Encode(output, WriteMode.Strong, operations), isRepeatable: true);
        _timer = TimerThread.Shared.CreateTimer(_ => Advance(), null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        Advance();
    }

    public ReadOnlyMemory<byte> Name { get; }

    public ulong Id { get; }

    public CancellationToken Lost
    {
        get
        {
            NoticeLoss();
            return _lost.Token;
        }
    }

    public string? LostReason => NoticeLoss();

    public TimeSpan Remaining
    {
        get
        {
            lock (_gate) return TimeSpan.FromMilliseconds(_isRevoked ? 0 : Math.Max(0, _schedule.KillAtMs - BootClock.NowMs));
        }
    }

    /// <summary>Revokes a lease. It is no error if the lease is gone.</summary>
    /// <param name="timeout">Zero means <see cref="KvClientOptions.Timeout"/>.</param>
    public static async Task RevokeAsync(KvClient client, ReadOnlyMemory<byte> name, ulong id, TimeSpan timeout, CancellationToken cancellation)
    {
        // Ids are used only once, so a duplicate finds nothing, and a revocation needs no idempotency id.
        var revocation = new OtherRequest(
            FrameType.Write, output => WriteRequest.Encode(output, WriteMode.Strong, [WriteOperation.Revoke(name, id)]), isRepeatable: true);
        try
        {
            await client.AskAsync(client.PrimaryOf(name.Span), revocation, WriteReply.DecodeAtomic, timeout, cancellation).ConfigureAwait(false);
        }
        catch (KvException failure) when (failure.Code == KvError.LeaseGone)
        {
            // It has expired, or an earlier attempt has revoked it.
        }
    }

    /// <summary>Revokes a lease if the cluster answers in time. Otherwise the lease expires.</summary>
    public static async Task AbandonAsync(KvClient client, ReadOnlyMemory<byte> name, ulong id, TimeSpan timeout = default)
    {
        if (!client.IsDisposed) await RevokeAsync(client, name, id, timeout, default).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    public Task RevokeAsync(CancellationToken cancellation) => TryEnd() ? RevokeAsync(_client, Name, Id, default, cancellation) : Task.CompletedTask;

    public async ValueTask DisposeAsync()
    {
        if (TryEnd()) await AbandonAsync(_client, Name, Id).ConfigureAwait(false);
    }

    private bool TryEnd()
    {
        lock (_gate)
        {
            if (_isRevoked) return false;
            _isRevoked = true;
            Lose("its holder has released it");
            return true;
        }
    }

    /// <summary>Does what is due, and sets the timer.</summary>
    private void Advance()
    {
        var nowMs = BootClock.NowMs;
        bool isDue;
        lock (_gate)
        {
            if (!IsKept(nowMs)) return;
            isDue = nowMs >= _schedule.RenewAtMs;
            if (isDue) _schedule.OnSending(nowMs);
            var nextMs = _isLock ? Math.Min(_schedule.RenewAtMs, _schedule.StopAtMs) : _schedule.RenewAtMs;
            _timer.Change(TimeSpan.FromMilliseconds(Math.Clamp(nextMs - nowMs, 1, LongestSleepMs)), Timeout.InfiniteTimeSpan);
        }

        // A full backoff could use up the rest of a lock's time, although a node is back.
        if (_isLock && Volatile.Read(ref _unanswered) > 0) _client.EndBackoffIfDisconnected();
        if (isDue) _ = OwnThreads.Start(() => RenewAsync(nowMs));
    }

    /// <summary>
    /// Returns why the lease is lost, or null. It reads the clock, because after a stop or a suspend the holder may run
    /// before the timer does.
    /// </summary>
    private string? NoticeLoss()
    {
        lock (_gate) return IsKept(BootClock.NowMs) ? null : _lostReason;
    }

    private bool IsKept(long nowMs)
    {
        if (_client.IsDisposed) Lose("the client was closed");
        if (_isLock && nowMs >= _schedule.StopAtMs) Lose($"its lease could not be renewed in time: {_lastFailure}");
        return _lostReason is null;
    }

    private async Task RenewAsync(long sentMs)
    {
        // The reply to an earlier renewal may wait for a thread of the pool.
        var isStarved = Interlocked.Increment(ref _unanswered) > 1 && ThreadPool.PendingWorkItemCount > 0;
        var client = isStarved ? _client.OnOwnThreads : _client;
        try
        {
            await client.AskAsync(client.PrimaryOf(Name.Span), _renewal, WriteReply.DecodeAtomic, TimeSpan.FromMilliseconds(_schedule.TimeoutMs), default)
                .ConfigureAwait(false);
            lock (_gate)
            {
                if (IsKept(BootClock.NowMs)) _schedule.OnRenewed(sentMs);
                _lastFailure = "no reply came";
            }
        }
        catch (KvException failure)
        {
            lock (_gate) OnFailure(failure);
            Advance();
        }
        finally
        {
            Interlocked.Decrement(ref _unanswered);
        }
    }

    private void OnFailure(KvException failure)
    {
        // A refused token gets no verdict, so the clock decides, even for a lease that would outlast an outage.
        var (nowMs, isRefused) = (BootClock.NowMs, failure.Code is KvError.Unauthorized or KvError.WrongCluster);
        _lastFailure = failure.Message;
        _schedule.OnFailed(nowMs);
        if (failure.Code == KvError.ConditionFailed) Lose("its record was evicted, overwritten or deleted");
        else if (failure.Code == KvError.LeaseGone) Lose("the lease has expired, or was revoked");
        else if (isRefused && nowMs >= _schedule.StopAtMs) Lose(failure.Message);
    }

    /// <summary>The callbacks of the token run on another thread, so that they cannot block the keeper.</summary>
    private void Lose(string reason)
    {
        if (_lostReason is not null) return;
        _lostReason = reason;
        _timer.Dispose();
        if (!_isLock || _isRevoked)
        {
            _ = _lost.CancelAsync();
            return;
        }

        // A linked token learns of the loss by a callback, which must not wait for a thread of the pool.
        _ = Task.Factory.StartNew(_lost.Cancel, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
        SpinWait.SpinUntil(() => _lost.IsCancellationRequested);
    }
}
