using KvStore.Daemon.Ctl.Shared.Queries;

namespace KvStore.Daemon.Ctl.Diagnose.Doctor;

/// <summary>File systems on which the space that a file owns does not serve for overwriting it. kvd relies on that space when the disk is full.</summary>
internal static class CopyOnWrite
{
    /// <summary>Null on other file systems.</summary>
    public static DoctorFinding? FindingOf(HostFacts host) => host.FileSystem switch
    {
        "btrfs" => new(
            $"{host.DataDirectory} is on btrfs, where a full disk can stop the node",
            "kvd turns off copy-on-write for its log, but a btrfs snapshot turns it on again. Prefer ext4 or XFS, "
            + "or take no btrfs snapshots of this directory."),
        "zfs" => new(
            $"{host.DataDirectory} is on ZFS, where kvd cannot reserve space, so a full pool stops the node",
            "Prefer ext4 or XFS, or give the directory a dataset of its own with a refreservation."),
        _ => null,
    };
}
