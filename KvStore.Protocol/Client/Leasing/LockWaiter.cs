using System.Net;
using System.Text;
using KvStore.Protocol.Messages;

namespace KvStore.Protocol.Client.Leasing;

/// <summary>Acquires a lock: one batch grants a lease and puts the key if it is absent. Between attempts, it watches the key.</summary>
internal sealed class LockWaiter(KvClient client, ReadOnlyMemory<byte> key, LockOptions options)
{
    private static readonly TimeSpan s_retryPause = TimeSpan.FromMilliseconds(200);
    private static readonly TimeSpan s_abandonTimeout = TimeSpan.FromSeconds(1);

    private readonly WatchOptions _queued = new() { IsKey = true, IsQueued = true, Waiter = RandomId.Next() };

    /// <summary>
    /// The leases of attempts with an unknown outcome. One of them may block the key. Each attempt has a new lease, because a delayed revocation would
    /// otherwise end a lock that is held.
    /// </summary>
    private readonly HashSet<ulong> _abandoned = [];

    private KvException? _failure;
    private WireRevision _reported;

    public async Task<KvLock> AcquireAsync(CancellationToken cancellation)
    {
        Require.LeaseTtl(options.Ttl);
        using var waiting = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        if (options.Wait is { } wait && wait >= TimeSpan.Zero && wait.TotalMilliseconds < uint.MaxValue - 1) waiting.CancelAfter(wait);
        try
        {
            if (options.Wait != TimeSpan.Zero && client.Contention.TakeTurn(key.Span)
                && await WaitAsync(waiting.Token, cancellation).ConfigureAwait(false) is { } queued) return queued;
            while (true)
            {
                if (await TryAcquireAsync(cancellation).ConfigureAwait(false) is { } held) return held;
                if (options.Wait == TimeSpan.Zero) break;
                if (IsHeld && await WaitAsync(waiting.Token, cancellation).ConfigureAwait(false) is { } later) return later;
                if (!IsHeld) options.Retrying?.Invoke(_failure!);
                await Task.Delay(s_retryPause, waiting.Token).ConfigureAwait(false);
            }
        }
        catch (OperationCanceledException) when (!cancellation.IsCancellationRequested)
        {
            // The wait is over.
        }

        if (_failure is null && await TryAcquireAsync(cancellation).ConfigureAwait(false) is { } last) return last;
        if (!IsHeld) throw _failure!;
        if (_reported.IsNone) await ReportHolderAsync(cancellation).ConfigureAwait(false);
        throw new KvException(KvError.ConditionFailed, "the lock is held", Outcome.NotApplied) { Advice = "wait longer, or stop its holder" };
    }

    private bool IsHeld => _failure?.Code == KvError.ConditionFailed;

    /// <summary>Tries again whenever the key has no record. Returns null if the cluster has failed to answer.</summary>
    private async Task<KvLock?> WaitAsync(CancellationToken waiting, CancellationToken cancellation)
    {
        try
        {
            await foreach (var update in client.WatchAsync(key, _queued, waiting).ConfigureAwait(false))
            {
                if (!update.Records.TryGetValue(key, out var holder))
                {
                    if (await TryAcquireAsync(cancellation).ConfigureAwait(false) is { } held) return held;
                    if (!IsHeld) break;
                }
                else if (_abandoned.Remove(holder.Lease)) await LeaseKeeper.AbandonAsync(client, key, holder.Lease).ConfigureAwait(false);
                else Report(holder);
            }
        }
        catch (KvException failure) when (MayPass(failure))
        {
            _failure = failure;
        }

        return null;
    }

    private async Task<KvLock?> TryAcquireAsync(CancellationToken cancellation)
    {
        var (lease, schedule) = (RandomId.Next(), new LeaseSchedule((long)options.Ttl.TotalMilliseconds, BootClock.NowMs));
        var value = options.Value ?? Encoding.UTF8.GetBytes($"{Dns.GetHostName()} pid {Environment.ProcessId}");
        WriteOperation[] operations =
            [WriteOperation.Grant(key, lease, options.Ttl), new(WriteKind.Put, key, value, Condition: WriteCondition.IfAbsent) { Lease = lease }];
        try
        {
            var results = await client.BatchAsync(operations, cancellation: cancellation).ConfigureAwait(false);
            if (IsHeld || !_reported.IsNone) client.Contention.OnWaited(key);
            if (BootClock.NowMs < schedule.StopAtMs) return new KvLock(client, key, lease, results[0].Revision, schedule);
            _failure = new KvException(KvError.DeadlineExceeded, "the cluster answers too slowly for the time to live of this lock", Outcome.Unknown);
        }
        catch (KvException failure) when (failure.Code is KvError.ConditionFailed or KvError.Cancelled || MayPass(failure))
        {
            _failure = failure;
        }

        if (_failure.Outcome == Outcome.Unknown && _abandoned.Add(lease))
            await LeaseKeeper.AbandonAsync(client, key, lease, s_abandonTimeout).ConfigureAwait(false);
        cancellation.ThrowIfCancellationRequested();
        return null;
    }

    private bool MayPass(KvException failure) => !client.IsDisposed && (failure.Code.IsRetryable() || failure.Code == KvError.IdExpired);

    private async Task ReportHolderAsync(CancellationToken cancellation)
    {
        if (options.Waiting is null) return;
        var read = await client.GetAsync(key, ReadOptions.Quorum, cancellation).ConfigureAwait(false);
        if (read.Found) Report(new ScanRecord(key, read.Value, read.Revision, read.ExpiresAtMs) { Lease = read.Lease });
    }

    /// <exception cref="KvException">The record is no lock.</exception>
    private void Report(in ScanRecord holder)
    {
        if (holder.Revision == _reported) return;
        _reported = holder.Revision;
        options.Waiting?.Invoke(holder);
        if (holder.Lease != 0 || options.WaitsForPlainRecord) return;
        throw new KvException(KvError.ConditionFailed, "the key has a record that is not a lock", Outcome.NotApplied)
        {
            Advice = "use another key, or delete the record",
        };
    }
}
