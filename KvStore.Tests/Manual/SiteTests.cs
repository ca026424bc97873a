using System.Text.RegularExpressions;
using KvStore.Tests.Processes;
using KvStore.Tests.Tidy;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Manual;

/// <summary>The site of `./build.sh docs`, as files in a browser that resolves no name.</summary>
[Slow]
[Parallelizable]
internal sealed class SiteTests
{
    private readonly string _folder = Directory.CreateTempSubdirectory("kvd-site-").FullName;
    private Chromium? _browser;

    private static string Tools => $"{SourceFiles.Root}/out/tools";

    [OneTimeSetUp]
    public void BuildSite()
    {
        if (!File.Exists($"{Tools}/lychee/bin/lychee")) Assert.Ignore("'./build.sh docs' installs mdBook and lychee");
        var build = Build(SourceFiles.Root, $"{_folder}/site");
        build.ExitCode.ShouldBe(0, $"{build}");
        _browser = new Chromium("--host-resolver-rules=MAP * ~NOTFOUND");
    }

    [OneTimeTearDown]
    public void Remove()
    {
        _browser?.Dispose();
        Directory.Delete(_folder, recursive: true);
    }

    [Test]
    public async Task The_search_has_the_right_page_among_its_first_three_results()
    {
        await using var tab = await _browser!.OpenAsync($"file://{_folder}/site/index.html");
        await tab.ClickAsync("#mdbook-search-toggle");
        var misses = new List<string>();
        foreach (var line in File.ReadLines($"{SourceFiles.Root}/KvStore.Tests/Manual/questions.tsv"))
        {
            var (question, pages) = (line.Split('\t')[0], line.Split('\t')[1]);
            await tab.FillAsync("#mdbook-searchbar", question);
            await tab.PressAsync("End");
            await tab.MentionsAsync("#mdbook-searchresults-header", $"'{question}'");
            var found = await tab.EvaluateAsync<string[]>(
                "[...document.querySelectorAll('#mdbook-searchresults a')].slice(0, 3).map(link => link.pathname)");
            if (!found.Any(page => Regex.IsMatch(page, $@"/docs/({pages})\.html$")))
                misses.Add($"{question}: {string.Join(' ', found)}");
        }

        misses.Count.ShouldBeLessThanOrEqualTo(3, string.Join('\n', misses));
    }

    [TestCase("index")]
    [TestCase("docs/how-to/configure-a-service")]
    [TestCase("docs/reference/command-line")]
    public async Task A_page_fits_a_phone(string page)
    {
        await using var tab = await _browser!.OpenAsync($"file://{_folder}/site/{page}.html");
        await tab.FitsPhonesAsync();
    }

    [TestCase("[a](missing.md)", "missing.html")]
    [TestCase("[a](operations.md#missing)", "#missing")]
    [TestCase("Type kvctl get <KEY>.", "key")]
    public void A_broken_link_or_lost_text_fails_the_build(string text, string named)
    {
        var sources = Directory.CreateDirectory($"{_folder}/{Guid.NewGuid()}").FullName;
        string[] parts = ["README.md", "CHANGELOG.md", "LICENSE", "Directory.Build.props", "docs", "packaging"];
        new ProcessRunner("cp", ["-R", "--parents", .. parts, sources]) { Directory = SourceFiles.Root }.Output();
        File.AppendAllText($"{sources}/docs/getting-started.md", $"\n{text}\n");
        var build = Build(sources, $"{sources}/site");
        build.ExitCode.ShouldNotBe(0);
        build.Error.ShouldContain(named);
        Directory.Exists($"{sources}/site").ShouldBeFalse();
    }

    private static ProcessResult Build(string sources, string site) =>
        new ProcessRunner($"{sources}/packaging/manual/build.sh", site)
        {
            Variables = { ["PATH"] = $"{Tools}/mdbook/bin:{Tools}/lychee/bin:{Environment.GetEnvironmentVariable("PATH")}" },
        }.Run();
}
