using KvStore.Core.Io;
using KvStore.Core.Node.DataDirectory;
using KvStore.Daemon.Config;

namespace KvStore.Daemon.Membership.Lifecycle;

/// <summary>Notices at a start that the data directory was copied file by file, or that a copy was restored over it. It cannot notice a disk image.</summary>
/// <remarks>
/// The stamp is the birth time of a symbolic link, or its inode where the file system has no birth times. Reboots, renames, chown and chmod keep both. It is a
/// link because cp overwrites a regular file in place, but has to replace a link. rsync leaves an equal link alone. It replaces the log files that differ, and
/// these were then modified before they were born.
/// </remarks>
internal static class CloneDetection
{
    public const string LinkName = "origin.link";

    /// <summary>Examines the directory, and makes the result durable. Call this before the start writes the identity.</summary>
    /// <exception cref="IOException">The directory cannot be read or written, or is not one that this release can use.</exception>
    public static OriginFile Examine(IFileSystem files, string directory)
    {
        var identity = NodeIdentity.Exists(files, directory) ? NodeIdentity.Peek(files, directory) : null;
        var starts = identity?.Starts ?? 0;
        var known = OriginFile.Read(files, directory) is { } file && file.Starts >= starts ? file : null;
        var origin = new OriginFile(StampOf(Path.Combine(directory, LinkName)), starts + 1, known?.Unadmitted ?? 0, known?.Recovered);
        if (identity is { HasData: true } && ((known is { Stamp: not 0 } && known.Stamp != origin.Stamp) || WasLogRestored(files, directory)))
            origin = origin with { Unadmitted = identity.Incarnation, Recovered = origin.Unadmitted == identity.Incarnation ? origin.Recovered : null };
        origin.Write(files, directory);
        return origin;
    }

    /// <summary>Creates the link if it is missing. Returns 0 if the file system has no symbolic links.</summary>
    private static ulong StampOf(string link)
    {
        try
        {
            if (FileStatus.Of(link) is null) File.CreateSymbolicLink(link, OriginFile.FileName);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return 0;
        }

        return FileStatus.Of(link) is { } status ? (ulong?)status.BornNs ?? status.Inode : 0;
    }

    /// <summary>Every start writes the identity. Files that are older have been examined before.</summary>
    private static bool WasLogRestored(IFileSystem files, string directory)
    {
        var log = Path.Combine(directory, DataDirectoryInspection.LogName);
        var lastStartNs = FileStatus.Of(Path.Combine(directory, NodeIdentity.FileName))?.ModifiedNs;

        // A write sets both the modification and the change time, so a clock that was set back does not look like a restore.
        return files.List(log).Select(name => FileStatus.Of(Path.Combine(log, name)))
            .Any(status => status is { } file && file.BornNs > lastStartNs && file.ModifiedNs < file.BornNs && file.ModifiedNs < file.ChangedNs);
    }
}
