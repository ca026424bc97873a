using System.Globalization;
using System.Text.RegularExpressions;
using KvStore.Daemon.Config;
using KvStore.Protocol.Snapshots;

namespace KvStore.Daemon.Backup;

/// <summary>A directory of snapshots whose names tell when they were begun: `kvd-20261218T030000Z.snapshot`.</summary>
internal static partial class SnapshotDirectory
{
    public const string Suffix = ".snapshot";

    /// <summary>The file that `save --incremental` locks. It stays, and so shows that increments are expected.</summary>
    public const string LockName = ".increments.lock";

    private const string Prefix = "kvd-";
    private const string TimeFormat = "yyyyMMdd'T'HHmmss'Z'";

    public static string NameAt(DateTime utc) => Prefix + utc.ToString(TimeFormat, CultureInfo.InvariantCulture) + Suffix;

    /// <summary>Returns the chains of a directory, oldest first.</summary>
    public static SnapshotChain[] Chains(string directory) =>
        [.. Directory.EnumerateFileSystemEntries(directory)
            .Select(path => TimeOf(Path.GetFileName(path).Replace(SnapshotChain.DirectorySuffix, Suffix, StringComparison.Ordinal)))
            .OfType<DateTime>().Distinct().Order()
            .Select(time => new SnapshotChain(Path.Combine(directory, NameAt(time)))
            {
                BeganMs = new DateTimeOffset(time).ToUnixTimeMilliseconds(),
            })];

    /// <summary>Returns the newest snapshot beside this one that another cluster has saved, or null. That cluster may be the one to restore.</summary>
    public static string? NewestOfAnotherCluster(string snapshot) => ClusterOf(snapshot, warn: _ => { }) is not { } cluster
        ? null
        : Directory.GetFiles(Path.GetDirectoryName(snapshot)!)
            .Where(path => TimeOf(Path.GetFileName(path)) is not null)
            .OrderDescending(StringComparer.Ordinal)
            .FirstOrDefault(path => ClusterOf(path, warn: _ => { }) is { } other && other != cluster);

    /// <summary>Deletes what is left of attempts that were killed, because the next one needs the space.</summary>
    /// <param name="warn">Gets what cannot be deleted, and why.</param>
    public static void DeleteLeftovers(string directory, Action<string> warn)
    {
        foreach (var path in Directory.GetFiles(directory, "*.part"))
            if (Leftover().IsMatch(Path.GetFileName(path))) Delete(path, CompleteFile.DeleteAbandoned, warn);
    }

    /// <summary>
    /// Deletes the oldest snapshots of a cluster with their increments. Those of other clusters stay: they may be all that
    /// is left of a lost one. Those with a later time than the new one stay too, and do not count: either clock may be the wrong one.
    /// </summary>
    /// <param name="newest">The file that was just written.</param>
    /// <param name="clusterId">The cluster whose snapshots are pruned.</param>
    /// <param name="keep">The number of intact snapshots to keep, including the new one.</param>
    /// <param name="warn">Gets what cannot be deleted, and why.</param>
    public static void Thin(string newest, UInt128 clusterId, int keep, Action<string> warn)
    {
        var name = Path.GetFileName(newest);
        var older = Directory.GetFiles(Path.GetDirectoryName(newest)!)
            .Where(path => Path.GetFileName(path) != name && TimeOf(Path.GetFileName(path)) is not null && ClusterOf(path, warn) == clusterId)
            .OrderByDescending(path => TimeOf(Path.GetFileName(path))).ToList();
        older.RemoveAll(path => TimeOf(Path.GetFileName(path)) > TimeOf(name));
        if (older.Count < keep) return;
        foreach (var path in older)
        {
            if (keep == 1) Delete(path, DeleteChain, warn);
            else if (ChainFile.TryRead(path, out var problem, checksAll: true) is not null) keep--;
            else warn($"kvctl: {problem}. It does not count towards --keep");
        }
    }

    /// <summary>The snapshot goes last, so that the next run finds what an interrupted one has left.</summary>
    private static void DeleteChain(string snapshot)
    {
        var increments = new SnapshotChain(snapshot).IncrementsPath;
        if (Directory.Exists(increments)) Directory.Delete(increments, recursive: true);
        File.Delete(snapshot);
    }

    private static void Delete(string path, Action<string> delete, Action<string> warn)
    {
        try
        {
            delete(path);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            warn($"kvctl: cannot delete an old file: {e.Message}");
        }
    }

    /// <summary>Returns the cluster of a snapshot, or null if the file is unreadable. Such a file is never deleted, so the operator gets a warning.</summary>
    public static UInt128? ClusterOf(string path, Action<string> warn)
    {
        try
        {
            using var file = InputFile.OpenRead(path);
            return new SnapshotReader(file).Head.ClusterId;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            if (e is not FileNotFoundException) warn($"kvctl: {path} is kept, because it cannot be read: {e.Message}");
            return null;
        }
    }

    /// <summary>Releases before 0.3 add no random number.</summary>
    [GeneratedRegex(@"^kvd-[0-9]{8}T[0-9]{6}Z\.(snapshot|[0-9a-f]{16})\.part$")]
    private static partial Regex Leftover();

    /// <summary>Null for any other name.</summary>
    private static DateTime? TimeOf(string name) =>
        name.Length == NameAt(default).Length && name.StartsWith(Prefix, StringComparison.Ordinal) && name.EndsWith(Suffix, StringComparison.Ordinal)
        && DateTime.TryParseExact(
            name[Prefix.Length..^Suffix.Length], TimeFormat, CultureInfo.InvariantCulture, DateTimeStyles.AssumeUniversal | DateTimeStyles.AdjustToUniversal,
            out var time)
            ? time : null;
}
