namespace KvStore.Protocol.Client;

/// <summary>The options of a watch.</summary>
public sealed record WatchOptions
{
    /// <summary>Whether to watch one key instead of all keys that begin with it.</summary>
    public bool IsKey { get; init; }

    /// <summary>Whether values are left out (empty).</summary>
    public bool KeysOnly { get; init; }

    /// <summary>The watch fails if its copy takes more memory than this. A record counts as its key, its value and 300 bytes.</summary>
    public long MaxBytes { get; init; } = 256L << 20;

    /// <summary>
    /// How long the watch waits for a primary before its first update. Afterwards it waits without a limit. Zero means <see cref="KvClientOptions.Timeout"/>.
    /// </summary>
    public TimeSpan Timeout { get; init; }

    /// <summary>See <see cref="Messages.ChangesRequest.IsQueued"/>. Such a watch also has an update for each reply without changes.</summary>
    internal bool IsQueued { get; init; }

    /// <summary>A random id. Queued watches with the same one share a place in the queue. Null = a new place.</summary>
    internal ulong? Waiter { get; init; }

    /// <summary>Whether the watch keeps no copy. Its updates are empty, and say only that records may have changed. An expiry causes none.</summary>
    internal bool IsSignal { get; init; }

    /// <summary>The last update of a watch that has failed. This one continues it, as after an outage.</summary>
    internal WatchUpdate? After { get; init; }
}
