using System.CommandLine;
using System.Diagnostics;
using System.Threading.Channels;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Notation;
using KvStore.Protocol.Client;
using KvStore.Protocol.Fallback;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Services.Watching;

/// <summary>
/// Keeps a copy of watched records in the background, and tells one caller when their changes have settled.
/// </summary>
internal sealed class RecordWatcher : IAsyncDisposable
{
    /// <summary>Records that never stop changing delay the caller by at most this many times the settle time.</summary>
    private const int SettlesAtMost = 10;

    private const long UsualSettleMs = 200;
    private const long LongestSettleMs = 3_600_000;

    private static readonly TimeSpan s_connectPause = TimeSpan.FromSeconds(1);

    /// <summary>Signals a change of keys or values. It is completed with the failure that ends the watch.</summary>
    private readonly Channel<bool> _changes = Channel.CreateBounded<bool>(1);

    private readonly Channel<bool> _otherUpdates = Channel.CreateBounded<bool>(1);
    private readonly Lock _gate = new();
    private readonly TimeSpan _settle;
    private readonly FallbackFile? _fallback;
    private readonly ServiceStatus _status;
    private readonly CtlContext _context;
    private readonly CancellationTokenSource _stop;
    private readonly Task _following;

    /// <summary>Ends the present watch, so that a new one lists the records.</summary>
    private readonly Wakeup _restart = new();

    private volatile TaskCompletionSource? _listed;
    private volatile WatchUpdate? _latest;
    private long _changeCount;
    private bool _hasFirstCopy;

    /// <summary>The state of the command, which the status shows unless the watch is stale.</summary>
    private string _progress = "";

    /// <param name="settle">How long the records must stay unchanged: the value of <see cref="SettleOption"/>.</param>
    /// <param name="fallback">With one, a retired cluster key and the refusal of a new cluster are outages.</param>
    public RecordWatcher(
        byte[] prefix, WatchOptions options, TimeSpan? settle, ServiceStatus status, SharedClient client,
        CtlContext context, FallbackFile? fallback = null)
    {
        _fallback = fallback;
        (_settle, _status, _context) = (settle ?? TimeSpan.FromMilliseconds(UsualSettleMs), status, context);
        _stop = CancellationTokenSource.CreateLinkedTokenSource(context.Interrupted);
        _following = FollowAsync(client, prefix, options, _stop.Token);
    }

    /// <summary>
    /// The latest copy, and how often keys or values have changed until then. There is one once
    /// <see cref="AwaitChangeAsync"/> has returned true.
    /// </summary>
    public (WatchUpdate Copy, long Changes) Latest
    {
        get
        {
            lock (_gate) return (_latest!, _changeCount);
        }
    }

    /// <summary>Signals the updates that change only revisions, or whether the watch is stale.</summary>
    public ChannelReader<bool> OtherUpdates => _otherUpdates.Reader;

    /// <param name="action">What follows a change.</param>
    public static Option<TimeSpan?> SettleOption(string action) => Symbols.Word<TimeSpan?>(
        "--settle", "DURATION",
        $"{action} after this long without a change; wait at most {SettlesAtMost} times as long "
        + $"(default: {DurationText.Format(UsualSettleMs)})", "0, or a duration up to 1h such as 200ms or 5s",
        (string word, out TimeSpan? value) =>
        {
            var ok = DurationText.TryParse(word == "0" ? "0s" : word, out var ms) && ms <= LongestSettleMs;
            value = ok ? TimeSpan.FromMilliseconds(ms) : null;
            return ok;
        },
        otherwise: null);

    /// <summary>A new revision, expiry or lease alone is no change.</summary>
    public static bool HaveEqualValues(ScanRecord? a, ScanRecord? b) =>
        a is { } first && b is { } second && first.Value.Span.SequenceEqual(second.Value.Span);

    /// <summary>Whether two lists in key order have the same keys and values.</summary>
    public static bool HaveEqualValues(IEnumerable<ScanRecord> a, IEnumerable<ScanRecord> b) => a.SequenceEqual(
        b,
        EqualityComparer<ScanRecord>.Create((x, y) => x.Key.Span.SequenceEqual(y.Key.Span) && HaveEqualValues(x, y)));

