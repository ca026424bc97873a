using System.Numerics;
using KvStore.Core.SnapshotFiles;

namespace KvStore.Daemon.Backup;

/// <summary>The files `kvd-TIME.snapshot` and `kvd-TIME.increments/*`. It lists them once.</summary>
/// <param name="snapshotPath">The snapshot, which a half-copied chain may lack.</param>
internal sealed class SnapshotChain(string snapshotPath)
{
    public const string DirectorySuffix = ".increments";

    /// <summary>A hard disk reads this in under a second. One slice a minute covers 64 GiB in a day.</summary>
    private const long SliceBytes = 64L << 20;

    public string SnapshotPath => snapshotPath;

    public string IncrementsPath { get; } = Path.ChangeExtension(snapshotPath, DirectorySuffix);

    /// <summary>The time in the snapshot's name, at which its save began.</summary>
    public long BeganMs { get; init; }

    /// <summary>The snapshot. Only its end has its exact time.</summary>
    public ChainFile Snapshot =>
        field ??= new ChainFile(snapshotPath, 0, ChainFile.TryRead(snapshotPath, out _)?.End!.TimeMs ?? BeganMs);

    /// <summary>The increments, in the order of their numbers.</summary>
    public IReadOnlyList<ChainFile> Increments => field ??= !Directory.Exists(IncrementsPath) ? []
        : [.. Directory.EnumerateFiles(IncrementsPath).Select(ChainFile.Increment).OfType<ChainFile>()
            .OrderBy(file => (file.Number, file.TimeMs))];

    /// <summary>The snapshot, with the time in its name, and the increments.</summary>
    public IEnumerable<ChainFile> Files => Increments.Prepend(new ChainFile(snapshotPath, 0, BeganMs));

    /// <summary>The last file before a number that is missing or repeated.</summary>
    public ChainFile LastInOrder => Increments.TakeWhile((file, at) => file.Number == at + 1).LastOrDefault() ?? Snapshot;

    /// <summary>Says which file is missing or repeated. Null if the numbers are in order.</summary>
    public string? Problem => !File.Exists(snapshotPath) ? $"{snapshotPath} is missing"
        : Increments.Select((file, at) => ProblemOf(file, expected: at + 1)).FirstOrDefault(problem => problem is not null);

    public static string? ProblemOf(ChainFile file, int expected) => file.Number == expected ? null
        : file.Number > expected ? $"increment {expected} is missing in {Path.GetDirectoryName(file.Path)}"
        : $"two hosts have each saved an increment {file.Number} into {Path.GetDirectoryName(file.Path)}";

    public static string ProblemOf(ChainFile file, Exception failure) =>
        failure is FileNotFoundException ? $"{file.Path} is missing" : $"{file.Path}: {failure.Message}";

    /// <summary>
    /// Returns the chain to which the path of an increment belongs. Null if its folder is of no chain.
    /// </summary>
    public static SnapshotChain? Of(ChainFile increment)
    {
        var folder = Path.GetDirectoryName(Path.GetFullPath(increment.Path))!;
        return Path.GetExtension(folder) == DirectorySuffix
            ? new(Path.ChangeExtension(folder, SnapshotDirectory.Suffix)) : null;
    }

    /// <summary>Returns the restore points before the first problem, oldest first, and that problem or null.</summary>
    public (List<FileSummary> Points, string? Problem) Inspect(Func<ChainFile, FileSummary> read)
    {
        var points = new List<FileSummary>();
        foreach (var file in Files)
        {
            if (ProblemOf(file, expected: points.Count) is { } gap) return (points, gap);
            var summary = read(file);
            if (summary.Failure is { } failure) return (points, ProblemOf(file, failure));
            var isRenamed = file.Number > 0 && summary.TimeMs != file.TimeMs;
            if (isRenamed || !Follows(summary, points.LastOrDefault()))
                return (points, $"{file.Path} does not belong to its chain");
            points.Add(summary);
        }

        return (points, null);
    }

    /// <summary>
    /// Verifies one slice of the chain's bytes, and the suspect files. Consecutive turns cover the whole chain, also
    /// while it grows, because the number of slices changes only when it doubles. Returns the first bad file, or null.
    /// </summary>
    public (ChainFile File, Exception Failure)? FindCorrupt(
        long turn, Predicate<string> isSuspect, long sliceBytes = SliceBytes)
    {
        var files = Files.Select(file => (File: file, file.Bytes)).ToList();
        var slices = (long)BitOperations.RoundUpToPowerOf2((ulong)(files.Sum(entry => entry.Bytes) / sliceBytes) + 1);
        var from = turn % slices * sliceBytes;
        var blocks = new SnapshotBlockReader();
        foreach (var (file, bytes) in files)
        {
            var (start, end) = (from, from + sliceBytes);
            from -= bytes;
            var failure = isSuspect(file.Path) ? FileSummary.Read(file, SnapshotBlockReader.AllBytes).Failure
                : start <= bytes && end > 0 ? file.Verify(blocks, (start, end))
                : null;
            if (failure is not null) return (file, failure);
        }

        return null;
    }

    /// <summary>Returns the newest file that is not after a time, or null.</summary>
    public ChainFile? At(long timeMs) => BeganMs > timeMs ? null
        : Increments.LastOrDefault(file => file.TimeMs <= timeMs) ?? (Snapshot.TimeMs <= timeMs ? Snapshot : null);

    /// <summary>Returns the oldest file that is after a time, or null.</summary>
    public ChainFile? After(long timeMs) =>
        At(timeMs) is null ? Snapshot : Increments.FirstOrDefault(file => file.TimeMs > timeMs);

    /// <summary>Returns the increments that a restore point needs.</summary>
    public ChainFile[] Through(ChainFile point) =>
        point.Number == 0 ? [] : [.. Increments.Where(file => file.Number < point.Number), point];

    /// <summary>
    /// Whether a file continues the previous one. An unreadable file has no id, and is assumed to fit.
    /// </summary>
    private static bool Follows(FileSummary file, FileSummary? previous) =>
        file.Id is null || previous is { Id: null } || file.Previous == previous?.Id;
}
