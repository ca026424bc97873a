using System.Diagnostics;
using System.Globalization;
using KvStore.Core.Health;
using KvStore.Core.Rollouts;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Framework.Children;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Services;

/// <summary>The part that lock and run-once share: it acquires a lock, runs a command while that is held, and releases it.</summary>
/// <param name="wait">How long to wait for the cluster and the lock together. May be infinite.</param>
internal sealed class LockRun(CtlContext context, byte[] key, TimeSpan ttl, TimeSpan wait) : IAsyncDisposable
{
    private readonly ServiceStatus _status = new(context);
    private readonly long _start = Stopwatch.GetTimestamp();
    private readonly string _name = ServiceStatus.Text(key);
    private KvClient? _client;
    private KvLock? _held;
    private bool _hasSeenHolder;

    public KvClient Client => _client!;

    public KvLock Held => _held!;

    /// <summary>The record that last blocked the key.</summary>
    public ScanRecord? Blocker { get; private set; }

    /// <summary>Null without a limit.</summary>
    private TimeSpan? WaitLeft => wait < TimeSpan.Zero ? null : TimeSpan.FromTicks(Math.Max(0, (wait - Stopwatch.GetElapsedTime(_start)).Ticks));

    /// <param name="value">Null names this host and process.</param>
    /// <param name="waitsForPlainRecord">Whether to wait until a record without a lease is gone.</param>
    /// <returns>False if the key is still blocked, by <see cref="Blocker"/> if that is known.</returns>
    /// <exception cref="KvException">The cluster has refused the lock, or was unavailable for the whole wait.</exception>
    public async Task<bool> AcquireAsync(byte[]? value, bool waitsForPlainRecord)
    {
        Blocker = null;
        ProgramSocket.Tell(new LockUse($"'{_name}'", IsWaiting: true), context);
        _client ??= await _status.RetryOutagesAsync(context.ConnectToAllAsync, wait);
        _status.Show($"waiting for the lock {_name}");
        var options = new LockOptions
        {
            Ttl = ttl,
            Wait = WaitLeft,
            Value = value is null ? default(ReadOnlyMemory<byte>?) : value,
            WaitsForPlainRecord = waitsForPlainRecord,
            Retrying = failure => _status.Say($"waiting for the cluster: {failure.Message}"),
            Waiting = record =>
            {
                Blocker = record;
                _hasSeenHolder |= record.Lease != 0;
                if (wait != TimeSpan.Zero && (record.Lease != 0 || waitsForPlainRecord)) _status.Say($"waiting for the lock {_name}: {Describe(record)}");
            },
        };
        try
        {
            _held = await _client.LockAsync(key, options, context.Interrupted);
            return true;
        }
        catch (Exception e) when (e is OperationCanceledException or KvException { Code: KvError.ConditionFailed or KvError.Cancelled })
        {
            context.Interrupted.ThrowIfCancellationRequested();
            return false;
        }
    }

    /// <summary>Whether this process was waiting, for a holder or the cluster, when a record was written.</summary>
    public bool HasWaitedFor(in ScanRecord record)
    {
        // The client's estimate of the cluster's time may lag.
        const long MarginMs = 1_000;
        var ageMs = (long)Client.ClusterTimeMs - record.Revision.WallMs;
        return _hasSeenHolder
            || (_status.HasSaid && ageMs + MarginMs < Stopwatch.GetElapsedTime(_start).TotalMilliseconds);
    }

    /// <inheritdoc cref="ServiceStatus.Say"/>
    public void Say(string status) => _status.Say(status);

    /// <summary>Reports that <see cref="AcquireAsync"/> has returned false, and returns the exit status.</summary>
    public int FailAsBlocked()
    {
        var error = new RequestError(KvError.ConditionFailed, Blocker is { } record ? Describe(record) : "the lock is held", Outcome.NotApplied)
        {
            Advice = Blocker is { Lease: 0 } ? "use another key, or delete the record" : "wait longer, or stop the holder with 'kvctl lock KEY --evict'",
            Current = Blocker?.Revision,
        };
        return context.Fail(error, key);
    }

    /// <returns>Null if the lock was lost, which has been reported.</returns>
    public async Task<ChildExit?> RunAsync(ChildCommand command)
    {
        ProgramSocket.Tell(new LockUse($"'{_name}'", IsWaiting: false), context);
        var fence = Held.Fence.ToString(CultureInfo.InvariantCulture);
        var holding = $"holding the lock {_name} with fencing token {fence}";
        if (!_status.HasSaid) _status.Show(holding);
        else _status.Say(holding);
        var options = new ChildOptions
        {
            Variables = [(HeldLock.FenceVariable, fence), (HeldLock.Variable, new HeldLock(key, Held.Revision).ToString())],
            Remaining = () => Held.Remaining,
            Stop = Held.Lost,
        };
        ChildExit exit;
        await using (Held.Lost.Register(SayLost)) exit = await ChildProcess.RunAsync(command, options, context);
        if (!exit.IsExpired && !Held.Lost.IsCancellationRequested) return exit;
        SayLost();
        if (exit.IsExpired) context.Say($"kvctl: '{command.Name}' was killed, because the lease was about to expire");
        return null;
    }

    public async ValueTask DisposeAsync()
    {
        try
        {
            if (_held is not null) await _held.ReleaseAsync();
        }
        catch (KvException failure)
        {
            context.Say($"kvctl: cannot release the lock {_name}: {failure.Message}; its lease of {SpokenDuration.Of(ttl)} will expire");
        }

        if (_client is not null) await _client.DisposeAsync();
        _status.Dispose();
    }

    private static string Describe(in ScanRecord record) =>
        record.Lease == 0 ? "the key has a record that is not a lock" : $"held by {ServiceStatus.Text(record.Value)}";

    private void SayLost() => _status.Say($"lost the lock {_name}: {Held.LostReason ?? "its lease was not renewed in time"}");
}
