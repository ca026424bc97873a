using nietras.SeparatedValues;

namespace KvStore.Daemon.Ctl.Data.Input.Formats;

/// <summary>A row of a table.</summary>
/// <param name="Line">The line on which it begins.</param>
/// <param name="Cells">As they are written, with their quotes.</param>
internal sealed record CsvRow(int Line, string[] Cells, char Separator)
{
    private const int MaxColumns = 1_000;

    /// <summary>The number of cells up to the last one that is not blank.</summary>
    public int Width => Array.FindLastIndex(Cells, cell => !IsBlank(cell)) + 1;

    public int FilledCells => Cells.Count(cell => !IsBlank(cell));

    public bool IsComment => Cells is [['#', ' ', ..], ..] || (Cells is [['#', ..], ..] && Width == 1);

    /// <summary>Whether its author puts blanks around the separators.</summary>
    public bool IsPadded => Cells.Any(cell => cell is [' ', ..] or [.., ' ']);

    /// <exception cref="FormatException">A row is too large.</exception>
    public static IEnumerable<CsvRow> AllOf(string text, char separator)
    {
        var options = new SepReaderOptions(new Sep(separator)) { HasHeader = false, DisableColCountCheck = true };
        using var reader = Guarded(1, () => options.FromText(text));
        for (var line = 1; Guarded(line, reader.MoveNext); line = reader.Current.LineNumberToExcl)
        {
            var count = reader.Current.ColCount;
            if (count > MaxColumns) throw LineMessages.Fault(line, $"a row has at most {MaxColumns} cells");
            var cells = new string[count];
            for (var i = 0; i < count; i++) cells[i] = reader.Current[i].ToString();
            yield return new CsvRow(line, cells, separator);
        }
    }

    /// <summary>Returns a cell without its quotes.</summary>
    /// <param name="trims">Whether blanks around a cell without quotes are dropped.</param>
    public string Text(int column, bool trims) => Cells[column].Trim(' ') is ['"', .. var inner, '"']
        ? inner.Replace("\"\"", "\"", StringComparison.Ordinal)
        : trims ? Cells[column].Trim() : Cells[column];

    /// <summary>A stray quote makes the parser join the cells and rows that follow it.</summary>
    /// <exception cref="FormatException">A cell has one.</exception>
    public void RequirePairedQuotes()
    {
        if (Array.TrueForAll(Cells, HasPairedQuotes)) return;
        throw LineMessages.Fault(
            Line,
            "a quote is not closed, or stands inside a cell. Put the cell in quotes, and write \"\" for one inside");
    }

    private static bool IsBlank(string cell) => cell.AsSpan().Trim() is "" or "\"\"";

    private static T Guarded<T>(int line, Func<T> read)
    {
        try
        {
            return read();
        }
        catch (NotSupportedException)
        {
            throw LineMessages.Fault(line, "the row is too long, or a quote is not closed");
        }
    }

    private bool HasPairedQuotes(string cell) => cell.Trim(' ') switch
    {
        ['"', .. var inner, '"'] => !inner.Replace("\"\"", "", StringComparison.Ordinal).Contains('"'),
        ['"', ..] => false,
        _ => cell.AsSpan().Count('"') % 2 == 0 && !cell.AsSpan().ContainsAny(Separator, '\r', '\n'),
    };
}
