using KvStore.Core.Health;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Reporting;

/// <summary>The last successful copy of a host's backups to a remote.</summary>
/// <param name="HasIncrements">Whether a copy is due each minute, and not only each night.</param>
internal sealed record LastCopy(string Node, CopyReport Report, bool HasIncrements)
{
    /// <summary>Null if no copy has succeeded.</summary>
    public TimeSpan? Age => Report.TimeMs == 0 ? null : TimeSpan.FromMilliseconds(Report.AgeMs);

    /// <summary>
    /// Whether the copy has failed or is overdue. Increments get an hour, because they wait during the upload of the
    /// nightly snapshot.
    /// </summary>
    public bool IsProblem => Report.HasFailed || Age is null || Age > TimeSpan.FromHours(HasIncrements ? 1 : 48);

    public string Sentence => (Age is { } age
        ? $"The last successful copy of the backups of {Node} is {SpokenDuration.Of(age)} old"
        : $"The backups of {Node} have no successful copy")
        + (Report.HasFailed ? ", and the last attempt has failed" : "");

    /// <summary>Returns one for each reachable node whose host copies its backups.</summary>
    public static IEnumerable<LastCopy> All(ClusterHealth cluster) =>
        from member in cluster.Members
        let backup = member.Status?.Backup
        where backup?.Copy is not null
        select new LastCopy(member.Member.Name, backup.Copy!, backup.HasIncrements);

    /// <summary>Returns null if no copy has succeeded.</summary>
    public static LastCopy? Newest(ClusterHealth cluster) =>
        All(cluster).Where(copy => copy.Age is not null).MinBy(copy => copy.Age);
}
