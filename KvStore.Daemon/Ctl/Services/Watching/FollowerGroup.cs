using System.Runtime.ExceptionServices;
using System.Threading.Channels;

namespace KvStore.Daemon.Ctl.Services.Watching;

/// <summary>The watches on which a command depends. It notices the end of one even while the command runs.</summary>
internal sealed class FollowerGroup : IAsyncDisposable
{
    private readonly Channel<bool> _changes = Channel.CreateBounded<bool>(1);
    private readonly CancellationTokenSource _failed = new();
    private readonly CancellationToken _interrupted;
    private readonly Task _forwarding;
    private ExceptionDispatchInfo? _failure;
    private int _withoutCopy;

    /// <param name="followers">The group disposes them.</param>
    public FollowerGroup(IReadOnlyList<RecordFollower> followers, CancellationToken interrupted)
    {
        (Followers, _withoutCopy, _interrupted) = (followers, followers.Count, interrupted);
        _forwarding = Task.WhenAll(followers.Select(ForwardAsync));
    }

    public IReadOnlyList<RecordFollower> Followers { get; }

    /// <summary>Is cancelled when a watch has ended with an error. The command must then stop.</summary>
    public CancellationToken Failed => _failed.Token;

    /// <summary>The error with which a watch has ended, or null.</summary>
    public Exception? Failure => Volatile.Read(ref _failure)?.SourceException;

    /// <summary>Waits for the first copy of all, then for each settled change, or until it is cancelled.</summary>
    /// <returns>False if it was cancelled, a watch has ended, or kvctl was interrupted.</returns>
    public async Task<bool> AwaitChangeAsync(CancellationToken cancellation)
    {
        try
        {
            return await _changes.Reader.WaitToReadAsync(cancellation) && _changes.Reader.TryRead(out _);
        }
        catch (OperationCanceledException)
        {
            return false;
        }
    }

    /// <summary>Throws the error with which a watch has ended, if one has.</summary>
    public void ThrowIfFailed() => Volatile.Read(ref _failure)?.Throw();

    public void ShowProgress(string progress)
    {
        foreach (var follower in Followers) follower.ShowProgress(progress);
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var follower in Followers) await follower.DisposeAsync();
        await _forwarding;
        _failed.Dispose();
    }

    private async Task ForwardAsync(RecordFollower follower)
    {
        try
        {
            for (var isFirst = true; await follower.AwaitChangeAsync(Timeout.InfiniteTimeSpan); isFirst = false)
                if (Interlocked.Add(ref _withoutCopy, isFirst ? -1 : 0) == 0) _changes.Writer.TryWrite(true);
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
