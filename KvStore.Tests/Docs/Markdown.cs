using System.Text;
using System.Text.RegularExpressions;

namespace KvStore.Tests.Docs;

/// <summary>Builds a page from the product's plain texts, which must not be read as markup.</summary>
internal sealed partial class Markdown
{
    private readonly StringBuilder _text = new();

    public static string Code(string text) => text.Length == 0 ? "" : $"`{text}`";

    /// <summary>Escapes markup, except in spans that the text marks as code.</summary>
    public static string Plain(string text) => CodeOrMarkup().Replace(text, match => match.Length == 1 ? $"\\{match.Value}" : match.Value);

    public static string Sentence(string words) => Plain($"{char.ToUpperInvariant(words[0])}{words[1..].TrimEnd('.')}.");

    public static string Link(string text, string heading) =>
        $"[{text}](#{Regex.Replace(heading.ToLowerInvariant(), @"[^\w\- ]", "").Replace(' ', '-')})";

    /// <summary>Names the terms that other sections of the page describe, with links to their headings.</summary>
    public Markdown SameAs(IEnumerable<(string Term, string Heading)> terms)
    {
        var sentences = terms.GroupBy(term => term.Heading, term => term.Term)
            .Select(section => $"As in {Link(section.Key, section.Key)}: {string.Join(", ", section)}.").ToList();
        return sentences.Count == 0 ? this : Paragraph(string.Join(' ', sentences));
    }

    public Markdown Paragraph(string markup)
    {
        _text.Append('\n').Append(markup).Append('\n');
        return this;
    }

    public Markdown Shell(string lines) => Paragraph($"```sh\n{lines}\n```");

    public Markdown Table(string[] head, IEnumerable<string[]> rows) =>
        Paragraph(string.Join('\n', rows.Select(Row).Prepend("|" + string.Concat(head.Select(_ => "---|"))).Prepend(Row(head))));

    public override string ToString() => _text.ToString();

    private static string Row(string[] cells) => $"| {string.Join(" | ", cells.Select(cell => cell.Replace("|", "\\|")))} |";

    [GeneratedRegex(@"`[^`]+`|[\\*<\[]")]
    private static partial Regex CodeOrMarkup();
}
