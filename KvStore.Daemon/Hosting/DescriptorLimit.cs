using KvStore.Core.Io;
using KvStore.Core.Node.Runtime;
using KvStore.Daemon.Listeners;
using Microsoft.Extensions.Logging;

namespace KvStore.Daemon.Hosting;

/// <summary>Divides the file descriptors of the process among connections, the WAL and everything else, and waits when there are none.</summary>
internal static class DescriptorLimit
{
    /// <summary>The descriptors that clients cannot take: for tables, WAL segments, peers and HTTP.</summary>
    private const int Reserve = 2048;

    private const int FewestConnections = 16;

    /// <summary>The WAL keeps each of its segments open, and may use one in this many descriptors.</summary>
    private const ulong DescriptorsPerSegment = 8;

    private static readonly TimeSpan s_retryInterval = TimeSpan.FromMilliseconds(50);

    /// <summary>Returns how many client connections fit: <paramref name="wanted"/>, or fewer if the store would be left too few descriptors.</summary>
    public static int Connections(int wanted, ILogger log)
    {
        var limit = (int)Math.Min(OpenFileLimit.Raise(), int.MaxValue);
        var capacity = Math.Max(FewestConnections, limit - Math.Min(Reserve, limit / 2) - HandshakeLimits.MaxPending - ConnectionLimits.MaxEvicted);
        if (capacity >= wanted) return wanted;
        log.LogWarning(
            "at most {Capacity} client connections instead of {Wanted}: this process may open {Limit} files. Raise LimitNOFILE (ulimit -Hn)",
            capacity, wanted, limit);
        return capacity;
    }

    /// <summary>Lowers the WAL retention until it fits. A WAL that had all descriptors would wait for the next one forever.</summary>
    public static NodeOptions FitRetention(NodeOptions options, ILogger log)
    {
        var limit = Math.Min(OpenFileLimit.Raise(), int.MaxValue);
        var maxBytes = (long)Math.Max(2, limit / DescriptorsPerSegment) * options.WalSegmentBytes;
        if (options.WalRetentionBytes <= maxBytes) return options;
        log.LogWarning(
            "the WAL keeps {Kept} MiB instead of wal_retention, because this process may open only {Limit} files. "
            + "Raise LimitNOFILE (ulimit -Hn) or wal_segment",
            maxBytes >> 20, limit);
        return options with { WalRetentionBytes = maxBytes };
    }

    /// <summary>
    /// Pauses a thread that needs a descriptor to write a file. To the rest of the node, this looks like a disk that hangs: other nodes take over its
    /// partitions, and it continues when a descriptor is free.
    /// </summary>
    /// <param name="log">Must suppress repeated lines.</param>
    /// <returns>True, to try again.</returns>
    public static bool Wait(DiskException failure, ILogger log)
    {
        log.LogWarning(
            "{Failure}. The disk is healthy, and writes wait for a free file descriptor. "
            + "Raise LimitNOFILE (ulimit -Hn), or fs.file-max if the host has none left",
            failure.Message);
        Thread.Sleep(s_retryInterval);
        return true;
    }
}
