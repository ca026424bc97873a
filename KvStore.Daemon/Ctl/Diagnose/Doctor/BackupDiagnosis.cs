using System.Text;
using KvStore.Daemon.Config;
using KvStore.Daemon.Ctl.Shared.Queries;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Health;

namespace KvStore.Daemon.Ctl.Diagnose.Doctor;

/// <summary>Finds the mistakes in the setup of backups that no failed run shows.</summary>
internal static class BackupDiagnosis
{
    private static readonly string[] s_variables = ["KEEP", "REMOTE", "REMOTE_KEEP", "SNAPSHOTS"];

    public static DoctorFinding NoCopy { get; } = new(
        "No backup leaves its host, as far as kvd can see",
        "Unless another program copies the backups, set REMOTE= in /etc/default/kvd-snapshot: "
        + "see docs/how-to/back-up-and-restore.md.");

    /// <summary>Whether hosts save backups, and none copies them. An unreachable one may do so.</summary>
    public static bool LacksCopy(ClusterHealth cluster) =>
        NewestRestorePoint.Of(cluster) is not null
        && cluster.Members.All(member => member.Status is { Backup.Copy: null });

    /// <summary>Checks the variables of the backup units. No finding shows a value, which may be a secret.</summary>
    public static List<DoctorFinding> OfVariables(string path)
    {
        const string Advice = "Write one NAME=VALUE in each line, with nothing before or after it, and save the file "
            + "as UTF-8 without a byte order mark. If the value is right, put it in single quotes.";
        string text;
        try
        {
            text = Encoding.UTF8.GetString(InputFile.ReadBytes(path));
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // The file is optional, and may be for root only.
            return [];
        }

        if (text.Contains('\0')) return [new($"systemd ignores {path}, which is not UTF-8 text", Advice)];
        var meant = EnvironmentSyntax.Parse(text, EnvironmentDialect.Env).ToLookup(statement => statement.Line);
        return
        [
            .. from read in EnvironmentSyntax.Parse(text)
               let slip = SlipOf(read, meant[read.Line].FirstOrDefault())
               where slip is not null
               select new DoctorFinding($"In line {read.Line} of {path}, {slip}", Advice),
        ];
    }

    /// <param name="read">The statement as systemd reads it.</param>
    /// <param name="meant">The same as a shell reads it.</param>
    private static string? SlipOf(Assignment read, Assignment? meant)
    {
        const EnvironmentDoubts Misread = EnvironmentDoubts.Faults | EnvironmentDoubts.Reference
            | EnvironmentDoubts.ShellSyntax | EnvironmentDoubts.SecondStatement | EnvironmentDoubts.TypographicQuote;
        if (read.Name.TrimStart('\uFEFF') is "" or ['#', ..]) return null;
        if (read.Value is null || !EnvironmentSyntax.IsName(read.Name)) return "systemd ignores the statement";
        var upper = read.Name.ToUpperInvariant();
        if (upper != read.Name && s_variables.Contains(upper)) return $"{read.Name} has no effect: the name is {upper}";
        var doubts = meant?.Doubts ?? EnvironmentDoubts.None;
        if (meant?.Value != read.Value) return $"systemd keeps a comment or a quote in the value of {read.Name}";
        return s_variables.Contains(read.Name) && (doubts & Misread) != 0
            ? $"systemd reads the value of {read.Name} literally, unlike a shell"
            : null;
    }
}
