using KvStore.Core.Io;

namespace KvStore.Daemon.Listeners;

/// <summary>Reads the cluster time once a second, because a reading visits every partition. Any thread.</summary>
/// <param name="read">Returns milliseconds since the Unix epoch, or 0 if the time is unknown.</param>
internal sealed class ClusterTimeCache(IClock clock, Func<ulong> read)
{
    private const long RereadMs = 1_000;

    private volatile Reading? _last;

    public ulong NowMs
    {
        get
        {
            var bootMs = clock.BootTimeNs / 1_000_000;
            var last = _last;
            if (last is not { ClusterMs: > 0 } || bootMs - last.BootMs > RereadMs)
                _last = last = new Reading(bootMs, read());
            return last.ClusterMs == 0 ? 0 : (ulong)((long)last.ClusterMs + bootMs - last.BootMs);
        }
    }

    private sealed record Reading(long BootMs, ulong ClusterMs);
}
