using KvStore.Core.Storage.Compaction;

namespace KvStore.Core.Node.Runtime;

/// <summary>
/// Limits the rate of bulk reads and transfers, so that they leave disk and network bandwidth for clients. While WAL syncs are slow, the rate drops to an
/// eighth.
/// </summary>
internal sealed class BackgroundThrottle(NodeContext context, long bytesPerSecond)
{
    private const int SlowDiskDivisor = 8;

    private readonly RateLimiter _limiter = new(context.Clock, bytesPerSecond, savedNs: 100_000_000);

    /// <summary>Charges the bytes, and returns how many nanoseconds the caller must wait before the next ones.</summary>
    public long Take(long bytes) => _limiter.Charge(context.SlowSyncs.AreCommon(context.NowNs) ? bytes * SlowDiskDivisor : bytes);
}
