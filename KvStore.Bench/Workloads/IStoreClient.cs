namespace KvStore.Bench.Workloads;

/// <summary>What applications ask of a store. Writes are replicated before they complete, and reads come from the primary's own state.</summary>
internal interface IStoreClient : IAsyncDisposable
{
    /// <summary>Inserts up to 1,000 keys in as few requests as possible.</summary>
    Task FillAsync(string[] keys, ReadOnlyMemory<byte> value);

    /// <summary>A put of a new key that listings must find.</summary>
    Task InsertAsync(string key, ReadOnlyMemory<byte> value) => PutAsync(key, value);

    Task PutAsync(string key, ReadOnlyMemory<byte> value, TimeSpan? ttl = null);

    /// <summary>A put that only the primary has synced.</summary>
    Task FastPutAsync(string key, ReadOnlyMemory<byte> value) => throw new NotSupportedException();

    Task DeleteAsync(string key);

    /// <summary>Returns whether the key exists.</summary>
    Task<bool> GetAsync(string key);

    /// <summary>Returns how many of the keys exist.</summary>
    Task<int> GetManyAsync(string[] keys);

    /// <summary>Reads the keys and values of a prefix in order, from <paramref name="start"/> if it is given.</summary>
    Task<(int Count, string? First)> ListAsync(string prefix, int limit, string? start = null);

    /// <summary>Reads a prefix, establishes a watch of it, and ends the watch. Returns the number of keys.</summary>
    Task<int> StartWatchAsync(string prefix) => throw new NotSupportedException();

    Task IncrementAsync(string key) => throw new NotSupportedException();

    /// <summary>Reads an existing key, and replaces its value unless another client has been faster.</summary>
    Task<bool> CompareAndSetAsync(string key, ReadOnlyMemory<byte> value);

    /// <summary>Waits for a lock, and releases it.</summary>
    Task LockAsync(string key) => throw new NotSupportedException();

    /// <summary>Puts a key with a new lease, and revokes the lease after <paramref name="meanwhile"/>.</summary>
    Task RegisterAsync(string key, ReadOnlyMemory<byte> value, Func<Task> meanwhile) => throw new NotSupportedException();
}
