using KvStore.Daemon.Ctl.Framework.Help;

namespace KvStore.Tests.Docs;

/// <summary>The help of every command of a tool, as one page.</summary>
internal static class CommandsPage
{
    public static string Of(ToolCommand tool)
    {
        var page = new Markdown();
        foreach (var section in HelpPage.Of(tool).Sections.Where(s => s.Title == HelpPage.CommonOptions || tool.More.Contains(s)))
        {
            var title = section.Title == HelpPage.CommonOptions ? "Option" : "Status";
            Table(page.Paragraph($"## {section.Title}"), title, section.Rows);
        }

        var firstUses = new Dictionary<HelpRow, string>();
        foreach (var group in HelpPage.CommandsOf(tool))
        {
            page.Paragraph($"## {group.Key}");
            foreach (var help in group.Select(HelpPage.Of))
            {
                var name = help.Path[(tool.Name.Length + 1)..];
                page.Paragraph($"### {name}");
                page.Paragraph($"{Markdown.Code(help.Usage)}: {Markdown.Plain(help.Description)}.");
                if (help.Details.Length > 0) page.Paragraph(Markdown.Plain(help.Details));
                var sections = help.Sections.Where(section => section.Title != HelpPage.CommonOptions);
                Describe(page, name, [.. sections.SelectMany(section => section.Rows)], firstUses);
                page.Shell(help.Example);
            }
        }

        return page.ToString();
    }

    /// <summary>An argument that an earlier command has with the same meaning is only named.</summary>
    private static void Describe(Markdown page, string command, HelpRow[] rows, Dictionary<HelpRow, string> firstUses)
    {
        var own = rows.Where(row => !MayBeShared(row) || firstUses.TryAdd(row, command)).ToList();
        if (own.Count > 0) Table(page, "Argument", own);
        page.SameAs(rows.Except(own).Select(row => (Markdown.Code(row.Term), firstUses[row])));
    }

    /// <summary>A link would be no shorter than the meaning of most operands.</summary>
    private static bool MayBeShared(HelpRow row) => row.Term.StartsWith('-') || row.Meaning.Length > 60;

    private static void Table(Markdown page, string title, IEnumerable<HelpRow> rows) => page.Table(
        [title, "Meaning"], rows.Select(row => new[] { Markdown.Code(row.Term), Markdown.Plain(row.Meaning) }));
}
