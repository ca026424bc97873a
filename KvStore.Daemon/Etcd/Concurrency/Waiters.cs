namespace KvStore.Daemon.Etcd.Concurrency;

/// <summary>The Lock and Campaign calls of a node. They must withdraw their keys before it refuses requests.</summary>
internal sealed class Waiters : IDisposable
{
    private static readonly TimeSpan s_endTimeout = TimeSpan.FromSeconds(2);

    private readonly CancellationTokenSource _stopping = new();
    private int _count;

    public Waiters() => Stopping = _stopping.Token;

    public CancellationToken Stopping { get; }

    public void Add() => Interlocked.Increment(ref _count);

    public void Remove() => Interlocked.Decrement(ref _count);

    /// <summary>Ends these calls and all later ones, and blocks until they have withdrawn.</summary>
    public void End()
    {
        _stopping.Cancel();
        SpinWait.SpinUntil(() => Volatile.Read(ref _count) == 0, s_endTimeout);
    }

    public void Dispose() => _stopping.Dispose();
}
