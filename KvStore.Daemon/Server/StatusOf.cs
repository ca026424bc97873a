using KvStore.Daemon.Config;
using KvStore.Daemon.Ctl.Snapshots;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Server;

/// <summary>What a process says of itself: the node's report, or that it has none.</summary>
internal static class StatusOf
{
    public static StatusReply Host(NodeHost host, KvdConfig config, long uptimeMs)
    {
        var membership = host.Membership;
        var report = host.Node?.Report() ?? new StatusReply
        {
            Node = membership.Self.Value,
            State = membership.Standstill.Length > 0 ? membership.Stance : host.IsStarting ? NodeState.Starting : NodeState.NotInitialized,
            Standstill = membership.Standstill,
            ClusterId = membership.ClusterId,
            Incarnation = membership.Identity.Incarnation,
            BootId = membership.Identity.Boot,
            UptimeMs = (ulong)uptimeMs,
            Name = config.NodeName,
            Address = $"{config.Advertise ?? config.Listen}",
            Zone = config.Zone,
            BuildVersion = BuildInfo.Version,
        };
        if (host.Node is { } node) report = report with { LagMs = Legacy.FollowerLag.MsOf(node) };
        return SnapshotDirectory.Newest(config.SnapshotDirectory, DateTime.UtcNow) is { } begun
            ? report with { NewestSnapshotMs = (ulong)new DateTimeOffset(begun).ToUnixTimeMilliseconds() } : report;
    }
}
