using KvStore.Tests.Processes;
using KvStore.Tests.Tidy;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.Planted;

/// <summary>
/// The catalogue goes with the sources: a change of the product that moves a planted bug's place must move the bug too. So it is with the invented
/// newer release.
/// </summary>
[TestFixture]
internal sealed class PlantedCatalogueTests
{
    private static IEnumerable<PlantedEdit> Edits => [.. PlantedCatalogue.All.SelectMany(bug => bug.Edits), .. NewerRelease.Edits];

    [Test]
    public void There_are_enough_bugs_and_their_names_differ()
    {
        PlantedCatalogue.All.Count.ShouldBeGreaterThanOrEqualTo(18);
        PlantedCatalogue.All.Select(bug => bug.Identifier).ShouldBeUnique();
        PlantedCatalogue.All.Where(bug => bug.Edits.Length == 0 || bug.Edits.Any(edit => edit.Original == edit.Replacement)).ShouldBeEmpty();
        PlantedCatalogue.All.SelectMany(bug => bug.Edits).ShouldAllBe(edit => PlantedSources.Projects.Any(edit.File.StartsWith));
    }

    [Test]
    public void Every_place_is_found_exactly_once() => Edits
        .Where(edit => edit.FindIn(Source(edit.File)) < 0)
        .Select(edit => $"{edit.File}: {edit.Original}")
        .ShouldBeEmpty();

    /// <summary>A hunt takes only a share of the stories, so a renamed test would fail some later commit.</summary>
    [Test]
    public void Every_story_names_a_test()
    {
        var tests = typeof(PlantedCatalogueTests).Assembly.GetTypes()
            .SelectMany(type => type.GetMethods().Where(method => method.DeclaringType == type), (type, method) => $"{type.FullName}.{method.Name}")
            .ToList();
        PlantedCatalogue.All.Select(bug => bug.Story).OfType<string>().Where(story => !tests.Exists(test => test.Contains(story))).ShouldBeEmpty();
    }

    /// <summary>Only the slow tier compiles the bugs, and one that does not compile stops all of them.</summary>
    [Test]
    public void No_expression_is_a_fragment() => PlantedCatalogue.All.SelectMany(bug => bug.Edits)
        .Where(edit => edit.IsExpression).Select(edit => edit.Original.TrimEnd())
        .Where(text => text.StartsWith("return ", StringComparison.Ordinal) || text[^1] is ',' or '?' or ':' or '=' or '(' or '&' or '|')
        .ShouldBeEmpty();

    /// <summary>An initializer ends with a brace, too, and would be guarded as a statement.</summary>
    [Test]
    public void No_statement_is_an_initializer() => PlantedCatalogue.All.SelectMany(bug => bug.Edits)
        .Where(edit => edit.Original.EndsWith('}'))
        .Where(edit => Source(edit.File)[edit.FindIn(Source(edit.File)) + edit.Original.Length] is ';' or ',' or ')')
        .ShouldBeEmpty();

    [Test]
    public void All_bugs_fit_into_one_copy_of_the_sources()
    {
        foreach (var file in PlantedSources.ByFile(PlantedCatalogue.All))
            PlantedSources.Rewrite(Source(file.Key), file).Length.ShouldBeGreaterThan(Source(file.Key).Length);
    }

    [Test]
    public void A_statement_and_an_expression_are_guarded_each_in_its_way()
    {
        PlantedBug[] bugs = [new("one-bug", "", new PlantedEdit("f", "Sync();", ""), new PlantedEdit("f", "a < b", "a <= b")),
            new("other", "", new PlantedEdit("f", "a < b", "true"))];
        PlantedSources.Rewrite("if (a < b) Sync();", PlantedSources.ByFile(bugs)["f"])
            .ShouldBe("if ((Planted.Other ? (true) : ((Planted.OneBug ? (a <= b) : (a < b))))) if (Planted.OneBug) {  } else { Sync(); }");
    }

    [Test]
    public void A_place_that_is_gone_or_not_the_only_one_is_an_error()
    {
        PlantedBug[] bugs = [new("bug", "", new PlantedEdit("f", "Sync();", ""))];
        Should.Throw<InvalidOperationException>(() => PlantedSources.Rewrite("Write();", PlantedSources.ByFile(bugs)["f"]));
        Should.Throw<InvalidOperationException>(() => PlantedSources.Rewrite("Sync(); Sync();", PlantedSources.ByFile(bugs)["f"]));
    }

    private static string Source(string file) => File.ReadAllText(Path.Combine(SourceFiles.Root, file));

    [Test]
    public void The_changed_files_choose_the_bugs()
    {
        PlantedBug[] bugs =
        [
            new("untouched", "", new PlantedEdit("A.cs", "a", "b")),
            new("older-code", "", new PlantedEdit("B.cs", "a", "b")),
            new("newer-test", "", new PlantedEdit("C.cs", "a", "b")) { Story = "Raft.VoteTests" },
        ];
        PlantedChoice.NearestTo(["README.md", "Raft/VoteTests.cs", "B.cs"], bugs).Select(bug => bug.Name)
            .ShouldBe(["newer-test", "older-code", "untouched"]);
    }
}
