using System.Runtime.InteropServices;

namespace KvStore.Daemon.Backup;

/// <summary>The user kvd, as which the timers save snapshots.</summary>
internal static partial class ServiceUser
{
    private const int WorkingDirectory = -100; // AT_FDCWD
    private const uint WantsOwner = 8; // STATX_UID

    /// <summary>The size of struct statx, the offset of its owner, and the offsets of the ids in struct passwd.</summary>
    private const int StatusBytes = 256, OwnerAt = 20, UserAt = 16, GroupAt = 20;

    /// <summary>
    /// Lets root continue as that user if it owns the directory. The timers could not read root's files. Giving them away
    /// afterwards would be unsafe, because the owner can replace them by links.
    /// </summary>
    public static void AssumeFor(string directory)
    {
        Span<byte> status = stackalloc byte[StatusBytes];
        if (!Environment.IsPrivilegedProcess || Status(WorkingDirectory, directory, 0, WantsOwner, status) != 0) return;
        var owner = BitConverter.ToInt32(status[OwnerAt..]);
        if (owner == 0 || FindUser("kvd") is not (not 0 and var user) || Marshal.ReadInt32(user, UserAt) != owner) return;
        if (SetGroup(Marshal.ReadInt32(user, GroupAt)) == 0 && SetUser(owner) == 0 && Directory.Exists(directory)) return;

        // The user cannot reach the directory by this path.
        _ = SetUser(0);
        _ = SetGroup(0);
    }

    [LibraryImport("libc.so.6", EntryPoint = "statx", StringMarshalling = StringMarshalling.Utf8)]
    private static partial int Status(int descriptor, string path, int flags, uint wanted, Span<byte> status);

    [LibraryImport("libc.so.6", EntryPoint = "getpwnam", StringMarshalling = StringMarshalling.Utf8)]
    private static partial nint FindUser(string name);

    [LibraryImport("libc.so.6", EntryPoint = "seteuid")]
    private static partial int SetUser(int user);

    [LibraryImport("libc.so.6", EntryPoint = "setegid")]
    private static partial int SetGroup(int group);
}
