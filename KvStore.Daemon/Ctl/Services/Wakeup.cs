namespace KvStore.Daemon.Ctl.Services;

/// <summary>Lets any thread end the present wait of a loop, or else its next one.</summary>
internal sealed class Wakeup : IDisposable
{
    private readonly Lock _gate = new();
    private CancellationTokenSource? _source = new();

    /// <summary>
    /// Returns the token for one round of the loop. Take it before you read what <see cref="Set"/> announces.
    /// </summary>
    public CancellationToken Next()
    {
        lock (_gate) return (_source!.IsCancellationRequested ? _source = new() : _source).Token;
    }

    public void Set()
    {
        lock (_gate) _ = _source?.CancelAsync();
    }

    public void Dispose()
    {
        lock (_gate)
        {
            _source?.Dispose();
            _source = null;
        }
    }
}
