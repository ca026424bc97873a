using System.Text;
using KvStore.Core.Io;
using KvStore.Core.Node.DataDirectory;
using KvStore.Daemon.Config;

namespace KvStore.Daemon.Membership.Lifecycle;

/// <summary>
/// Tells a member's data directory from its clones. The member writes the identity of its lock file into that file: the kernel's boot id, the device and the
/// inode. No other file has these three. So the process that holds the lock of a directory with a valid mark has the original. After a reboot the mark proves
/// nothing, and the member writes it again.
/// </summary>
internal static class OriginalMark
{
    private const string BootIdPath = "/proc/sys/kernel/random/boot_id";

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
            // The disk may be full. Without the mark, a change of address only takes longer.
        }
    }

    /// <summary>Whether the directory has a valid mark.</summary>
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

    /// <exception cref="IOException">statx failed.</exception>
    private static byte[] MarkOf(string path) => FileStatus.Of(path) is { } status
        ? Encoding.ASCII.GetBytes($"{InputFile.ReadLines(BootIdPath)[0]} {status.DeviceMajor:x8}:{status.DeviceMinor:x8} {status.Inode:x16}\n")
        : throw new IOException($"statx of {path} failed");
}
