using System.Text.RegularExpressions;

namespace KvStore.Daemon.Ctl.Data.Input;

/// <summary>Tells from its first lines what a file is that a command could not read, and how to store it.</summary>
internal static partial class FormatGuess
{
    private const string Whole = "To store it as one value, use 'kvctl put KEY - < FILE'";
    private const string Entries = "-c 'to_entries[] | .value |= tostring' FILE";

    /// <summary>Returns null if the input looks like what the command expects, or like nothing known.</summary>
    /// <param name="expectsJson">If not, the command expects NAME=VALUE lines.</param>
    public static string? AdviceFor(string start, bool expectsJson)
    {
        var line = start.TrimStart('\ufeff').Split('\n').Select(one => one.Trim()).FirstOrDefault(one => one is not ("" or ['#' or ';', ..])) ?? "";
        if (Assignment().IsMatch(line))
            return expectsJson ? "it looks like NAME=VALUE lines: give --format env, or --format dotenv" : null;
        if (Section().IsMatch(line)) return $"it looks like INI or TOML. {Whole}";
        if (line is ['{' or '[', ..])
        {
            if (!RecordField().IsMatch(start)) return Converted("JSON with settings instead of records", $"jq {Entries}");
            return expectsJson ? null : "it looks like records in JSON: use 'kvctl import FILE' without --format";
        }

        if (line is ['<', ..]) return $"it looks like XML. {Whole}";
        if (Yaml().IsMatch(line)) return Converted("YAML", $"yq {Entries}");
        return Table().IsMatch(line) ? Converted("CSV", "mlr --icsv --ojsonl -S label key,value FILE") : null;
    }

    private static string Converted(string format, string command) =>
        $"it looks like {format}. {Whole}. For a key of each entry, convert it:\n  {command} | kvctl import - --prefix PREFIX";

    [GeneratedRegex(@"^(export\s+)?[\w.-]+\s*=")]
    private static partial Regex Assignment();

    [GeneratedRegex(@"^\[\[?[A-Za-z][\w. -]*\]\]?$")]
    private static partial Regex Section();

    [GeneratedRegex(@"""([Kk]ey|kvs|header|schema)""\s*:")]
    private static partial Regex RecordField();

    [GeneratedRegex(@"^(---|- |[\w.-]+:(\s|$))")]
    private static partial Regex Yaml();

    [GeneratedRegex(@"^[^\p{Cc}]+[,;\t]")]
    private static partial Regex Table();
}
