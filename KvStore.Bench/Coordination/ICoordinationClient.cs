namespace KvStore.Bench.Coordination;

/// <summary>One client of a store, with connections of its own, as one process would have. Disposing it ends its watches.</summary>
internal interface ICoordinationClient : IAsyncDisposable
{
    /// <summary>A put that a majority has synced.</summary>
    Task PutAsync(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value);

    /// <summary>Returns when the watch is established. From then on, <paramref name="onEvent"/> is called for each change, and must not block.</summary>
    Task WatchAsync(ReadOnlyMemory<byte> key, bool isPrefix, Action onEvent);

    /// <summary>Waits for the lock, calls <paramref name="whileHeld"/>, and releases the lock.</summary>
    Task WithLockAsync(ReadOnlyMemory<byte> key, Action whileHeld);
}
