using System.Text.RegularExpressions;

namespace KvStore.Daemon.Config;

/// <summary>A file of variables as systemd reads it (systemd.exec(5), EnvironmentFile=): NAME=VALUE lines, comments, quotes around a value.</summary>
internal static partial class EnvironmentFile
{
    /// <param name="warn">Gets each line that is meant for kvd, and that systemd skips.</param>
    /// <returns>Nothing if there is no such file.</returns>
    /// <exception cref="ConfigException">The file cannot be read.</exception>
    public static IEnumerable<(int Line, string Name, string Value)> Read(string path, Action<string> warn)
    {
        var lines = LinesOf(path);
        for (var number = 1; number <= lines.Count; number++)
        {
            var line = lines[number - 1].Trim();
            if (line is "" or ['#' or ';', ..]) continue;
            if (line.Split('=', 2, StringSplitOptions.TrimEntries) is [var name, var value] && name.All(c => char.IsAsciiLetterOrDigit(c) || c == '_'))
                yield return (number, name, Unquoted(value));
            else if (line.Contains(ConfigReader.VariablePrefix, StringComparison.Ordinal))
                warn($"{path}, line {number}: systemd ignores \"{ConfigText.Excerpt(line)}\". Write NAME=VALUE with nothing before it");
        }
    }

    private static IReadOnlyList<string> LinesOf(string path)
    {
        try
        {
            return ConfigText.ReadLines(path, followsByteOrderMark: false);
        }
        catch (FileNotFoundException)
        {
            return [];
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new ConfigException($"environment file {path} cannot be read: {e.Message}");
        }
    }

    private static string Unquoted(string value) =>
        value is ['"', .., '"'] or ['\'', .., '\''] ? value[1..^1] : EscapedCharacter().Replace(value, "$1");

    [GeneratedRegex(@"\\(.)")]
    private static partial Regex EscapedCharacter();
}
