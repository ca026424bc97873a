using System.Runtime.InteropServices;
using KvStore.Daemon.Config;

namespace KvStore.Daemon.Backup;

/// <summary>The user kvd, as which the timers save snapshots.</summary>
internal static partial class ServiceUser
{
    /// <summary>The offsets of the ids in struct passwd.</summary>
    private const int UserAt = 16, GroupAt = 20;

    /// <summary>
    /// Lets root continue as that user if it owns the directory. The timers could not read root's files. Giving them away
    /// afterwards would be unsafe, because the owner can replace them by links.
    /// </summary>
    public static void AssumeFor(string directory)
    {
        if (!Environment.IsPrivilegedProcess || FileStatus.Of($"{directory}/.") is not { Owner: not 0 and var owner }) return;
        var user = FindUser("kvd");
        if (user == 0 || Marshal.ReadInt32(user, UserAt) != owner) return;
        if (SetGroup(Marshal.ReadInt32(user, GroupAt)) == 0 && SetUser(owner) == 0 && Directory.Exists(directory)) return;

        // The user cannot reach the directory by this path.
        _ = SetUser(0);
        _ = SetGroup(0);
    }

    [LibraryImport("libc.so.6", EntryPoint = "getpwnam", StringMarshalling = StringMarshalling.Utf8)]
    private static partial nint FindUser(string name);

    [LibraryImport("libc.so.6", EntryPoint = "seteuid")]
    private static partial int SetUser(int user);

    [LibraryImport("libc.so.6", EntryPoint = "setegid")]
    private static partial int SetGroup(int group);
}
