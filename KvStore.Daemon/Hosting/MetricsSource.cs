using KvStore.Core.Io;
using KvStore.Daemon.Diagnostics;

namespace KvStore.Daemon.Hosting;

/// <summary>Samples the host and its node for a scrape.</summary>
internal static class MetricsSource
{
    public static NodeSample Of(NodeHost host, IClock clock)
    {
        // The earlier totals are read first, so that a node that closes meanwhile is not counted twice.
        var earlier = host.FormerTotals;
        var sample = host.Node is { } node ? NodeSample.Of(node, clock) : NodeSample.None;
        var backup = host.Backups.Read();
        return sample with
        {
            Totals = earlier + sample.Totals,
            Connections = host.Connections,
            FramesReceived = host.FramesReceived,
            FramesSent = host.FramesSent,
            AccessRefusals = host.AccessRefusals,
            AuditDropped = host.AuditDropped,
            Tokens = [.. host.Activity.Counts],
            Expiries = host.Expiries.All,
            Backup = backup.Report,
            NewestSnapshot = backup.SnapshotMs is { } beganMs ? DateTime.UnixEpoch.AddMilliseconds(beganMs) : null,
        };
    }
}
