using System.Text;
using KvStore.Core.Io;
using KvStore.Core.Node.DataDirectory;
using KvStore.Daemon.Config;

namespace KvStore.Daemon.Membership.Lifecycle;

/// <summary>
/// Tells a member's data directory from its copies. The member writes into its lock file which file that is: the run of the host's kernel, the device and
/// the inode. No other file has these three. So whoever holds the lock of a directory with a true mark has the original, and no other process can have
/// it. After a restart of the host the mark proves nothing, and is written again.
/// </summary>
internal static class OriginalMark
{
    private const string KernelRun = "/proc/sys/kernel/random/boot_id";

    /// <summary>Marks the directory in which this process is the member.</summary>
    public static void Put(IFileSystem files, string directory)
    {
        if (IsIn(files, directory)) return;
        try
        {
            var path = Path.Combine(directory, NodeLock.FileName);
            using var file = files.Open(path, FileOpenMode.ReadWrite);
            file.Write(0, MarkOf(path));
        }
        catch (IOException)
        {
            // The disk may be full. Without the mark, the others only wait longer if the node gets another address.
        }
    }

    /// <summary>Whether the directory has a true mark.</summary>
    public static bool IsIn(IFileSystem files, string directory)
    {
        try
        {
            var path = Path.Combine(directory, NodeLock.FileName);
            using var file = files.Open(path, FileOpenMode.Read);
            var mark = MarkOf(path);
            var found = new byte[mark.Length];
            return file.Read(0, found) == mark.Length && found.AsSpan().SequenceEqual(mark);
        }
        catch (IOException)
        {
            return false;
        }
    }

    /// <exception cref="IOException">The system does not say which file it is.</exception>
    private static byte[] MarkOf(string path) => FileStatus.Of(path) is { } status
        ? Encoding.ASCII.GetBytes($"{InputFile.ReadLines(KernelRun)[0]} {status.DeviceMajor:x8}:{status.DeviceMinor:x8} {status.Inode:x16}\n")
        : throw new IOException($"statx of {path} failed");
}
