using KvStore.Daemon.Backup;
using KvStore.Daemon.Ctl.Shared.Queries;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Health;

namespace KvStore.Daemon.Ctl.Diagnose.Doctor;

/// <summary>Finds the mistakes in the setup of backups that no failed run shows.</summary>
internal static class BackupDiagnosis
{
    /// <summary>Another program may copy the backups, so this finding fails no script.</summary>
    public static DoctorFinding NoCopy { get; } = new(
        "No backup leaves its host, as far as kvd can see",
        "Unless another program copies the backups, set REMOTE= in /etc/default/kvd-snapshot: "
        + "see docs/how-to/back-up-and-restore.md.",
        IsRemark: true);

    /// <summary>Whether hosts save backups, and none copies them. An unreachable one may do so.</summary>
    public static bool LacksCopy(ClusterHealth cluster) =>
        NewestRestorePoint.Of(cluster) is not null
        && cluster.Members.All(member => member.Status is { Backup.Copy: null });

    /// <summary>Checks the variables of the backup units. No finding shows a value, which may be a secret.</summary>
    public static List<DoctorFinding> OfVariables(string path)
    {
        const string Advice = "Write one NAME=VALUE in each line, with nothing before or after it, and save the file "
            + "as UTF-8 without a byte order mark. If the value is right, put it in single quotes.";
        var text = BackupVariables.TextOf(path);
        if (text.Contains('\0')) return [new($"systemd ignores {path}, which is not UTF-8 text", Advice)];
        return
        [
            .. from slip in BackupVariables.Slips(text)
               select new DoctorFinding($"In line {slip.Line} of {path}, {slip.What}", Advice),
        ];
    }
}
