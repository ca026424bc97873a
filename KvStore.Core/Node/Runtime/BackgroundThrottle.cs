using KvStore.Core.Storage.Compaction;

namespace KvStore.Core.Node.Runtime;

/// <summary>
/// Limits how fast large amounts of data are copied or read, so that disk and network have time for everybody else. While syncs of the log take long,
/// the limit is an eighth.
/// </summary>
/// <param name="bytesPerSecond">The limit.</param>
internal sealed class BackgroundThrottle(NodeContext context, long bytesPerSecond)
{
    private const int WhenSlow = 8;

    private readonly RateLimiter _limiter = new(context.Clock, bytesPerSecond, savedNs: 100_000_000);

    /// <summary>Counts some bytes. Returns for how many ns the next ones must wait.</summary>
    public long Take(long bytes) => _limiter.Charge(context.SlowSyncs.AreCommon(context.NowNs) ? bytes * WhenSlow : bytes);
}
