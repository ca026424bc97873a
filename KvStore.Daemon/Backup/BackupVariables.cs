using System.Text;
using KvStore.Daemon.Config;

namespace KvStore.Daemon.Backup;

/// <summary>Finds where systemd reads the variables of the backup units otherwise than the operator meant.</summary>
internal static class BackupVariables
{
    private static readonly string[] s_variables = ["KEEP", "REMOTE", "REMOTE_KEEP", "SNAPSHOTS"];
    private static readonly string[] s_lineEnds = ["\r\n", "\r", "\n"];

    /// <summary>Returns the text of the file. It is empty if the file cannot be read.</summary>
    public static string TextOf(string path)
    {
        try
        {
            return Encoding.UTF8.GetString(InputFile.ReadBytes(path));
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // The file is optional, and may be for root only.
            return "";
        }
    }

    /// <summary>Describes each mistake. No description shows a value, which may be a secret.</summary>
    public static IEnumerable<(int Line, string What)> Slips(string text)
    {
        var meant = EnvironmentSyntax.Parse(text, EnvironmentDialect.Env).ToLookup(statement => statement.Line);
        foreach (var read in EnvironmentSyntax.Parse(text))
            if (SlipOf(read, meant[read.Line].FirstOrDefault()) is { } slip) yield return (read.Line, slip);
    }

    /// <summary>Whether the last line that names a variable does not set it, as with "export" before the name.</summary>
    public static bool IsIgnored(string text, string name)
    {
        // Each line is parsed alone, because an open quote or a backslash above it can make it part of another value.
        var line = 1 + Array.FindLastIndex(
            text.Split(s_lineEnds, StringSplitOptions.None),
            one => EnvironmentSyntax.Parse(one).Any(statement => EnvironmentSyntax.Mentions(statement, name)));
        return line > 0 && !EnvironmentSyntax.Parse(text).Any(read => read.Line == line && WhyIgnored(read) is null);
    }

    /// <param name="read">The statement as systemd reads it.</param>
    /// <param name="meant">The same as a shell reads it.</param>
    private static string? SlipOf(Assignment read, Assignment? meant)
    {
        const EnvironmentDoubts Misread = EnvironmentDoubts.Faults | EnvironmentDoubts.Reference
            | EnvironmentDoubts.ShellSyntax | EnvironmentDoubts.SecondStatement | EnvironmentDoubts.TypographicQuote;
        if (read.Name.TrimStart('\uFEFF') is "" or ['#', ..]) return null;
        if (WhyIgnored(read) is { } reason) return reason;
        var doubts = meant?.Doubts ?? EnvironmentDoubts.None;
        if (meant?.Value != read.Value) return $"systemd keeps a comment or a quote in the value of {read.Name}";
        return s_variables.Contains(read.Name) && (doubts & Misread) != 0
            ? $"systemd reads the value of {read.Name} literally, unlike a shell"
            : null;
    }

    private static string? WhyIgnored(Assignment read)
    {
        if (read.Value is null || !EnvironmentSyntax.IsName(read.Name)) return "systemd ignores the statement";
        var upper = read.Name.ToUpperInvariant();
        return upper != read.Name && s_variables.Contains(upper) ? $"{read.Name} has no effect: the name is {upper}" : null;
    }
}
