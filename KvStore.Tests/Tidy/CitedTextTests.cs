using System.Text.RegularExpressions;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Tidy;

/// <summary>An operator searches the log for the text that an alert or a runbook cites. So kvd must have it.</summary>
/// <remarks>
/// Each quotation of several words is a citation, unless it is a command or a heading. Write its variable parts as
/// numbers, as names with a digit, or in capitals. Of a sample line in a block, the part before the colon is checked.
/// </remarks>
public sealed partial class CitedTextTests
{
    /// <summary>The string literals of the product, without its comments. Sums of literals are joined.</summary>
    private static readonly string s_literals = string.Join('\n',
        from file in SourceFiles.With(".cs")
        where file.Project is "KvStore.Core" or "KvStore.Daemon" or "KvStore.Protocol"
        from literal in Literal().Matches(CommentOrSum().Replace(file.Text, ""))
        select literal.Value);

    [TestCase("packaging/monitoring", "alerts.yml")]
    [TestCase("docs/runbooks", "*.md")]
    public void Each_cited_text_is_in_the_source(string folder, string pattern)
    {
        var pages = Directory.GetFiles(Path.Combine(SourceFiles.Root, folder), pattern);
        var citations = pages.SelectMany(page => CitationsIn(File.ReadAllText(page))).ToList();
        citations.ShouldNotBeEmpty();
        citations.Where(IsStale).ShouldBeEmpty();
    }

    [TestCase("action: \"The zone's nodes log 'a client was refused'.\"", 1)]
    [TestCase("action: \"Run 'sudo kvctl any thing'. See 'Any heading' in docs/operations.md.\"", 0)]
    [TestCase("The log says `writes wait for a free inode`, or \"no such words\".", 2)]
    [TestCase("`slow fdatasync: the WAL has waited over 500 ms. Check the disk`", 0)]
    [TestCase("`refused a request as overloaded: CAUSE`", 0)]
    [TestCase("`refused a request as overloaded: no such cause`", 1)]
    [TestCase("Only a comment has `Tells a busy disk from a bad one`.", 1)]
    [TestCase("It is logged:\n\n```\nsluggish: strong put\n```\n", 1)]
    public void A_stale_citation_is_found(string text, int count) => CitationsIn(text).Count(IsStale).ShouldBe(count);

    private static IEnumerable<string> CitationsIn(string text)
    {
        var quotations = text.Contains("action: \"", StringComparison.Ordinal) ? InAlert() : InRunbook();
        return quotations.Matches(text).Select(match => match.Groups["text"].Value)
            .Where(quoted => quoted.Contains(' ') && !Command().IsMatch(quoted));
    }

    private static bool IsStale(string citation) =>
        Variable().Split(citation).Any(part => !s_literals.Contains(part.Trim(), StringComparison.Ordinal));

    [GeneratedRegex("\".*\"")]
    private static partial Regex Literal();

    [GeneratedRegex("""\s// .*|///.*|"\s+\+\s+\$?["]""")]
    private static partial Regex CommentOrSum();

    [GeneratedRegex(@"(?<!\w|See )'(?<text>\w[^'\n]*)'")]
    private static partial Regex InAlert();

    [GeneratedRegex(
        """(?<=\blog.*\n\n)```\n(?<text>.+?: )[^`]*```|```(?s:.*?)```|`(?<text>[^`\n]+)`|"(?<text>[^"\n]+)["]""")]
    private static partial Regex InRunbook();

    /// <summary>Also matches flags and settings.</summary>
    [GeneratedRegex(@"^(sudo|kvctl|cluster|etcdctl|systemctl|zpool) |^\W|^\S+ [-+=]")]
    private static partial Regex Command();

    /// <summary>After a colon, a message often continues with another literal.</summary>
    [GeneratedRegex(@"\w*\d\w*|\b(?!WAL|CPU|HTTP|TLS)[A-Z]+\b|<[^>]+>|…|(?<=:) ")]
    private static partial Regex Variable();
}
