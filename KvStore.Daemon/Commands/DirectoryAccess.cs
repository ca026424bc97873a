using KvStore.Core.Io;

namespace KvStore.Daemon.Commands;

/// <summary>What to do when the system does not let this process use its data directory.</summary>
internal static class DirectoryAccess
{
    /// <summary>Set by systemd, for StateDirectory= in the unit.</summary>
    public const string StateDirectoryVariable = "STATE_DIRECTORY";

    private const int NotPermitted = 1;
    private const int AccessDenied = 13;
    private const int ReadOnly = 30;

    private static readonly string[] s_hidden = ["/home/", "/root/", "/run/user/"];

    /// <summary>Adds a remedy to the failure, if there is one.</summary>
    /// <param name="user">As whom this process runs.</param>
    /// <param name="stateDirectory">Systemd lets this process write below it. Empty if systemd did not start it: then it may write everywhere.</param>
    public static DiskException Explain(DiskException failure, string directory, string user, string stateDirectory)
    {
        var mayNot = $"kvd runs as the user {user}, who lacks permission; run as root";
        return failure.Errno switch
        {
            // ProtectHome= of the unit. ReadWritePaths= does not help there.
            NotPermitted or AccessDenied when stateDirectory.Length > 0
                && Array.Exists(s_hidden, hidden => directory.StartsWith(hidden, StringComparison.Ordinal)) =>
                With(
                    failure,
                    "systemd hides this directory from kvd: run 'sudo systemctl edit kvd', "
                    + $"and add [Unit] RequiresMountsFor={directory} and [Service] ProtectHome=false and ReadWritePaths={directory}. "
                    + $"The directory must belong to the user {user}"),
            NotPermitted or AccessDenied when failure.Call == "mkdir" => With(failure, $"{mayNot}: install -d -o {user} {directory}"),
            NotPermitted or AccessDenied => With(failure, $"{mayNot}: chown -R {user}: {directory}"),
            ReadOnly when $"{directory}/".StartsWith($"{stateDirectory}/", StringComparison.Ordinal) =>
                With(failure, "its file system is mounted read-only, often because the disk is failing: see 'dmesg'"),
            ReadOnly =>
                With(
                    failure,
                    $"systemd lets kvd write only to {stateDirectory}: run 'sudo systemctl edit kvd', "
                    + $"and add [Unit] RequiresMountsFor={directory} and [Service] ReadWritePaths={directory}. If these are already set, "
                    + "the disk is mounted read-only: see 'dmesg'"),
            _ => failure,
        };
    }

    private static DiskException With(DiskException failure, string reason) => new(failure.Call, failure.Path, failure.Errno, reason);
}
