using System.Globalization;
using System.Text.RegularExpressions;
using KvStore.Core.SnapshotFiles;
using KvStore.Daemon.Config;

namespace KvStore.Daemon.Backup;

/// <summary>A directory of snapshots whose names tell when they were begun: `kvd-20261218T030000Z.snapshot`.</summary>
internal static partial class SnapshotDirectory
{
    public const string Suffix = ".snapshot";

    /// <summary>The file of <see cref="IncrementLock"/>. It stays, and so shows that increments are expected.</summary>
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
            })
            .Where(chain => File.Exists(chain.SnapshotPath) || chain.Increments.Count > 0)];

    /// <summary>Whether a path has a name that `save` gives to a file of a chain.</summary>
    public static bool IsChainFile(string path) =>
        TimeOf(Path.GetFileName(path)) is not null || ChainFile.Increment(path) is not null;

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

    /// <summary>Turns a failure to delete into a warning.</summary>
    public static void Delete(string path, Action<string> delete, Action<string> warn)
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

    /// <inheritdoc cref="HeadOf"/>
    public static UInt128? ClusterOf(string path, Action<string> warn) => HeadOf(path, warn)?.ClusterId;

    /// <summary>
    /// Returns null if the file is unreadable. Such a file is never deleted, so the operator gets a warning.
    /// </summary>
    public static SnapshotHead? HeadOf(string path, Action<string> warn)
    {
        try
        {
            using var file = InputFile.OpenRead(path);
            return new SnapshotReader(file).Head;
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
    public static DateTime? TimeOf(string name) =>
        name.Length == NameAt(default).Length && name.StartsWith(Prefix, StringComparison.Ordinal) && name.EndsWith(Suffix, StringComparison.Ordinal)
        && DateTime.TryParseExact(
            name[Prefix.Length..^Suffix.Length], TimeFormat, CultureInfo.InvariantCulture, DateTimeStyles.AssumeUniversal | DateTimeStyles.AdjustToUniversal,
            out var time)
            ? time : null;
}
