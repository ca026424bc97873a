using System.Text.RegularExpressions;
using KvStore.Tests.Daemon.Ctl;
using KvStore.Tests.Tidy;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Docs;

public sealed partial class PerformancePageTests
{
    [TestCase("README.md")]
    [TestCase("docs/explanation/performance.md")]
    [TestCase("docs/reference/benchmarks.md")]
    public void The_figures_are_those_of_the_committed_results(string page)
    {
        var path = Path.Combine(SourceFiles.Root, page);
        var text = File.ReadAllText(path);
        GeneratedBlock().IsMatch(text).ShouldBeTrue();
        var current = GeneratedBlock().Replace(text, block => PerformancePage.Block(block.Groups[1].Value) + "\n");
        GoldenFile.CheckAt(path, current);
    }

    [Test]
    public void Each_file_of_results_names_its_release() =>
        BenchResults.Origins.Select(origin => origin[0])
            .ShouldBe(Directory.GetFiles(BenchResults.Folder, "*.jsonl").Select(Path.GetFileName), ignoreOrder: true);

    [TestCase(0.704, "0.70")]
    [TestCase(0.998, "1.0")]
    [TestCase(16_849, "17,000")]
    public void A_figure_has_two_significant_digits(double figure, string cell) =>
        PerformancePage.Cell(figure).ShouldBe(cell);

    [TestCase("""{"name":"get","ours":1}""")]
    [TestCase("""{"name":"put","ours":null}""")]
    [TestCase("""{"name":"put","ours":1,"errors":3}""")]
    public void A_missing_or_failed_measurement_is_not_published(string row) =>
        Should.Throw<ShouldAssertException>(() => new BenchResults(row).Figure("put"));

    [GeneratedRegex(@"(?<=<!-- generated: (\w+) -->\n).*?(?=<!-- end -->)", RegexOptions.Singleline)]
    private static partial Regex GeneratedBlock();
}