    /// <summary>Waits for the first copy, or for a change and then until the records have settled.</summary>
    /// <returns>False if none comes in time.</returns>
    /// <exception cref="KvException">The watch has ended.</exception>
    public async Task<bool> AwaitChangeAsync(TimeSpan time, CancellationToken cancellation = default)
    {
        if (!await ChangesWithinAsync(time, cancellation)) return false;
        var start = Stopwatch.GetTimestamp();
        while (_hasFirstCopy && (SettlesAtMost * _settle) - Stopwatch.GetElapsedTime(start) is { Ticks: > 0 } left)
            if (!await ChangesWithinAsync(left < _settle ? left : _settle, cancellation)) break;
        _hasFirstCopy = true;
        return true;
    }

    /// <summary>Completes when the copy is that of a quorum read that began after this call. May never do so.</summary>
    public Task ReadAgainAsync()
    {
        var listed = _listed = new(TaskCreationOptions.RunContinuationsAsynchronously);
        _restart.Set();
        return listed.Task;
    }

    /// <param name="progress">Null if only the state of the watch has changed.</param>
    public void ShowProgress(string? progress)
    {
        lock (_gate)
        {
            _progress = progress ?? _progress;
            _status.Show(_latest is { StaleReason: { } reason } ? $"the watch is stale: {reason}" : _progress);
        }
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _following;
        _stop.Dispose();
        _restart.Dispose();
    }

    /// <summary>Waits for a change, and takes its signal. Returns false if the time is up first.</summary>
    private async Task<bool> ChangesWithinAsync(TimeSpan time, CancellationToken cancellation)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(_context.Interrupted, cancellation);
        limit.CancelAfter(time);
        try
        {
            return await _changes.Reader.WaitToReadAsync(limit.Token) && _changes.Reader.TryRead(out _);
        }
        catch (OperationCanceledException)
            when (!_context.Interrupted.IsCancellationRequested && !cancellation.IsCancellationRequested)
        {
            return false;
        }
    }

    /// <summary>
    /// Keeps <see cref="_latest"/> current. It waits for the cluster without a limit, because a service may start
    /// first.
    /// </summary>
    private async Task FollowAsync(SharedClient shared, byte[] prefix, WatchOptions options, CancellationToken stop)
    {
        try
        {
            while (true)
            {
                using var round = CancellationTokenSource.CreateLinkedTokenSource(stop, _restart.Next());
                var (listed, resumed) = (_listed, options with { After = _latest });
                try
                {
                    var client = await shared.ConnectAsync(stop);
                    await foreach (var update in client.WatchAsync(prefix, resumed, round.Token))
                    {
                        Take(update);
                        if (!update.IsStale) listed?.TrySetResult();
                    }
                }
                catch (OperationCanceledException) when (round.IsCancellationRequested && !stop.IsCancellationRequested)
                {
                    // The next round lists the records.
                }
                catch (KvException failure) when (_fallback is not null)
                {
                    var cause = await _fallback.OutageBehindAsync(failure, stop) ?? failure;
                    if (!cause.HasOtherKey && !ServiceStatus.IsOutage(cause)) throw;
                    var reason = ServiceStatus.Text(cause);
                    if (_latest is { } last) Take(last.AsStale(reason));
                    else _status.Say($"waiting for the cluster: {reason}");
                    await Task.Delay(s_connectPause, stop);
                }
                catch (KvException failure) when (_latest is null && ServiceStatus.IsOutage(failure))
                {
                    _status.Say($"waiting for the cluster: {failure.Message}");
                    await Task.Delay(s_connectPause, stop);
                }
            }
        }
        catch (Exception failure)
        {
            _changes.Writer.Complete(failure);
            _otherUpdates.Writer.Complete();
        }
    }

    private void Take(WatchUpdate update)
    {
        var before = _latest;
        var isChange = before is null || update.Events.Any(change => !HaveEqualValues(change.Previous, change.Record));
        lock (_gate) (_latest, _changeCount) = (update, _changeCount + (isChange ? 1 : 0));
        if (update.StaleReason != before?.StaleReason)
        {
            _context.Say(update.IsStale
                ? $"kvctl: the watch is stale: {update.StaleReason}"
                : "kvctl: the watch is current again");
            ShowProgress(null);
        }

        if (isChange) _changes.Writer.TryWrite(true);
        else if (update.Events.Count > 0 || update.IsStale != before!.IsStale) _otherUpdates.Writer.TryWrite(true);
    }
}
