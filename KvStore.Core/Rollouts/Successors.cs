using KvStore.Protocol.Services;

namespace KvStore.Core.Rollouts;

/// <summary>
/// Some processes with one name. It tells in constant time whether one of them follows another process.
/// </summary>
internal sealed class Successors
{
    private readonly ReceivedReport? _newest;
    private readonly Dictionary<ulong, ReceivedReport> _newestOfBoot;

    public Successors(IEnumerable<ReceivedReport> namesakes)
    {
        _newestOfBoot = namesakes.GroupBy(one => one.Report.Process.Boot)
            .ToDictionary(boot => boot.Key, boot => boot.MaxBy(one => one.Report.Process.StartedMs)!);
        _newest = _newestOfBoot.Values.MaxBy(one => one.StartedMs);
    }

    /// <summary>
    /// Returns the reports that no longer matter: they are not recent, and a later process replaces them.
    /// </summary>
    /// <param name="isRevoked">
    /// Whether a report's token is revoked. Only then may its successor have another token.
    /// </param>
    public static List<ReceivedReport> ReplacedAmong(
        IReadOnlyCollection<ReceivedReport> reports, long nowMs, Func<ReceivedReport, bool> isRevoked)
    {
        if (reports.All(report => report.IsRecent(nowMs))) return [];
        var withinToken = reports.GroupBy(report => (report.Token, report.Name)).SelectMany(Replaced);
        var acrossTokens = reports.GroupBy(report => report.Name).SelectMany(Replaced)
            .Where(isRevoked);
        return [.. withinToken.Concat(acrossTokens).Where(old => !old.IsRecent(nowMs))];
    }

    /// <summary>Whether one of them has certainly started after that report was made.</summary>
    public bool Follow(ReceivedReport old) => _newest is not null && (old.IsBeforeStartOf(_newest)
        || (_newestOfBoot.TryGetValue(old.Report.Process.Boot, out var next) && old.IsBeforeStartOf(next)));

    /// <summary>
    /// A failure stays until a successor has passed a trial. Of a crash loop, only the first and the last failure stay.
    /// </summary>
    private static IEnumerable<ReceivedReport> Replaced(IEnumerable<ReceivedReport> all)
    {
        if (!all.DistinctBy(report => report.Key).Skip(1).Any()) return [];
        var any = new Successors(all);
        var passed = new Successors(all.Where(next => next.Report.Has(ServiceMarks.HasPassed)));
        var failed = new Successors(all.Where(next => next.Report.Has(ServiceMarks.HasFailed)));
        return all.Where(old => old.Report.Has(ServiceMarks.HasFailed)
            ? passed.Follow(old) || (!old.Report.Has(ServiceMarks.HasPassed) && failed.Follow(old))
            : any.Follow(old));
    }
}
