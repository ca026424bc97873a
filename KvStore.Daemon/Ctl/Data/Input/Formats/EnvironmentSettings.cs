using System.Text.RegularExpressions;
using KvStore.Daemon.Config;
using KvStore.Daemon.Input;

namespace KvStore.Daemon.Ctl.Data.Input.Formats;

/// <summary>Reads an environment file. Unlike systemd it refuses what it cannot read, and accepts `export`.</summary>
internal static partial class EnvironmentSettings
{
    /// <summary>Whether the first statement of a text sets a variable.</summary>
    public static bool Begins(string text) =>
        EnvironmentSyntax.Parse(text, EnvironmentDialect.Env).FirstOrDefault() is { Value: not null } first
        && EnvironmentSyntax.IsName(first.Name);

    /// <exception cref="FormatException">It names each refused line, and the cause.</exception>
    public static void Read(string text, EnvironmentDialect dialect, SettingList settings)
    {
        if (SopsMac().IsMatch(text)) throw new FormatException($"the input {ForeignCiphertext.Sops.Doubt}");
        var faults = new LineMessages();
        foreach (var statement in EnvironmentSyntax.Parse(text, dialect))
        {
            var (line, name, value, doubts) = statement;
            if (FaultOf(statement, dialect) is { } fault)
            {
                faults.Add(line, fault);
                continue;
            }

            foreach (var doubt in doubts.Texts(dialect)) settings.Doubts.Add(line, $"{name}: {doubt}");
            settings.Add(line, name, value!);
        }

        if (faults.All.Count > 0)
            throw new FormatException(string.Join("\n  ", [.. faults.All, .. settings.Doubts.All]));
    }

    private static string? FaultOf(Assignment statement, EnvironmentDialect dialect)
    {
        var (_, name, value, doubts) = statement;
        if (value is null) return "expected NAME=VALUE, or a comment that begins with #";
        if (!EnvironmentSyntax.IsName(name))
            return "the name before = must consist of ASCII letters, digits and _, and not begin with a digit";
        return (doubts & EnvironmentDoubts.Faults).Texts(dialect).Select(fault => $"{name}: {fault}").FirstOrDefault();
    }

    /// <summary>sops adds this line to a file whose values it has encrypted.</summary>
    [GeneratedRegex(@"^sops_mac=ENC\[", RegexOptions.Multiline)]
    private static partial Regex SopsMac();
}
