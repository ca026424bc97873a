using KvStore.Daemon.Input;

namespace KvStore.Daemon.Ctl.Data.Input.Formats;

/// <summary>Reads a table with a name and a value in each row. Commas, semicolons or tabs separate its cells.</summary>
internal static class CsvSettings
{
    /// <exception cref="FormatException">It names the line and the cause.</exception>
    public static void Read(string text, SettingList settings)
    {
        if (CsvLayout.Of(text) is not { } layout) return;
        var first = layout.First;
        if (layout.MayHideHeader())
            settings.Doubts.Add(first.Line, $"the row may be a header, but is stored. Add {CsvLayout.HeaderAdvice}");
        if (layout.ExpiryTitle is { } title)
            settings.Doubts.Add(first.Line, $"the column '{title}' is ignored, so no key expires. Remove it");

        var (trims, rowAbove) = (first.IsPadded, 0);
        foreach (var row in CsvRow.AllOf(text, first.Separator))
        {
            row.RequirePairedQuotes();
            if (row.Line < first.Line)
            {
                // An empty row ends a title. Without one, a row of several cells may be a setting.
                if (row.Width == 0) rowAbove = 0;
                else if (row is { FilledCells: > 1, IsComment: false }) rowAbove = row.Line;
            }
            else if (row is { Width: > 0, IsComment: false } && (row.Line > first.Line || !layout.HasHeader))
            {
                Add(row, layout, trims, settings);
            }
        }

        if (rowAbove > 0)
            settings.Doubts.Add(rowAbove, "the rows above the header are ignored. Put an empty row below a title");
    }

    private static void Add(CsvRow row, CsvLayout layout, bool trims, SettingList settings)
    {
        var needed = Math.Max(layout.NameColumn, layout.ValueColumn) + 1;
        if (row.Cells.Length < needed)
            throw LineMessages.Fault(row.Line, "the row has too few cells. Check its separators, or remove it");
        var allowed = row.Cells.Length > layout.First.Cells.Length ? needed : Math.Max(needed, layout.First.Width);
        if (row.Width > allowed)
            throw LineMessages.Fault(row.Line, "the row has too many cells. Put a value with a separator in quotes");

        var name = row.Text(layout.NameColumn, trims: true);
        if (name.Length == 0) throw LineMessages.Fault(row.Line, "the name is empty. Add it, or remove the row");
        if (row.Cells[0] is ['#', ..])
            settings.Doubts.Add(row.Line, $"{JsonFields.Shown(name)}: the row is no comment. Quote or remove it");
        settings.Add(row.Line, name, row.Text(layout.ValueColumn, trims));
    }
}
