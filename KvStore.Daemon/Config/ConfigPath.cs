using System.Text;
using System.Text.RegularExpressions;

namespace KvStore.Daemon.Config;

/// <summary>
/// Settings that name a directory or a file. Nearly every text is a valid path, and a node with a wrong data directory starts empty. So whatever looks
/// like the syntax of a shell or of another format is refused.
/// </summary>
internal static partial class ConfigPath
{
    /// <summary>PATH_MAX of Linux, without the final zero.</summary>
    private const int MaxPathBytes = 4095;

    /// <summary>The absolute path.</summary>
    /// <exception cref="ConfigException">The text is not a path, or is probably not meant as it stands.</exception>
    public static string Of(ConfigValue value)
    {
        if (value.Text.Contains('\0') || Encoding.UTF8.GetByteCount(value.Text) > MaxPathBytes) throw ConfigValues.Refuse(value, "a directory");
        if (LiteralPath.InUse(value) is { } literal) return Path.GetFullPath(literal);
        return Requirement(value) is { } wanted ? throw ConfigValues.Refuse(value, wanted) : Path.GetFullPath(value.Text);
    }

    /// <summary>The absolute path of a file, or null if the setting is empty. Throws as <see cref="Of"/> does.</summary>
    public static string? OptionalFile(ConfigValue value)
    {
        if (value.Text.Length == 0) return null;
        if (value.Text.Contains('\0') || Encoding.UTF8.GetByteCount(value.Text) > MaxPathBytes) throw ConfigValues.Refuse(value, "the path of a file");
        return Requirement(value) is { } wanted ? throw ConfigValues.Refuse(value, wanted) : Path.GetFullPath(value.Text);
    }

    /// <summary>Returns the requirement that the text violates, or null if it is valid.</summary>
    private static string? Requirement(ConfigValue value) => value.Text switch
    {
        "" => "a directory",
        "~" or ['~', '/', ..] => "a full path: kvd does not expand ~",

        // A shell has already dealt with the quotes and variables of a flag.
        _ when value.Origin == value.Setting.Flag => null,
        var text when text.Any(c => char.IsControl(c) || c == '\uFFFD') => "UTF-8 text without control characters",
        var text when Variable().IsMatch(text) && value.Written is not ['\'', ..] => "a path without variables: kvd does not expand them",
        var text when ForeignSyntax().IsMatch(text) && value.Written is not ['\'' or '"', ..] =>
            "the path alone. If all of this is the path, write it in kvd.conf between straight double quotes",
        [not '/', ..] when value.Line > 0 => $"an absolute path{(value.Setting.Default.Length > 0 ? $", such as {value.Setting.Default}" : "")}",
        _ => null,
    };

    /// <summary>$NAME, ${NAME} or $(command).</summary>
    [GeneratedRegex(@"\$[A-Za-z_{(]")]
    private static partial Regex Variable();

    /// <summary>A comment, a quote at either end, an escaped space, or a mark that ends or continues a statement.</summary>
    [GeneratedRegex("""\s(#|;|//)|[#;]\s|\\\s|^["'`“”„‘’]|["'`“”‘’,;\\]$""")]
    private static partial Regex ForeignSyntax();
}
