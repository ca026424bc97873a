using KvStore.Daemon.Ctl.Framework.Help;

namespace KvStore.Tests.Docs;

/// <summary>The help of every command of a tool, as one page.</summary>
internal static class CommandsPage
{
    public static string Of(ToolCommand tool)
    {
        var page = new Markdown();
        foreach (var section in HelpPage.Of(tool).Sections.Where(s => s.Title == HelpPage.CommonOptions || tool.More.Contains(s)))
            Table(page.Paragraph($"## {section.Title}"), section.Title == HelpPage.CommonOptions ? "Option" : "Status", section);

        foreach (var group in HelpPage.CommandsOf(tool))
        {
            page.Paragraph($"## {group.Key}");
            foreach (var help in group.Select(HelpPage.Of))
            {
                page.Paragraph($"### {help.Path[(tool.Name.Length + 1)..]}").Paragraph($"{Markdown.Code(help.Usage)}: {Markdown.Plain(help.Description)}.");
                if (help.Details.Length > 0) page.Paragraph(Markdown.Plain(help.Details));
                foreach (var section in help.Sections.Where(s => s.Title != HelpPage.CommonOptions)) Table(page, section.Title, section);
                page.Shell(help.Example);
            }
        }

        return page.ToString();
    }

    private static void Table(Markdown page, string title, HelpSection section) =>
        page.Table([title, "Meaning"], section.Rows.Select(row => new[] { Markdown.Code(row.Term), Markdown.Plain(row.Meaning) }));
}
