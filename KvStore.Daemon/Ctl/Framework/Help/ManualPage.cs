using System.Text;

namespace KvStore.Daemon.Ctl.Framework.Help;

/// <summary>The manual of a whole tool, in the language of man(7). The package installs what `kvctl help --man` and `kvd help --man` print.</summary>
internal static class ManualPage
{
    public static string Of(ToolCommand tool)
    {
        // Section 1 is for every user, 8 for administrators.
        var (section, seeAlso) = tool.Name == "kvctl" ? (1, ".BR kvd (8)") : (8, ".BR kvctl (1)");
        var page = HelpPage.Of(tool);
        var text = new StringBuilder($".TH {tool.Name.ToUpperInvariant()} {section} \"\" \"kvd {BuildInfo.Version}\"\n");
        text.Append($".SH NAME\n{tool.Name} \\- {Escape(page.Description)}\n.SH SYNOPSIS\n.B {Escape(page.Usage)}\n.SH COMMANDS\n");
        foreach (var command in HelpPage.CommandsOf(tool).SelectMany(group => group))
            AppendCommand(text, HelpPage.Of(command));
        foreach (var common in page.Sections.Where(s => s.Title == HelpPage.CommonOptions || tool.More.Contains(s)))
        {
            text.Append($".SH \"{common.Title.ToUpperInvariant()}\"\n");
            AppendRows(text, common);
        }

        return text.Append($".SH SEE ALSO\n{seeAlso}\n.PP\nThe guides are in /usr/share/doc/kvd.\n").ToString();
    }

    private static void AppendCommand(StringBuilder text, HelpPage page)
    {
        text.Append($".SS \"{Escape(page.Usage)}\"\n{Escape(Sentence(page.Description))}\n");
        if (page.Details.Length > 0) text.Append($".PP\n{Escape(page.Details)}\n");
        foreach (var section in page.Sections.Where(s => s.Title != HelpPage.CommonOptions)) AppendRows(text, section);
        text.Append($".PP\nExample:\n.PP\n.nf\n.RS\n{Escape(page.Example)}\n.RE\n.fi\n");
    }

    private static void AppendRows(StringBuilder text, HelpSection section)
    {
        foreach (var row in section.Rows) text.Append($".TP\n.B {Escape(row.Term)}\n{Escape(Sentence(row.Meaning))}\n");
    }

    private static string Sentence(string words) => words.Length == 0 ? "" : $"{char.ToUpperInvariant(words[0])}{words[1..]}.";

    // A hyphen would be set as a typographic one, which cannot be pasted; a line that begins with . or ' would be a request.
    private static string Escape(string text)
    {
        var escaped = text.Replace("\\", "\\e").Replace("-", "\\-").Replace("\"", "\\(dq");
        return string.Join('\n', escaped.Split('\n').Select(line => line.StartsWith('.') || line.StartsWith('\'') ? $"\\&{line}" : line));
    }
}
