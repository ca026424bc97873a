using KvStore.Core.Health;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Reporting;

/// <summary>A reason not to rely on the backups. The status, its page, `check` and `doctor` all report these.</summary>
/// <param name="What">A sentence without the full stop.</param>
/// <param name="Advice">What to do, as sentences.</param>
internal sealed record BackupProblem(string What, string Advice)
{
    private static readonly TimeSpan s_latestIncrement = TimeSpan.FromMinutes(10);

    public static IEnumerable<BackupProblem> Of(ClusterHealth cluster)
    {
        foreach (var member in cluster.Members)
        {
            if (member.Status?.Backup is { Problem.Length: > 0 } report)
                yield return new($"On {member.Member.Name}, {report.Problem}", report.Advice);
        }

        foreach (var copy in LastCopy.All(cluster).Where(copy => copy.IsProblem))
            yield return new(copy.Sentence, $"On {copy.Node}, 'sudo journalctl -u kvd-snapshot-copy' says why.");

        var offers = cluster.Members.Where(member => member.Status is { Backup.Rank: not SaverRank.None }).ToList();
        if (offers is [var first, ..] && offers.TrueForAll(member => member.Status!.Backup.Rank == SaverRank.Failed))
        {
            yield return new(
                "The automatic backup has failed on each member",
                $"On {first.Member.Name}, 'sudo journalctl -u kvd-snapshot-auto' says why.");
        }

        var saver = cluster.Members.FirstOrDefault(member => member.Status is { Backup.HasIncrements: true });
        if (saver is null || NewestRestorePoint.Of(cluster) is not { } point || point.Age <= s_latestIncrement)
            yield break;
        var (host, unit) = offers.Count > 0 ? (point.Node, "auto") : (saver.Member.Name, "incremental");
        yield return new(
            point.Sentence, $"On {host}, 'sudo journalctl -u kvd-snapshot-{unit}' says why there is no newer one.");
    }

    /// <summary>Whether one of the problems already describes this restore point.</summary>
    public static bool Mention(ClusterHealth cluster, NewestRestorePoint point) =>
        Of(cluster).Any(problem => problem.What == point.Sentence);
}
