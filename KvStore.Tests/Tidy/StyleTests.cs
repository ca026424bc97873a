using System.Text.RegularExpressions;
using KvStore.Tests.Chaos.Nodes;
using KvStore.Tests.Processes;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Tidy;

/// <summary>House rules that need no compiler.</summary>
internal sealed partial class StyleTests
{
    private const int LongestFile = 500;
    private const int LongestLine = 160;
    private const int LongestNewLine = 120;

    // The rules would find themselves here.
    private const string ThisFile = "KvStore.Tests/Tidy/StyleTests.cs";

    private static IEnumerable<SourceFile> Sources => SourceFiles.With(".cs").Where(f => f.Path != ThisFile);

    [Test]
    public void The_sources_are_found() => Sources.Count().ShouldBeGreaterThan(20);

    [Test]
    public void No_file_is_longer_than_500_lines() =>
        Sources.Where(f => f.Lines.Count() - 1 > LongestFile).Select(f => $"{f.Path}: {f.Lines.Count() - 1} lines").ShouldBeEmpty();

    [Test]
    public void No_line_is_longer_than_160_columns() =>
        Sources.SelectMany(f => f.Lines.Where(l => l.Text.Length > LongestLine).Select(l => $"{f.Path}:{l.Number}")).ShouldBeEmpty();

    /// <summary>A file is new if no file of 0.6.0 has its name. Older files are not reformatted.</summary>
    [Test]
    public void No_line_of_a_new_file_is_longer_than_120_columns()
    {
        if (!SystemTool.Exists("git")) Assert.Ignore("git is not installed");
        var tree = new ProcessRunner("git", ["-C", SourceFiles.Root, "ls-tree", "-r", "--name-only", "5c2bf47b"]).Run();
        if (tree.ExitCode != 0) Assert.Ignore("the git history lacks 0.6.0");
        var oldNames = tree.Out.Split('\n').Select(Path.GetFileName).ToHashSet();
        var tooLong =
            from file in Sources
            where !oldNames.Contains(Path.GetFileName(file.Path))
            from line in file.Lines
            where line.Text.Length > LongestNewLine
            select $"{file.Path}:{line.Number}";
        tooLong.ShouldBeEmpty();
    }

    /// <summary>`./build.sh format` sorts them.</summary>
    [Test]
    public void Imports_are_sorted()
    {
        var unsorted =
            from file in Sources
            let names = Regex.Matches(file.Text, @"^using (static )?([\w.]+)( = .*)?;", RegexOptions.Multiline).ToList()
            let sorted = names.OrderBy(name => (name.Groups[3].Success, name.Groups[1].Success, name.Groups[2].Value.Split('.')[0] != "System"))
                .ThenBy(name => name.Groups[2].Value, StringComparer.OrdinalIgnoreCase)
            where !names.SequenceEqual(sorted)
            select file.Path;
        unsorted.ShouldBeEmpty();
    }

    /// <summary>docs/reference/glossary.md has the terms. A sentence names its actor: the client, the leader, the operator.</summary>
    [Test]
    public void Sources_and_docs_use_the_terms_of_the_field() => Found(Sources.Concat(SourceFiles.With(".md")), PrivateWord()).ShouldBeEmpty();

    [TestCase("// The node stands still until somebody mends it.", true)]
    [TestCase("A_node_begins_anew", true)]
    [TestCase("NodeState.StandingStill => \"standing_still\",", false)]
    public void A_private_word_is_recognised(string line, bool found) => PrivateWord().IsMatch(line).ShouldBe(found);

    [Test]
    public void Nothing_is_left_for_later() => Found(Sources, Unfinished()).ShouldBeEmpty();

    [Test]
    public void Files_do_not_hide_behind_regions_or_empty_names()
    {
        Found(Sources, RegionDirective()).ShouldBeEmpty();
        Sources.Select(f => f.Path).Where(p => EmptyName().IsMatch(Path.GetFileNameWithoutExtension(p))).ShouldBeEmpty();
    }

    /// <summary>A test waits for a condition with a deadline (<see cref="Eventually"/>); a fixed pause is either too long or too short.</summary>
    [Test]
    public void Tests_do_not_sleep() =>
        Found(Sources.Where(f => f.Project == "KvStore.Tests" && f.Path != "KvStore.Tests/Eventually.cs"), FixedPause()).ShouldBeEmpty();

    [Test]
    public void Lines_end_plainly()
    {
        foreach (var file in Sources)
        {
            file.Text.ShouldNotContain('\r', file.Path);
            file.Text.ShouldEndWith("\n", customMessage: file.Path);
        }
    }

    [TestCase("// TODO later", true)]
    [TestCase("throw new NotImplementedException();", true)]
    [TestCase("var todoList = 1;", false)]
    public void An_unfinished_line_is_recognised(string line, bool found) => Unfinished().IsMatch(line).ShouldBe(found);

    [TestCase("Thread.Sleep(10);", true)]
    [TestCase("await Task.Delay(100);", true)]
    [TestCase("await Task.Delay(TimeSpan.FromSeconds(1), token);", true)]
    [TestCase("delay.ShouldBe(3);", false)]
    public void A_pause_is_recognised(string line, bool found) => FixedPause().IsMatch(line).ShouldBe(found);

    private static IEnumerable<string> Found(IEnumerable<SourceFile> files, Regex pattern) =>
        files.SelectMany(f => f.Lines.Where(l => pattern.IsMatch(l.Text)).Select(l => $"{f.Path}:{l.Number}: {l.Text.Trim()}"));

    [GeneratedRegex(@"\b(TODO|FIXME|XXX|HACK)\b|NotImplementedException")]
    private static partial Regex Unfinished();

    [GeneratedRegex(@"(?i)(?<![a-z])(st(ands?|ood)[ _]still|anew|former[ _]li(fe|ves)|under[ _]way|somebody|nobody|whoever|mend(s|ed)?)(?![a-z])")]
    private static partial Regex PrivateWord();

    [GeneratedRegex(@"^\s*#(end)?region\b")]
    private static partial Regex RegionDirective();

    [GeneratedRegex("(Utils?|Helpers?|Manager)$")]
    private static partial Regex EmptyName();

    [GeneratedRegex(@"\bThread\.Sleep\(|\bTask\.Delay\(")]
    private static partial Regex FixedPause();
}
