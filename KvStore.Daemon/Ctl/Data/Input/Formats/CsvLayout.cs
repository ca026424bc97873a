using System.Text.RegularExpressions;

namespace KvStore.Daemon.Ctl.Data.Input.Formats;

/// <summary>Where a table has its names and values.</summary>
/// <param name="First">The header, or else the first row.</param>
internal sealed partial record CsvLayout(CsvRow First, bool HasHeader, int NameColumn = 0, int ValueColumn = 1)
{
    public const string HeaderAdvice = "a header that names the columns 'key' and 'value'";

    /// <summary>The rows in which a header is looked for. Spreadsheets put titles above it.</summary>
    private const int SearchedRows = 30;

    /// <summary>The last word in the title of the column with the names. An earlier one wins.</summary>
    private static readonly string[] s_nameTitles = ["key", "name", "setting", "variable", "parameter", "property"];

    /// <summary>The title of a column that says when a record ends, or null.</summary>
    public string? ExpiryTitle => HasHeader
        ? Titles(First).FirstOrDefault(title => title is "ttl" || title.StartsWith("expir", StringComparison.Ordinal))
        : null;

    /// <summary>Returns null for a table without rows.</summary>
    /// <exception cref="FormatException">The columns or the separator are not clear.</exception>
    public static CsvLayout? Of(string text)
    {
        // Excel names the separator in such a line.
        var separators = text.AsSpan() is ['s', 'e', 'p', '=', var named and (',' or ';' or '\t'), '\r' or '\n', ..]
            ? $"{named}"
            : ",;\t";
        var tables = separators.Select(separator => CsvRow.AllOf(text, separator)
            .Where(row => row.Width > 0 && (row.Line > 1 || separators.Length > 1))
            .Take(SearchedRows).ToList()).ToList();
        var headers = tables.SelectMany(rows => rows).OrderBy(row => row.Line).Select(HeaderOf);
        if (headers.FirstOrDefault(header => header is not null) is { } found) return found;

        foreach (var rows in tables) rows.RemoveAll(row => row.IsComment);
        if (tables.Exists(rows => rows.Count == 0)) return null;
        return tables.FindAll(rows => rows.TrueForAll(row => row is { Cells.Length: >= 2, Width: <= 2 })) is [var only]
            ? new CsvLayout(only[0], HasHeader: false)
            : throw LineMessages.Fault(
                tables[0][0].Line, $"it is not clear which columns have the names and the values. Add {HeaderAdvice}");
    }

    /// <summary>Whether the first row could be a header with other titles, which share one style.</summary>
    public bool MayHideHeader()
    {
        var (name, value) = (First.Text(0, trims: true), First.Text(1, trims: true));
        return !HasHeader && Title().IsMatch(name) && Title().IsMatch(value)
            && (name.Any(char.IsLower) || !value.Any(char.IsLower));
    }

    private static CsvLayout? HeaderOf(CsvRow row)
    {
        var titles = Titles(row);
        var (values, names) = (Columns("value"), s_nameTitles.Select(Columns).FirstOrDefault(some => some.Count > 0));
        if (names is null || values.Count == 0) return null;
        return names.Count == 1 && values.Count == 1 ? new CsvLayout(row, HasHeader: true, names[0], values[0])
            : throw LineMessages.Fault(
                row.Line, "several columns have names or values. Call only one 'key', and one 'value'");

        // A column 'value' wins over 'default value'.
        List<int> Columns(string word) => Where(title => title == word) is [_, ..] exact ? exact
            : Where(title => title.EndsWith($" {word}", StringComparison.Ordinal));

        List<int> Where(Func<string, bool> fits) => [.. Enumerable.Range(0, titles.Length).Where(i => fits(titles[i]))];
    }

    /// <summary>The cells as words in lower case. One that can be no title is empty.</summary>
    private static string[] Titles(CsvRow row) =>
    [
        .. row.Cells.Select((_, column) => row.Text(column, trims: true).TrimStart('#').Trim())
            .Select(cell => Title().IsMatch(cell) ? cell.Replace('_', ' ').ToLowerInvariant() : ""),
    ];

    [GeneratedRegex(@"^\p{L}[\w ()-]{0,60}$")]
    private static partial Regex Title();
}
