using KvStore.Bench.Reports;

namespace KvStore.Bench.Hardware;

/// <summary>A runaway client on a host of its own, and the holder of some locks on the host of the other clients.</summary>
internal interface IOverloadClients : IAsyncDisposable
{
    const int Locks = 8;
    const int LockTtlSeconds = 10;

    int LostLocks { get; }

    /// <summary>Connects, and acquires the locks.</summary>
    Task StartAsync(CancellationToken cancellation);

    /// <summary>Sends a strong put of the runaway client, once. It neither retries nor backs off.</summary>
    ValueTask<Answer> PutAsync(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value);
}
