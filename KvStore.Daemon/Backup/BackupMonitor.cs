using System.Collections.Concurrent;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Snapshots;

namespace KvStore.Daemon.Backup;

/// <summary>Finds the newest restore point in a node's snapshot directory. Any thread.</summary>
internal sealed class BackupMonitor(string directory)
{
    /// <summary>Each minute adds an increment, and only the last few are looked at.</summary>
    private const int MaxKnownFiles = 256;

    /// <summary>What the files said, because a large one takes many seeks.</summary>
    private readonly ConcurrentDictionary<(string Path, long Length, DateTime Modified), Saved?> _known = [];

    /// <summary>Returns when the newest complete snapshot of a cluster was begun, or null.</summary>
    public DateTime? NewestSnapshot(long nowMs, UInt128 cluster) =>
        NewestChain(nowMs, cluster) is { } chain ? DateTimeOffset.FromUnixTimeMilliseconds(chain.BeganMs).UtcDateTime : null;

    /// <summary>It ignores files of other clusters, from the future, cut off, and behind a gap: they would hide that backups fail.</summary>
    public BackupReport Read(long nowMs, UInt128 cluster)
    {
        try
        {
            if (NewestChain(nowMs, cluster) is not { } newest) return BackupReport.None;
            var saved = newest.Increments.TakeWhile((file, at) => file.Number == at + 1 && file.TimeMs <= nowMs)
                .Prepend(new ChainFile(newest.SnapshotPath, 0, newest.BeganMs)).Reverse().Select(Describe).FirstOrDefault(file => file is not null);
            return saved is null ? BackupReport.None : new BackupReport(
                (ulong)saved.TimeMs, (ulong)Math.Max(0, nowMs - saved.TimeMs), saved.IsInconsistent,
                HasIncrements: newest.Increments.Count > 0 || File.Exists(Path.Combine(directory, SnapshotDirectory.LockName)));
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return BackupReport.None;
        }
    }

    private SnapshotChain? NewestChain(long nowMs, UInt128 cluster)
    {
        try
        {
            return !Directory.Exists(directory) ? null : SnapshotDirectory.Chains(directory).LastOrDefault(chain => chain.BeganMs <= nowMs
                && Describe(new ChainFile(chain.SnapshotPath, 0, chain.BeganMs)) is { } saved && (saved.Cluster ?? cluster) == cluster);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }

    /// <summary>Returns null if a file is missing or incomplete. One that the node may not read counts by its name.</summary>
    private Saved? Describe(ChainFile file)
    {
        if (new FileInfo(file.Path) is not { Exists: true } info) return null;
        if (_known.Count > MaxKnownFiles) _known.Clear();
        return _known.GetOrAdd((file.Path, info.Length, info.LastWriteTimeUtc), _ =>
        {
            try
            {
                using var input = File.OpenRead(file.Path);
                var reader = new SnapshotReader(input) { ReadsIncrements = true };
                reader.SkipToEnd();
                return new Saved(reader.End!.TimeMs, !reader.End.IsConsistent, reader.Head.ClusterId);
            }
            catch (Exception e) when (e is SnapshotException or UnauthorizedAccessException)
            {
                return e is SnapshotException ? null : new Saved(file.TimeMs, IsInconsistent: false, Cluster: null);
            }
        });
    }

    private sealed record Saved(long TimeMs, bool IsInconsistent, UInt128? Cluster);
}
