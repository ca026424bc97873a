using KvStore.Core.Health;
using KvStore.Daemon.Backup;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Backup.Saving;

/// <summary>
/// Chooses the member that saves the automatic backups. All hosts compute this from the same status, so they need no
/// lock. If two of them disagree for a moment, both save, and the next choice takes the one that saved last.
/// </summary>
internal static class SaverChoice
{
    /// <summary>Returns null if no reachable member can save.</summary>
    public static TopologyMember? Of(ClusterHealth cluster)
    {
        var hosts = cluster.Members.Where(member => member is { Status.State: NodeState.Up, IsMissing: false })
            .Select(member => (member.Member, member.Status!.Backup))
            .OrderBy(host => host.Member.Node)
            .ToList();
        var (operated, _) = hosts.Find(host => host.Backup is { Rank: SaverRank.None } report && IsFresh(report));
        return operated ?? hosts.Where(host => host.Backup.Rank != SaverRank.None)
            .OrderByDescending(host => (host.Backup.Rank, host.Backup.TimeMs))
            .Select(host => host.Member)
            .FirstOrDefault();
    }

    /// <summary>The nodes of one host share its directory and its timer.</summary>
    public static bool IsOnHostOf(TopologyMember saver, ushort node, TopologyReply topology) => topology.Members.Any(
        member => member.Node == node
            && SharedHosts.HostOf(member).Equals(SharedHosts.HostOf(saver), StringComparison.OrdinalIgnoreCase));

    /// <summary>Whether something saves on that host each minute.</summary>
    public static bool IsFresh(BackupReport report) =>
        report.TimeMs > 0 && report.AgeMs < SaverMark.Lifetime.TotalMilliseconds;
}
