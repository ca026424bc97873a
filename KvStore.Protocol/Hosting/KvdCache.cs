using KvStore.Protocol.Client;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Logging;

namespace KvStore.Protocol.Hosting;

/// <summary>Keeps each cache entry as a record with an expiry.</summary>
/// <remarks>It reads with a quorum, because a node that is cut off would still serve a session that has been removed.</remarks>
internal sealed class KvdCache(KvClient client, string prefix, ILogger logger) : IDistributedCache
{
    /// <summary>Records expire by the cluster time. The host's clock stands in for it only until the client has connected.</summary>
    private ulong NowMs => client.ClusterTimeMs is > 0 and var nowMs ? nowMs : (ulong)DateTimeOffset.UtcNow.ToUnixTimeMilliseconds();

    /// <summary>Serves the synchronous calls. Their callers block the threads of the pool, which replies would otherwise need.</summary>
    private KvdCache Blocking => field ??= new KvdCache(client.OnOwnThreads, prefix, logger);

    public byte[]? Get(string key) => OwnThreads.Start(() => Blocking.GetAsync(key)).GetAwaiter().GetResult();

    public void Set(string key, byte[] value, DistributedCacheEntryOptions options) =>
        OwnThreads.Start(() => Blocking.SetAsync(key, value, options)).GetAwaiter().GetResult();

    public void Refresh(string key) => OwnThreads.Start(() => Blocking.RefreshAsync(key)).GetAwaiter().GetResult();

    public void Remove(string key) => OwnThreads.Start(() => Blocking.RemoveAsync(key)).GetAwaiter().GetResult();

    public async Task<byte[]?> GetAsync(string key, CancellationToken token = default)
    {
        var read = await client.GetAsync(KeyOf(key), ReadOptions.Quorum, token).ConfigureAwait(false);
        if (!read.Found) return null;
        try
        {
            await ExtendAsync(key, read, token).ConfigureAwait(false);
        }
        catch (KvException failure)
        {
            // Reads still work where writes do not: on a full disk, and with a read-only token.
            logger.NotExtended(failure.Message);
        }

        return EntryOf(key, read).Value.ToArray();
    }

    public async Task SetAsync(string key, byte[] value, DistributedCacheEntryOptions options, CancellationToken token = default)
    {
        ArgumentNullException.ThrowIfNull(value);
        var lifetime = options.AbsoluteExpirationRelativeToNow ?? options.AbsoluteExpiration - DateTimeOffset.UtcNow;
        if (lifetime <= TimeSpan.Zero)
            throw new ArgumentOutOfRangeException(nameof(options), options.AbsoluteExpiration, "the absolute expiration must be in the future");
        var (lifetimeMs, slidingMs) = (new WriteOptions { Ttl = lifetime }.TtlMs, new WriteOptions { Ttl = options.SlidingExpiration }.TtlMs);
        var entry = new CacheEntry(slidingMs, lifetime is null ? ulong.MaxValue : NowMs + lifetimeMs, value);
        var ttlMs = slidingMs > 0 && (lifetime is null || entry.WindowMs < lifetimeMs) ? entry.WindowMs : lifetimeMs;
        await client.PutAsync(KeyOf(key), entry.Encode(), new WriteOptions(TtlMs: ttlMs), token).ConfigureAwait(false);
    }

    public async Task RefreshAsync(string key, CancellationToken token = default)
    {
        var read = await client.GetAsync(KeyOf(key), ReadOptions.Quorum, token).ConfigureAwait(false);
        if (read.Found) await ExtendAsync(key, read, token).ConfigureAwait(false);
    }

    public Task RemoveAsync(string key, CancellationToken token = default) => client.DeleteAsync(KeyOf(key), cancellation: token).AsTask();

    private async Task ExtendAsync(string key, ReadResult read, CancellationToken token)
    {
        if (EntryOf(key, read).ExpiryAfterAccess(NowMs, read.ExpiresAtMs ?? ulong.MaxValue) is not { } expiresAtMs) return;
        var put = WriteOperation.Put(KeyOf(key), read.Value, WriteCondition.IfRevision(read.Revision)) with { ExpiresAtMs = expiresAtMs };
        try
        {
            await client.BatchAsync([put], cancellation: token).ConfigureAwait(false);
        }
        catch (KvException failure) when (failure.Code == KvError.ConditionFailed)
        {
            // The entry was set, extended or removed after the read, and that later change must stand.
        }
    }

    private KvBytes KeyOf(string key) => prefix + (key ?? throw new ArgumentNullException(nameof(key)));

    private CacheEntry EntryOf(string key, in ReadResult read) => CacheEntry.Decode(read.Value)
        ?? throw new FormatException($"the record '{KeyOf(key)}' is not a cache entry: delete it, or give the cache a prefix of its own");
}
