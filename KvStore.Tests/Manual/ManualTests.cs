using System.Text.RegularExpressions;
using KvStore.Tests.Systemd;
using KvStore.Tests.Tidy;
using NUnit.Framework;
using Shouldly;
using static KvStore.Tests.Manual.Examples;

namespace KvStore.Tests.Manual;

/// <summary>The manual against the code: its examples compile, and what the product cites exists.</summary>
internal sealed partial class ManualTests
{
    /// <summary>Everything that reaches a user and may cite the manual.</summary>
    private static IEnumerable<string> Shipped =>
        SourceFiles.With(".cs").Where(file => file.Project != "KvStore.Tests").Select(file => file.Text)
            .Concat(FilesIn("packaging").Concat(FilesIn("systemd")).Select(File.ReadAllText));

    [TestCase("packaging/nuget/README.md", nameof(ClientExamples.FirstProgram))]
    [TestCase("docs/getting-started.md", nameof(ClientExamples.FirstProgram))]
    [TestCase(Guide, nameof(ClientExamples.UseTheClient))]
    public void The_examples_of_a_page_are_the_body_of_a_compiled_method(string page, string method)
    {
        var source = Read("KvStore.Tests/Manual/ClientExamples.cs");
        var body = source.Split($" Task {method}(")[1].Split("\n    {\n")[1].Split("\n    }\n")[0];
        var (usings, statements, types) = ProgramOf(page);

        statements.ShouldBe(Lines(body));
        usings.Concat(types).ShouldBeSubsetOf(Lines(source));
    }

    [Test]
    public void The_fixture_of_the_guide_is_a_compiled_file() => Lines(Fixture).ShouldBe(LinesOf("KvdFixture.cs"));

    [Test]
    public void The_key_ring_of_the_guide_is_a_compiled_file() => Lines(KeyRing).ShouldBe(LinesOf("KvdKeyRing.cs"));

    [Test]
    public void The_patterns_are_parts_of_a_compiled_file()
    {
        var source = string.Join('\n', LinesOf("Patterns.cs"));
        var blocks = BlocksOf(Read("docs/how-to/patterns.md"), "csharp");
        blocks.Length.ShouldBe(6);
        foreach (var block in blocks) source.ShouldContain(string.Join('\n', Lines(block)), Case.Sensitive);
    }

    [TestCase("monitor.md", "token create prometheus --role monitor > prometheus.token")]
    [TestCase("move-from-etcd.md", "token create shop --prefix '{etcd}/shop/' > shop.token")]
    [TestCase("run-patroni.md", "token create patroni --prefix '{etcd}/service/' > patroni.token")]
    public void The_shared_recipe_creates_the_token_of_a_guide(string page, string command) =>
        new HowTo(page).Credentials().ShouldContain(command);

    /// <summary>By default, etcdctl asks port 2379 of its own host, where kvd may listen instead of etcd.</summary>
    [Test]
    public void Each_script_tells_etcdctl_which_store_to_ask()
    {
        var calls = Directory.GetFiles(Path.Combine(SourceFiles.Root, "docs"), "*.md", SearchOption.AllDirectories)
            .SelectMany(page => BlocksOf(File.ReadAllText(page), "sh")).SelectMany(block => block.Split('\n'))
            .Where(line => line.Contains("etcdctl ", StringComparison.Ordinal)).ToList();
        calls.ShouldNotBeEmpty();
        calls.Where(line => !line.Contains("etcdctl --endpoints ", StringComparison.Ordinal)).ShouldBeEmpty();
    }

    [Test]
    public void Cited_pages_exist()
    {
        var cited = Cited(CitedPage());
        cited.ShouldContain("docs/operations.md");
        cited.Where(page => !File.Exists(Path.Combine(SourceFiles.Root, page))).ShouldBeEmpty();
    }

    /// <summary>An upgrade keeps the kvd.conf of the last release, with the heading that it cites.</summary>
    [Test]
    public void The_index_has_every_cited_heading()
    {
        string[] released = ["Snapshots"];
        var index = Lines(Read("docs/operations.md"));
        CitedHeading().Match("see 'Snapshots' in docs/operations.md.").Groups["name"].Value.ShouldBe("Snapshots");
        Cited(CitedHeading()).Union(released).Where(heading => !index.Contains($"## {heading}")).ShouldBeEmpty();
    }

    private static IEnumerable<string> LinesOf(string file) =>
        Lines(Read($"KvStore.Tests/Manual/{file}")).Where(line => !line.StartsWith("namespace ", StringComparison.Ordinal));

    private static List<string> Cited(Regex citation) =>
        [.. Shipped.SelectMany(text => citation.Matches(text)).Select(match => match.Groups["name"].Value).Distinct()];

    private static string[] FilesIn(string folder) => Directory.GetFiles(Path.Combine(SourceFiles.Root, folder), "*", SearchOption.AllDirectories);

    [GeneratedRegex(@"(?<name>docs/[\w/-]+\.md)")]
    private static partial Regex CitedPage();

    [GeneratedRegex(@"'(?<name>[\w ]+)' in docs/operations\.md|docs/operations\.md, '(?<name>[\w ]+)'")]
    private static partial Regex CitedHeading();
}
