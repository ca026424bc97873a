using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Backup;

/// <summary>Finds the newest restore point in a node's snapshot directory. Any thread.</summary>
internal sealed class BackupMonitor(string directory)
{
    /// <summary>The end of the last file that was read. Files never change, and a large one takes many seeks.</summary>
    private volatile Tuple<string, BackupReport>? _read;

    /// <summary>It ignores files of other clusters, from the future, and behind a gap: they would hide that backups fail.</summary>
    public BackupReport Read(long nowMs, UInt128 cluster)
    {
        try
        {
            if (!Directory.Exists(directory)) return BackupReport.None;
            var chains = SnapshotDirectory.Chains(directory);
            var newest = chains.LastOrDefault(chain => chain.BeganMs <= nowMs && File.Exists(chain.SnapshotPath)
                && (SnapshotDirectory.ClusterOf(chain.SnapshotPath, warn: _ => { }) ?? cluster) == cluster);
            if (newest is null) return BackupReport.None;
            var report = Describe(
                newest.Increments.TakeWhile((file, at) => file.Number == at + 1 && file.TimeMs <= nowMs).LastOrDefault()
                ?? new ChainFile(newest.SnapshotPath, 0, newest.BeganMs));
            return report with
            {
                AgeMs = (ulong)Math.Max(0, nowMs - (long)report.TimeMs),
                HasIncrements = newest.Increments.Count > 0 || File.Exists(Path.Combine(directory, SnapshotDirectory.LockName)),
            };
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return BackupReport.None;
        }
    }

    /// <summary>A file that the node may not read counts by its name.</summary>
    private BackupReport Describe(ChainFile file)
    {
        if (_read is { } read && read.Item1 == file.Path) return read.Item2;
        var end = ChainFile.TryRead(file.Path, out _)?.End;
        var report = new BackupReport((ulong)(end?.TimeMs ?? file.TimeMs), 0, end is { IsConsistent: false }, false);
        _read = new(file.Path, report);
        return report;
    }
}
