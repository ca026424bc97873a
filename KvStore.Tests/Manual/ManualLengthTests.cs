using KvStore.Tests.Tidy;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Manual;

/// <summary>A guide is one task. Rules and edge cases belong in docs/reference, which has no limit.</summary>
internal sealed class ManualLengthTests
{
    private const int WordsOfManual = 27_000;
    private const int WordsOfGuide = 1_000;

    [Test]
    public void Guides_runbooks_and_explanations_are_short_together()
    {
        string[] folders = ["how-to", "runbooks", "explanation"];
        folders.SelectMany(PagesIn).Sum(Words).ShouldBeLessThanOrEqualTo(WordsOfManual);
    }

    [Test]
    public void The_readme_is_short() => Words(Path.Combine(SourceFiles.Root, "README.md")).ShouldBeLessThanOrEqualTo(900);

    /// <summary>The guide of the C# client is exempt, because its examples form one program.</summary>
    [Test]
    public void Each_guide_is_short()
    {
        var guides = PagesIn("how-to").Where(page => Path.GetFileName(page) != Path.GetFileName(Examples.Guide));
        guides.Where(page => Words(page) > WordsOfGuide).ShouldBeEmpty();
    }

    private static string[] PagesIn(string folder) =>
        Directory.GetFiles(Path.Combine(SourceFiles.Root, "docs", folder), "*.md");

    /// <summary>Counts as `wc -w` does.</summary>
    private static int Words(string page) =>
        File.ReadAllText(page).Split([' ', '\t', '\n'], StringSplitOptions.RemoveEmptyEntries).Length;
}
