using KvStore.Daemon.Config;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Hosting;

/// <summary>The status of a process: the node's report, or the reason why its store is closed.</summary>
internal static class HostStatus
{
    public static StatusReply Host(NodeHost host, KvdConfig config, long uptimeMs)
    {
        var lifecycle = host.Lifecycle;
        var report = host.Node?.Report() ?? new StatusReply
        {
            Node = lifecycle.Self.Value,
            State = lifecycle.QuarantineReason.Length > 0 ? lifecycle.QuarantineState : host.IsStarting ? NodeState.Starting : NodeState.NotInitialized,
            Standstill = lifecycle.QuarantineReason,
            ClusterId = lifecycle.ClusterId,
            Incarnation = lifecycle.Identity.Incarnation,
            BootId = lifecycle.Identity.Boot,
            UptimeMs = (ulong)uptimeMs,
            Name = config.NodeName,
            Address = $"{config.Advertise ?? config.Listen}",
            Zone = config.Zone,
            BuildVersion = BuildInfo.Version,
        };
        var backup = host.Backups.ReadFresh();
        return report with
        {
            Backup = backup.Report,
            NewestSnapshotMs = (ulong)(backup.SnapshotMs ?? 0),
            Expiries = host.Expiries.WarningsOn(config.NodeName, (long)host.TokenTimeMs),
            RefusedTokens = host.RecentTokens.Refused(),
            AuditDigest = config.Audit.Digest,
        };
    }
}
