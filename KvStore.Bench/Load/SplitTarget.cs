using System.IO.Hashing;

namespace KvStore.Bench.Load;

/// <summary>Separate stores that share the keys by a hash. Every client is connected to all of them.</summary>
internal sealed class SplitTarget(IReadOnlyList<ILoadTarget> stores) : ILoadTarget
{
    public bool Supports(LoadOperation operation) => stores[0].Supports(operation);

    public async Task ConnectAsync(int clients, CancellationToken cancellation)
    {
        foreach (ILoadTarget store in stores)
            await store.ConnectAsync(clients, cancellation);
    }

    /// <summary>The hash differs from that of kvd's partitions, so each store gets keys of all its partitions.</summary>
    public ValueTask RunOnceAsync(int client, LoadOperation operation, ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value) =>
        stores[(int)(XxHash32.HashToUInt32(key.Span) % stores.Count)].RunOnceAsync(client, operation, key, value);

    public async ValueTask DisposeAsync()
    {
        foreach (ILoadTarget store in stores)
            await store.DisposeAsync();
    }
}
