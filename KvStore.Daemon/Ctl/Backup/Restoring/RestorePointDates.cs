using KvStore.Core.SnapshotFiles;
using KvStore.Daemon.Backup;
using KvStore.Daemon.Ctl.Backup.Saving;

namespace KvStore.Daemon.Ctl.Backup.Restoring;

/// <summary>
/// Compares the dates of restore points with their order in the logs. If these disagree, a clock was wrong, and
/// nothing says which of the two dates is right.
/// </summary>
internal static class RestorePointDates
{
    /// <summary>Each of two right dates may be off by the skew that a save accepts.</summary>
    private const long ToleranceMs = 2 * BackupClock.MaxSkewMs;

    /// <summary>Returns a file that may be the restore point of a time in place of the chosen one, or null.</summary>
    /// <param name="chain">The chain of the chosen one.</param>
    public static ChainFile? RivalOf(
        ChainFile point, SnapshotChain chain, SnapshotChain[] chains, long timeMs, long nowMs)
    {
        if (ChainFile.TryRead(point.Path, out _) is not { } chosen) return null;

        // The end of a large snapshot takes many seeks, and a misdated file contradicts its neighbours first.
        var at = Array.IndexOf(chains, chain);
        var near = chains.Where((other, index) => Math.Abs(index - at) <= 1 || other == chains[^1]).ToList();
        var earlier = Read(near.Where(other => other != chain).Select(other => other.At(timeMs)));
        var later = Read(near.Select(other => other.After(timeMs)))
            .ToLookup(next => next.File.TimeMs > nowMs + ToleranceMs);
        var (past, future) = (later[false], later[true]);

        // A file from the future was saved at an unknown time between its neighbours in the logs.
        return earlier.Where(other => Contradicts(chosen, other.Reader))
            .Concat(past.Where(other => Contradicts(other.Reader, chosen)))
            .Concat(future.Where(other => IsOlder(chosen, other.Reader)
                && !past.Any(next => IsOlder(next.Reader, other.Reader))))
            .FirstOrDefault().File;
    }

    /// <summary>
    /// Whether one file has an earlier state of the same cluster than another. False if that is unknown.
    /// </summary>
    public static bool IsOlder(ChainFile one, ChainFile other) =>
        Read([one, other]) is [var first, var second] && IsOlder(first.Reader, second.Reader);

    private static List<(ChainFile File, SnapshotReader Reader)> Read(IEnumerable<ChainFile?> files) =>
    [
        .. from file in files.OfType<ChainFile>()
           let reader = ChainFile.TryRead(file.Path, out _)
           where reader is not null
           select (file, reader),
    ];

    private static bool Contradicts(SnapshotReader older, SnapshotReader newer) =>
        IsOlder(older, newer) && (long)older.Head.BeganAtMs > newer.End!.TimeMs + ToleranceMs;

    /// <summary>After a forced recovery, a later entry may have a lower index. Its log time shows that.</summary>
    private static bool IsOlder(SnapshotReader one, SnapshotReader other)
    {
        var pairs = one.End!.Partitions.Zip(other.End!.Partitions).ToList();
        return one.Head.ClusterId == other.Head.ClusterId
            && pairs.Exists(pair => pair.First.Index < pair.Second.Index)
            && pairs.TrueForAll(pair => pair.First.Index <= pair.Second.Index)
            && pairs.TrueForAll(pair => pair.Second.LogTime == 0 || pair.First.LogTime <= pair.Second.LogTime);
    }
}
