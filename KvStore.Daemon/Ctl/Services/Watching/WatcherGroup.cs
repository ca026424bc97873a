using System.Runtime.ExceptionServices;
using System.Threading.Channels;
using KvStore.Protocol.Client;

namespace KvStore.Daemon.Ctl.Services.Watching;

/// <summary>The watches on which a command depends. It notices the end of one even while the command runs.</summary>
internal sealed class WatcherGroup : IAsyncDisposable
{
    /// <summary>The caller looks at all records after each update, so a flood of rewrites is thinned out.</summary>
    private static readonly TimeSpan s_rewritePause = TimeSpan.FromMilliseconds(200);

    private readonly IReadOnlyList<RecordWatcher> _watchers;
    private readonly Channel<bool> _changes = Channel.CreateBounded<bool>(1);
    private readonly CancellationTokenSource _failed = new();
    private readonly CancellationToken _interrupted;
    private readonly Task _forwarding;
    private ExceptionDispatchInfo? _failure;
    private int _withoutCopy;
    private bool _hasSettled;

    /// <summary>How many changes of keys or values <see cref="Copies"/> include.</summary>
    private long _changeCount;

    /// <param name="watchers">The group disposes them.</param>
    public WatcherGroup(IReadOnlyList<RecordWatcher> watchers, CancellationToken interrupted)
    {
        (_watchers, _withoutCopy, _interrupted) = (watchers, watchers.Count, interrupted);
        _forwarding = Task.WhenAll(watchers.Select(ForwardAsync).Concat(watchers.Select(ForwardOthersAsync)));
    }

    /// <summary>
    /// The records of each watch, or none. Only <see cref="AwaitUpdateAsync"/> and <see cref="Refresh"/> change them.
    /// </summary>
    public IReadOnlyList<WatchUpdate> Copies { get; private set; } = [];

    public bool HasEnded => Failure is not null || _interrupted.IsCancellationRequested;

    /// <summary>Is cancelled when a watch has ended with an error. The command must then stop.</summary>
    public CancellationToken Failed => _failed.Token;

    /// <summary>The error with which a watch has ended, or null.</summary>
    public Exception? Failure => Volatile.Read(ref _failure)?.SourceException;

    /// <summary>
    /// Waits for the first copy of all, and then for a settled change. New revisions and staleness count, too, unless
    /// a change is still settling.
    /// </summary>
    /// <returns>False if it was cancelled, a watch has ended, or kvctl was interrupted.</returns>
    public async Task<bool> AwaitUpdateAsync(CancellationToken cancellation)
    {
        try
        {
            while (await _changes.Reader.WaitToReadAsync(cancellation) && _changes.Reader.TryRead(out _))
                if (TakeCopies(takesChanges: Interlocked.Exchange(ref _hasSettled, false))) return true;
            return false;
        }
        catch (OperationCanceledException)
        {
            return false;
        }
    }

    /// <summary>Takes the latest records, even if they have not settled.</summary>
    public void Refresh() => TakeCopies(takesChanges: true);

    /// <summary>Reads all records again with a quorum. <see cref="Refresh"/> then takes none that are older.</summary>
    public Task ReadAgainAsync() => Task.WhenAll(_watchers.Select(watcher => watcher.ReadAgainAsync()));

    /// <summary>Throws the error with which a watch has ended, if one has.</summary>
    public void ThrowIfFailed() => Volatile.Read(ref _failure)?.Throw();

    public void ShowProgress(string progress)
    {
        foreach (var watcher in _watchers) watcher.ShowProgress(progress);
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var watcher in _watchers) await watcher.DisposeAsync();
        await _forwarding;
        _failed.Dispose();
    }

    private bool TakeCopies(bool takesChanges)
    {
        if (Volatile.Read(ref _withoutCopy) > 0) return false;
        var latest = _watchers.Select(watcher => watcher.Latest).ToList();
        var changeCount = latest.Sum(each => each.Changes);
        if (!takesChanges && changeCount != _changeCount) return false;
        (Copies, _changeCount) = (latest.ConvertAll(each => each.Copy), changeCount);
        return true;
    }

    private async Task ForwardOthersAsync(RecordWatcher watcher)
    {
        await foreach (var _ in watcher.OtherUpdates.ReadAllAsync())
        {
            _changes.Writer.TryWrite(true);
            await Task.Delay(s_rewritePause, Failed).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private async Task ForwardAsync(RecordWatcher watcher)
    {
        try
        {
            for (var isFirst = true; await watcher.AwaitChangeAsync(Timeout.InfiniteTimeSpan); isFirst = false)
            {
                if (Interlocked.Add(ref _withoutCopy, isFirst ? -1 : 0) > 0) continue;
                Volatile.Write(ref _hasSettled, true);
                _changes.Writer.TryWrite(true);
            }
        }
        catch (Exception failure)
        {
            // After an interruption, the command has got its signal already.
            if (_interrupted.IsCancellationRequested) return;
            Interlocked.CompareExchange(ref _failure, ExceptionDispatchInfo.Capture(failure), null);
            await _failed.CancelAsync();
        }
        finally
        {
            _changes.Writer.TryComplete();
        }
    }
}
