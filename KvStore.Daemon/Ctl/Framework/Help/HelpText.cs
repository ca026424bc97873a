using System.Text;
using KvStore.Daemon.Reporting;

namespace KvStore.Daemon.Ctl.Framework.Help;

/// <summary>Help as a terminal shows it, in lines that fit.</summary>
internal static class HelpText
{
    private const int MaxTermColumns = 26;

    public static string Of(ToolCommand command)
    {
        var page = HelpPage.Of(command);
        var text = new StringBuilder($"{page.Path}: {page.Description}\n\n  {page.Usage}\n");
        if (page.Details.Length > 0) text.Append('\n').Append(HumanText.Wrap(page.Details));
        var termColumns = Math.Min(MaxTermColumns, page.Sections.SelectMany(s => s.Rows).Max(r => r.Term.Length));
        foreach (var section in page.Sections)
        {
            text.Append('\n').Append(section.Title).Append('\n');
            foreach (var row in section.Rows) Append(text, row, termColumns);
        }

        text.Append("\nExample\n");
        foreach (var line in page.Example.Split('\n')) text.Append("  ").Append(line).Append('\n');
        return text.ToString();
    }

    /// <summary>Lists only some of a tool's commands, so that they fit on one screen.</summary>
    public static string Overview(ToolCommand tool, string[] commands)
    {
        var page = HelpPage.Of(tool);
        var text = new StringBuilder($"{page.Path}: {page.Description}\n\n");
        foreach (var section in page.Sections.Where(section => section.Rows.Any(IsListed)))
        {
            text.Append(section.Title).Append('\n');
            foreach (var row in section.Rows.Where(IsListed)) Append(text, row, MaxTermColumns);
        }

        return $"{text}\n'{tool.Name} help' lists all commands and options. '{tool.Name} help COMMAND' explains one.\n";

        bool IsListed(HelpRow row) => commands.Any(name => $"{row.Term} ".StartsWith($"{name} ", StringComparison.Ordinal));
    }

    private static void Append(StringBuilder text, HelpRow row, int termColumns)
    {
        var indent = new string(' ', termColumns + 4);
        text.Append("  ").Append(row.Term.PadRight(termColumns));
        if (row.Term.Length > termColumns) text.Append('\n').Append(indent);
        else text.Append("  ");
        text.AppendJoin($"\n{indent}", HumanText.Lines(row.Meaning, HumanText.Columns - indent.Length)).Append('\n');
    }
}
