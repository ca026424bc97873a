using KvStore.Core.Health;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Reporting;

/// <summary>The newest restore point on the hosts of the reachable nodes.</summary>
internal sealed record NewestRestorePoint(string Node, BackupReport Report)
{
    public TimeSpan Age => TimeSpan.FromMilliseconds(Report.AgeMs);

    public string Sentence =>
        $"The newest restore point is {SpokenDuration.Of(Age)} old, on {Node}{(Report.IsInconsistent ? ", and not consistent" : "")}";

    /// <summary>Returns null if there is none.</summary>
    public static NewestRestorePoint? Of(ClusterHealth cluster) => cluster.Members
        .Where(member => member.Status is { Backup.TimeMs: > 0 })
        .Select(member => new NewestRestorePoint(member.Member.Name, member.Status!.Backup))
        .MinBy(point => point.Age);
}
