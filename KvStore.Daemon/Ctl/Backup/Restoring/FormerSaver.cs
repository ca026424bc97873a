using KvStore.Core.Health;
using KvStore.Core.SnapshotFiles;
using KvStore.Daemon.Backup;
using KvStore.Daemon.Ctl.Framework.Input;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Backup.Restoring;

/// <summary>
/// The automatic backups move between hosts. On a host that no longer saves, "ten minutes ago" would choose the last
/// restore point of its turn, which may be days old.
/// </summary>
internal static class FormerSaver
{
    /// <summary>The timer's minute, and some slack. Within it, no other host can have a better restore point.</summary>
    private static readonly TimeSpan s_usualGap = TimeSpan.FromSeconds(65);

    /// <param name="askedMs">The time that --at names, since the Unix epoch.</param>
    public static Doubt? DoubtOf(ClusterHealth cluster, string directory, SnapshotHead head, long pointMs, long askedMs)
    {
        var gap = TimeSpan.FromMilliseconds(askedMs - pointMs);
        var ownMs = SnapshotDirectory.Chains(directory).Select(chain => chain.LastInOrder.TimeMs).ToHashSet();
        var live = cluster.Members.Where(_ => head.ClusterId == cluster.Topology.ClusterId)
            .Select(member => new LaterBackup((long)(member.Status?.Backup.TimeMs ?? 0), member.Member.Name));
        List<string> others =
        [
            .. live.Append(LaterBackup.Read(directory, head.ClusterId)).OfType<LaterBackup>()
                .Where(later => later.TimeMs > pointMs && !ownMs.Contains(later.TimeMs))
                .Where(later => later.TimeMs <= askedMs || gap > s_usualGap)
                .Select(later => later.Member).Distinct(),
        ];
        return others.Count == 0 ? null : new Doubt(
            $"the restore point in '{directory}' is {SpokenDuration.Of(gap)} before that time, "
            + $"and later ones are on {Spoken.And(others)}",
            "Run this command there",
            "restore the older state");
    }
}
