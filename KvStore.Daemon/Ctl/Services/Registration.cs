using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Services;

/// <summary>
/// Keeps records in the cluster until it is disposed, with one lease for each partition. It only fills keys that have no record. To replace one could
/// break a lock, or delete permanent data when the lease ends.
/// </summary>
/// <param name="records">Puts.</param>
internal sealed class Registration(CtlContext context, WriteOperation[] records, TimeSpan ttl) : IAsyncDisposable
{
    private static readonly TimeSpan s_retryPause = TimeSpan.FromMilliseconds(500);
    private static readonly WatchOptions s_oneKey = new() { IsKey = true };

    private readonly ServiceStatus _status = new(context);
    private readonly CancellationTokenSource _stop = new();
    private readonly CancellationTokenSource _refused = new();

    /// <summary>Completes when all records are written, or with the first failure.</summary>
    private readonly TaskCompletionSource _firstAttempt = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>For each record, why it is not registered. Null if it is, and empty before its first attempt has ended.</summary>
    private readonly string?[] _problems = [.. records.Select(_ => "")];
    private Task _keeping = Task.CompletedTask;

    /// <summary>Is cancelled when the cluster no longer accepts the token. The records can then never be written again.</summary>
    public CancellationToken Refused => _refused.Token;

    public KvException? Refusal { get; private set; }

    /// <summary>Whether all records are in the cluster.</summary>
    public bool IsComplete => Array.TrueForAll(_problems, known => known is null);

    /// <inheritdoc cref="ServiceStatus.Say"/>
    public void Say(string status) => _status.Say(status);

    /// <summary>Waits for the first attempt, so that a mistake shows before the command starts. An outage only delays it by the timeout.</summary>
    /// <exception cref="KvException">The cluster has refused a record, and would do so again.</exception>
    public async Task StartAsync(CancellationToken cancellation)
    {
        _keeping = KeepAllAsync();
        try
        {
            await _firstAttempt.Task.WaitAsync(context.Settings.Timeout, cancellation);
        }
        catch (TimeoutException)
        {
            Report(Enumerable.Range(0, records.Length).Where(place => _problems[place] is ""), "the cluster has not answered yet");

            // A refusal may have come just before the report.
            await _firstAttempt.Task;
        }
    }

    /// <summary>Deletes the records. The command and its descendants may take long to end.</summary>
    public Task WithdrawAsync() => Task.WhenAll(_stop.CancelAsync(), _keeping);

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _keeping;
        _stop.Dispose();
        _refused.Dispose();
        _status.Dispose();
    }

    private async Task KeepAllAsync()
    {
        int[] all = [.. Enumerable.Range(0, records.Length)];

        // The command may outlive an interruption, and stays registered until it ends.
        var connecting = context.Until(_stop.Token);
        await RepeatAsync(all, async () =>
        {
            await using var client = await connecting.ConnectToAllAsync();
            using var grouped = CancellationTokenSource.CreateLinkedTokenSource(_stop.Token);
            var count = client.KnownTopology!.PartitionCount;
            var partitions = all.GroupBy(place => KeyPartition.Of(records[place].Key.Span, count));
            await Task.WhenAll(partitions.Select(places => RepeatAsync([.. places], async () =>
            {
                // A restored cluster may have other partitions, and then needs other leases.
                if (client.KnownTopology.PartitionCount != count) await grouped.CancelAsync();
                else await KeepPartitionAsync(client, [.. places], grouped.Token);
            }, grouped.Token)));
        }, _stop.Token);
    }

    private async Task KeepPartitionAsync(KvClient client, int[] places, CancellationToken stop)
    {
        await using var lease = await client.GrantAsync(records[places[0]].Key, ttl, stop);
        using var kept = CancellationTokenSource.CreateLinkedTokenSource(stop, lease.Lost);
        await Task.WhenAll(places.Select(place => RepeatAsync([place], () => KeepRecordAsync(client, place, lease.Id, kept), kept.Token)));
        if (!stop.IsCancellationRequested) Report(places, lease.LostReason ?? "the lease has expired, or was revoked");
    }

    /// <summary>Waits until a record is missing, and writes it again.</summary>
    /// <param name="kept">Is cancelled when the lease is gone.</param>
    private async Task KeepRecordAsync(KvClient client, int place, ulong lease, CancellationTokenSource kept)
    {
        var (key, value) = (records[place].Key, records[place].Value);
        await foreach (var update in client.WatchAsync(key, s_oneKey, kept.Token))
        {
            if (update.IsStale) Report([place], $"its state is unknown: {update.StaleReason}");
            else if (!update.Records.TryGetValue(key, out var record)) break;
            else if (record.Lease == 0) Report([place], "the key has a record without a lease: delete it, or use another key");
            else Report([place], record.Lease == lease ? null : "waiting until the record of another client is gone");
        }

        // The next watch begins after this write. This one could miss in a gap that a record came and went, and would then never say so.
        if (_problems[place] is null) Report([place], "its record is missing");
        try
        {
            await client.PutAsync(key, value, new WriteOptions(Condition: WriteCondition.IfAbsent) { Lease = lease }, kept.Token);
        }
        catch (KvException failure) when (failure.Code is KvError.ConditionFailed or KvError.LeaseGone)
        {
            // After a failed condition, the next watch shows the other record.
            if (failure.Code == KvError.LeaseGone) await kept.CancelAsync();
        }
    }

    /// <summary>Repeats an attempt until the token is cancelled. Its failures are the problems of the records at <paramref name="places"/>.</summary>
    private async Task RepeatAsync(int[] places, Func<Task> attempt, CancellationToken cancellation)
    {
        while (!cancellation.IsCancellationRequested)
        {
            try
            {
                await attempt();
            }
            catch (Exception e) when (e is KvException or OperationCanceledException && cancellation.IsCancellationRequested)
            {
                return;
            }
            catch (KvException failure)
            {
                // A node that refuses the first attempt for good keeps the command from starting. Later, only that of the token stops it.
                if (!ServiceStatus.IsOutage(failure) && _firstAttempt.TrySetException(failure)) return;
                if (failure.Code == KvError.Unauthorized)
                {
                    Refusal = failure;
                    await _refused.CancelAsync();
                }

                if (!_firstAttempt.Task.IsFaulted) Report(places, ServiceStatus.Text(failure));
                await Task.Delay(s_retryPause, cancellation).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
    }

    private void Report(IEnumerable<int> places, string? problem)
    {
        lock (_problems)
        {
            foreach (var place in places) _problems[place] = problem;
            if (Array.FindIndex(_problems, known => known is { Length: > 0 }) is var first and >= 0)
            {
                _status.Say($"registering {ServiceStatus.Text(records[first].Key)}: {_problems[first]}");
            }
            else if (IsComplete)
            {
                // Several keys may be words of the command, before a misplaced `--`.
                var registered = $"registered {string.Join(", ", records.Select(record => ServiceStatus.Text(record.Key)))}";
                if (_status.HasSaid || records.Length > 1) _status.Say(registered);
                else _status.Show(registered);
            }
            else
            {
                return;
            }
        }

        _firstAttempt.TrySetResult();
    }
}
