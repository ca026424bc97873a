namespace KvStore.Daemon.Backup;

/// <summary>The files `kvd-TIME.snapshot` and `kvd-TIME.increments/*`. It lists them once.</summary>
/// <param name="snapshotPath">The snapshot, which a half-copied chain may lack.</param>
internal sealed class SnapshotChain(string snapshotPath)
{
    public const string DirectorySuffix = ".increments";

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

    /// <summary>The last file before a number that is missing or repeated.</summary>
    public ChainFile LastInOrder => Increments.TakeWhile((file, at) => file.Number == at + 1).LastOrDefault() ?? Snapshot;

    /// <summary>Says which file is missing or repeated. Null if the numbers are in order.</summary>
    public string? Problem => !File.Exists(snapshotPath) ? $"{snapshotPath} is missing"
        : Increments.Select((file, at) => ProblemOf(file, expected: at + 1)).FirstOrDefault(problem => problem is not null);

    public static string? ProblemOf(ChainFile file, int expected) => file.Number == expected ? null
        : file.Number > expected ? $"increment {expected} is missing in {Path.GetDirectoryName(file.Path)}"
        : $"two hosts have each saved an increment {file.Number} into {Path.GetDirectoryName(file.Path)}";

    /// <summary>Returns the chain to which the path of an increment belongs.</summary>
    public static SnapshotChain Of(ChainFile increment) =>
        new(Path.ChangeExtension(Path.GetDirectoryName(Path.GetFullPath(increment.Path))!, SnapshotDirectory.Suffix));

    /// <summary>
    /// Verifies the last file, and those that were modified after it was written. Each other one was verified when it
    /// was the last. Returns the first problem, or null.
    /// </summary>
    public string? VerifyModified()
    {
        var since = File.GetLastWriteTimeUtc(LastInOrder.Path);
        foreach (var path in Increments.Select(file => file.Path).Prepend(snapshotPath))
            if (File.GetLastWriteTimeUtc(path) >= since && ChainFile.TryRead(path, out var problem, checksAll: true) is null) return problem;
        return null;
    }

    /// <summary>Returns the newest file that is not after a time, or null.</summary>
    public ChainFile? At(long timeMs) => BeganMs > timeMs ? null
        : Increments.LastOrDefault(file => file.TimeMs <= timeMs) ?? (Snapshot.TimeMs <= timeMs ? Snapshot : null);

    /// <summary>Returns the increments that a restore point needs.</summary>
    public ChainFile[] Through(ChainFile point) =>
        point.Number == 0 ? [] : [.. Increments.Where(file => file.Number < point.Number), point];
}
