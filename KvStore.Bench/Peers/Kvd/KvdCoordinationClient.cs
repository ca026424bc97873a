using KvStore.Bench.Coordination;
using KvStore.Protocol.Client;

namespace KvStore.Bench.Peers.Kvd;

/// <summary>Watches and locks with the default options of <see cref="KvClient"/>.</summary>
internal sealed class KvdCoordinationClient(KvClient client) : ICoordinationClient
{
    private static readonly WatchOptions OneKey = new() { IsKey = true };

    private readonly CancellationTokenSource _closing = new();
    private readonly List<Task> _watches = [];

    public async Task PutAsync(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value) => await client.PutAsync(key, value);

    public async Task WatchAsync(ReadOnlyMemory<byte> key, bool isPrefix, Action onEvent)
    {
        IAsyncEnumerator<WatchUpdate> updates = client.WatchAsync(key, isPrefix ? null : OneKey).GetAsyncEnumerator(_closing.Token);
        await updates.MoveNextAsync();
        Task following = FollowAsync(updates, onEvent);
        lock (_watches)
            _watches.Add(following);
    }

    public async Task WithLockAsync(ReadOnlyMemory<byte> key, Action whileHeld)
    {
        KvLock held = await client.LockAsync(key);
        whileHeld();
        await held.ReleaseAsync();
    }

    /// <summary>A watch that has failed throws here, so that no figure counts it as running.</summary>
    public async ValueTask DisposeAsync()
    {
        await _closing.CancelAsync();
        await Task.WhenAll(_watches);
        await client.DisposeAsync();
        _closing.Dispose();
    }

    private static async Task FollowAsync(IAsyncEnumerator<WatchUpdate> updates, Action onEvent)
    {
        try
        {
            while (await updates.MoveNextAsync())
            {
                for (int left = updates.Current.Events.Count; left > 0; left--)
                    onEvent();
            }
        }
        catch (OperationCanceledException)
        {
            // The client is being disposed.
        }
    }
}
