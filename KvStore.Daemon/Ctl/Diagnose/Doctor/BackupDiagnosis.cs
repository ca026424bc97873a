using KvStore.Core.Health;
using KvStore.Daemon.Backup;
using KvStore.Daemon.Ctl.Shared.Queries;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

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

    public const string NoneAdvice =
        "Run 'sudo systemctl start kvd-snapshot-auto.timer' on each member; 'sudo journalctl -u kvd-snapshot-auto' "
        + "says why it fails. If you back up in another way, set node.snapshots = none on all members.";

    /// <summary>The time that the automatic backups get for their first restore point.</summary>
    private const ulong FirstWithinMs = 300_000;

    /// <summary>The age at which a snapshot is late if there are no increments.</summary>
    public static readonly TimeSpan LatestSnapshot = TimeSpan.FromDays(2);

    /// <summary>Whether no member expects backups on its host.</summary>
    public static bool IsExempt(ClusterHealth cluster) =>
        cluster.Members.All(member => member.Status is null or { Backup.IsExempt: true });

    /// <summary>Returns a sentence without its full stop if there is no recent restore point.</summary>
    /// <param name="latest">The age from which a restore point is not recent. Null for the usual one.</param>
    public static string? LackOf(ClusterHealth cluster, TimeSpan? latest)
    {
        var nodes = cluster.Members.Select(member => member.Status).OfType<StatusReply>().ToList();
        if (IsExempt(cluster) || nodes.TrueForAll(node => node.Sizes is [])) return null;
        var point = NewestRestorePoint.Of(cluster);
        if (point?.Age <= (latest ?? LatestSnapshot)) return null;
        if (point is not null) return BackupProblem.Mention(cluster, point) ? null : point.Sentence;
        var savers = nodes.FindAll(node => node.Backup.Rank != SaverRank.None);
        return savers.Count > 0 && savers.TrueForAll(node => node.UptimeMs < FirstWithinMs) ? null
            : "No reachable member has a restore point. See 'kvctl doctor'";
    }

    /// <summary>Whether there is nothing to lose. A monitor's token may not look, so it assumes data.</summary>
    public static async Task<bool> IsEmptyAsync(KvClient client, CtlContext context)
    {
        try
        {
            return await context.OwnTokenAsync(client) is not { Role: AccessRole.Monitor }
                && !await DataSurvey.HoldsDataAsync(client, context);
        }
        catch (KvException unknown) when (unknown.Code != KvError.Cancelled)
        {
            return false;
        }
    }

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
