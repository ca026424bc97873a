using KvStore.Protocol.Client;

namespace KvStore.Daemon.Ctl.Services.Watching;

/// <summary>
/// The one client of a service's watches, turn and reporter, so that it has one connection to each node. Any thread.
/// </summary>
internal sealed class SharedClient(CtlContext context) : IAsyncDisposable
{
    private readonly Lock _gate = new();

    /// <summary>The last report follows an interruption, so that must not end an attempt.</summary>
    private readonly CancellationTokenSource _ended = new();

    private Task<KvClient>? _attempt;

    /// <summary>Concurrent callers share an attempt. After a failure, the next caller makes another one.</summary>
    /// <exception cref="KvException">No endpoint answers, or there is no cluster.</exception>
    public Task<KvClient> ConnectAsync(CancellationToken cancellation)
    {
        lock (_gate)
        {
            if (_attempt is null or { IsFaulted: true }) _attempt = context.Until(_ended.Token).ConnectToAllAsync();
            return _attempt.WaitAsync(cancellation);
        }
    }

    public async ValueTask DisposeAsync()
    {
        await _ended.CancelAsync();
        if (_attempt is not { } attempt) return;
        await ((Task)attempt).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (attempt.IsCompletedSuccessfully) await (await attempt).DisposeAsync();
    }
}
