using System.Numerics;
using KvStore.Daemon.Api.Routes;

namespace KvStore.Daemon.Api.Waits;

/// <summary>A request that waits for another ETag. Times are in milliseconds of a monotonic clock.</summary>
/// <param name="knownTags">Those of its If-None-Match.</param>
/// <param name="timeoutMs">How long it waits for a read.</param>
internal class Wait(string[] knownTags, long arrivedMs, long waitMs, long timeoutMs)
{
    private const long MaxSlackMs = 256;

    public long ArrivedMs => arrivedMs;

    public long TimeoutMs => timeoutMs;

    /// <summary>When it ends without a change.</summary>
    public long DueMs { get; } = Coalesced(arrivedMs + waitMs, slackMs: Math.Clamp(waitMs / 32, 1, MaxSlackMs));

    /// <summary>How many reads had begun when it arrived.</summary>
    public long ReadsBefore { get; set; }

    public bool Knows(string tag) => EntityTag.IsIn(tag, knownTags);

    /// <summary>Waits that end together share a wake-up, and their reads share the messages between the nodes.</summary>
    private static long Coalesced(long dueMs, long slackMs)
    {
        var stepMs = 1L << BitOperations.Log2((ulong)slackMs);
        return (dueMs + stepMs - 1) / stepMs * stepMs;
    }
}
