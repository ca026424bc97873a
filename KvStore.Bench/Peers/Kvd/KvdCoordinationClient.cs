using KvStore.Bench.Coordination;
using KvStore.Bench.Load;
using KvStore.Protocol.Client;

namespace KvStore.Bench.Peers.Kvd;

/// <summary>Watches and locks with the default options of <see cref="KvClient"/>.</summary>
internal sealed class KvdCoordinationClient(KvClient client) : ICoordinationClient
{
    private static readonly WatchOptions OneKey = new() { IsKey = true };

    /// <summary>So many keys have their primaries on all three nodes.</summary>
    public Task OpenAsync() =>
        Task.WhenAll(Enumerable.Range(0, 20).Select(async number => await client.GetAsync($"absent{number}")));

    public async Task PutAsync(string key, byte[] value) => await client.PutAsync(key, value);

    public Task WatchAsync(string prefix, ChangeHandler onChange, Job job) =>
        FollowAsync(client.WatchAsync(prefix, null, job.Stop), onChange, job);

    public Task WatchKeyAsync(ReadOnlyMemory<byte> key, Job job) =>
        FollowAsync(client.WatchAsync(key, OneKey, job.Stop), Deliveries.Ignore, job);

    public async Task RegisterAsync(string key, byte[] value, Job job)
    {
        await using KvLease lease = await client.GrantAsync(key, TimeSpan.FromSeconds(ICoordinationClient.TtlSeconds));
        await client.PutAsync(key, value, WriteOptions.Strong with { Lease = lease.Id });
        job.OnReady();
        await Task.Delay(Timeout.Infinite, job.Stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (lease.LostReason is { } reason)
            throw new LoadFailedException($"a lease was lost: {reason}");
    }

    public async Task WithLockAsync(string key, Func<Task> whileHeld)
    {
        await using KvLock held = await client.LockAsync(key);
        await whileHeld();
        await held.ReleaseAsync();
    }

    public ValueTask DisposeAsync() => client.DisposeAsync();

    private static async Task FollowAsync(IAsyncEnumerable<WatchUpdate> updates, ChangeHandler onChange, Job job)
    {
        await foreach (WatchUpdate update in updates)
        {
            job.OnReady();
            foreach (WatchEvent change in update.Events)
            {
                if (change.Record is { } record)
                    onChange(record.Value.Span);
            }
        }
    }
}
