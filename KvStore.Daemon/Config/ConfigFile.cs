using System.Text.RegularExpressions;

namespace KvStore.Daemon.Config;

/// <summary>One <c>key = value</c> line of kvd.conf.</summary>
/// <param name="Key">"section.name".</param>
/// <param name="Text">The value without its quotes and its comment.</param>
/// <param name="Written">The raw text after the equals sign.</param>
internal sealed record ConfigEntry(int Line, string Key, string Text, string Written);

/// <summary>
/// The syntax of kvd.conf: <c>[section]</c> lines, <c>key = value</c> lines and comments. A comment begins with # or ; at the start of a line or after
/// white space. A value may stand in single or double quotes, and has no escapes. The INI reader of Microsoft.Extensions reports no line numbers,
/// and takes a comment for a part of the value.
/// </summary>
internal static partial class ConfigFile
{
    /// <exception cref="ConfigException">A line is malformed, or a key is set twice.</exception>
    public static IEnumerable<ConfigEntry> Parse(string path, IReadOnlyList<string> lines)
    {
        var prefix = "";
        var firstLines = new Dictionary<string, int>(StringComparer.OrdinalIgnoreCase);
        for (var number = 1; number <= lines.Count; number++)
        {
            // Concatenated files have byte order marks in the middle.
            var line = lines[number - 1].TrimStart('\uFEFF').Trim();
            if (line is "" or ['#' or ';' or '/', ..]) continue;
            if (WithoutComment(line) is ['[', .. var section, ']'])
            {
                prefix = $"{section.Trim()}.";
                continue;
            }

            if (line[0] == '[') throw Malformed(number, line, "is not a section: write [name] on a line of its own");
            if (line.Split('=', 2, StringSplitOptions.TrimEntries) is not [{ Length: > 0 } name, var written])
                throw Malformed(number, line, "is not a setting: write key = value, or begin a comment with #");
            var key = (prefix + name).Replace(':', '.');
            if (!firstLines.TryAdd(key, number)) throw Malformed(number, line, $"repeats the key of line {firstLines[key]}: delete one of the two");
            var text = ValueOf(line[(line.IndexOf('=') + 1)..]) ?? throw Malformed(number, line, "has no closing quote at the end of its value");
            yield return new ConfigEntry(number, key, text, written);
        }

        ConfigException Malformed(int number, string line, string fault) => new($"{path}, line {number}: \"{ConfigText.Excerpt(line)}\" {fault}");
    }

    /// <summary>Null if a quote is opened and not closed.</summary>
    private static string? ValueOf(string written)
    {
        if (written.TrimStart() is not [('"' or '\'') and var quote, .. var rest]) return WithoutComment(written);
        for (var end = rest.IndexOf(quote); end >= 0; end = rest.IndexOf(quote, end + 1))
            if (rest.AsSpan(end + 1).TrimStart() is [] or ['#' or ';', ..]) return rest[..end].Trim();
        return null;
    }

    private static string WithoutComment(string text) => (CommentStart().Match(text) is { Success: true } comment ? text[..comment.Index] : text).Trim();

    [GeneratedRegex(@"\s[#;]")]
    private static partial Regex CommentStart();
}
