using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Backup;

/// <summary>What a node knows about its snapshot directory.</summary>
/// <param name="SnapshotMs">
/// When the newest usable snapshot was begun, since the Unix epoch. Null if there is none.
/// </param>
internal sealed record BackupState(BackupReport Report, long? SnapshotMs = null)
{
    public static BackupState None { get; } = new(BackupReport.None);

    public static BackupState Exempt { get; } = new(BackupReport.None with { IsExempt = true });

    public BackupState With(string problem, string advice) =>
        this with { Report = Report with { Problem = problem, Advice = advice } };
}

/// <summary>
/// Finds the newest usable restore point in a node's snapshot directory, and the directory's worst problem. It may
/// block for ever. Only one thread may use it at a time.
/// </summary>
internal sealed class BackupScan(string directory)
{
    private const long TurnMs = 60_000;
    private const long StandsByAfterMs = 600_000;

    /// <summary>The clock that dates a file may be a little ahead of the cluster's.</summary>
    private const long SkewMs = 10_000;

    private const string SaveNow = "Save a snapshot now: 'sudo systemctl start kvd-snapshot'.";

    /// <summary>What the files of the last scan said, because a large one takes many seeks.</summary>
    private Dictionary<FileVersion, FileSummary> _known = [];
    private Dictionary<FileVersion, FileSummary> _seen = [];
    private (ChainFile File, Exception Failure)? _corrupt;
    private long _turn;
    private long _turnMs;
    private bool _hadRestorePoint;

    /// <summary>
    /// It ignores files of other clusters, and those from the future: they would hide that backups fail.
    /// </summary>
    public BackupState Read(long nowMs, UInt128 cluster)
    {
        (_known, _seen) = (_seen, _known);
        var hasLock = File.Exists(Path.Combine(directory, SnapshotDirectory.LockName));
        var state = Scan(nowMs, cluster);
        _known.Clear();
        state = state with { Report = state.Report with { HasIncrements = state.Report.HasIncrements || hasLock } };
        state = state with { Report = state.Report with { Copy = CopyState.Read(directory)?.ReportAt(nowMs) } };
        if (new SaverMark(directory, TimeProvider.System).Read() is not SaverRank.None and var rank)
            return Automatic(state, rank);
        _hadRestorePoint |= state.Report.TimeMs > 0;
        if (state.Report is not { TimeMs: 0, Problem: "" }) return state;
        if (hasLock)
            return state.With(
                $"{directory} has no restore point of this cluster, although increments are expected",
                $"'sudo journalctl -u kvd-snapshot-incremental' says why. {SaveNow}");
        return _hadRestorePoint
            ? state.With(
                $"all restore points have vanished from {directory}",
                $"If you have moved them, restart kvd. Otherwise check the mount. {SaveNow}")
            : state;
    }

    /// <summary>
    /// A host that stands by need not have a restore point, nor a recent copy. The cluster as a whole must.
    /// </summary>
    private BackupState Automatic(BackupState state, SaverRank rank)
    {
        _hadRestorePoint = false;
        var isSaving = state.Report is { TimeMs: > 0, AgeMs: < StandsByAfterMs };
        return state with { Report = state.Report with { Rank = rank, Copy = isSaving ? state.Report.Copy : null } };
    }

    private BackupState Scan(long nowMs, UInt128 cluster)
    {
        try
        {
            var chains = SnapshotDirectory.Chains(directory);
            var begun = Array.FindAll(chains, chain => chain.BeganMs <= nowMs + SkewMs);
            var state = Newest(begun, nowMs, cluster);

            // Search the previous chain too: after the clocks are set back, that one has the files with future times.
            var future = chains.Skip(begun.Length - 2).SelectMany(chain => chain.Files)
                .FirstOrDefault(file => file.TimeMs > nowMs + SkewMs);
            if (future is null) return state;
            var problem = state.Report.Problem;
            var hasWorse = problem.Length > 0 && !problem.Contains(future.Path, StringComparison.Ordinal);
            return hasWorse ? state : state.With(
                $"the restore point {future.Path} is dated in the future",
                "Correct the clocks. If they are right, move the files with future times out of the directory.");
        }
        catch (DirectoryNotFoundException)
        {
            return BackupState.None;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return BackupState.None.With(
                $"kvd cannot list the restore points in {directory}: {e.Message.TrimEnd('.')}",
                "Check the mount, and that the user kvd owns the directory.");
        }
    }

    private BackupState Newest(SnapshotChain[] chains, long nowMs, UInt128 cluster)
    {
        var (state, broken) = (BackupState.None, default(string));
        var own = Enumerable.Reverse(chains)
            .Where(chain => (Summarize(chain.Files.First()).Cluster ?? cluster) == cluster);
        foreach (var (age, chain) in own.Index())
        {
            if (age == 0) VerifySlice(chain, nowMs);
            var (points, problem) = chain.Inspect(Summarize);
            broken ??= problem;
            if (points.FindLast(point => point.TimeMs <= nowMs + SkewMs) is not { } newest) continue;
            var ageMs = (ulong)Math.Max(0, nowMs - newest.TimeMs);
            var report =
                new BackupReport((ulong)newest.TimeMs, ageMs, newest.IsInconsistent, chain.Increments.Count > 0);
            state = new BackupState(report, Math.Min(chain.BeganMs, points[0].BeganMs));
            break;
        }

        return broken is null ? state : state.With($"the newest restore points cannot be used: {broken}", SaveNow);
    }

    /// <summary>A slice with a bad file is verified again, because the operator may replace it.</summary>
    private void VerifySlice(SnapshotChain chain, long nowMs)
    {
        if (Math.Abs(nowMs - _turnMs) < TurnMs) return;
        var found = chain.FindCorrupt(_turn, isSuspect: _ => false);
        _corrupt = found?.Failure is UnauthorizedAccessException ? null : found;
        if (_corrupt is null) _turn++;
        _turnMs = nowMs;
    }

    /// <summary>
    /// Returns a cached or new summary. If the node may not read the file, it trusts the time in its name.
    /// </summary>
    private FileSummary Summarize(ChainFile file)
    {
        var info = new FileInfo(file.Path);
        if (!info.Exists) return FileSummary.Of(file);
        var version = new FileVersion(file.Path, info.Length, info.LastWriteTimeUtc, CorruptionMark.IsOn(file.Path));
        var summary = _seen.GetValueOrDefault(version) ?? _known.GetValueOrDefault(version) ?? FileSummary.Of(file);

        // Other failures may be transient.
        if (summary.Failure is null or SnapshotException) _seen[version] = summary;
        if (summary.Failure is UnauthorizedAccessException) return summary with { Failure = null };
        return _corrupt is { } corrupt && corrupt.File == file ? summary with { Failure = corrupt.Failure } : summary;
    }

    private readonly record struct FileVersion(string Path, long Bytes, DateTime Modified, bool IsMarked);
}
