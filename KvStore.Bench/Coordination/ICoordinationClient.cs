namespace KvStore.Bench.Coordination;

/// <summary>One client of a store, with connections of its own, as one process would have.</summary>
internal interface ICoordinationClient : IAsyncDisposable
{
    /// <summary>The time to live of a registration, which is the default of kvd's clients.</summary>
    const int TtlSeconds = 15;

    static TimeSpan RenewalPeriod => TimeSpan.FromSeconds(TtlSeconds / 5);

    /// <summary>Opens its connections, so that no measurement includes their handshakes.</summary>
    Task OpenAsync();

    /// <summary>A put that a majority has synced.</summary>
    Task PutAsync(string key, byte[] value);

    /// <summary>Reads the keys of a prefix, and follows them until the job is stopped.</summary>
    Task WatchAsync(string prefix, ChangeHandler onChange, Job job);

    /// <summary>Keeps a record with a lease until the job is stopped, and then revokes the lease.</summary>
    Task RegisterAsync(string key, byte[] value, Job job);

    /// <summary>Waits for the lock, awaits <paramref name="whileHeld"/>, and releases the lock.</summary>
    Task WithLockAsync(string key, Func<Task> whileHeld);
}
