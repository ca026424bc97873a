using System.Text.RegularExpressions;
using KvStore.Protocol.Client;
using KvStore.Tests.Daemon.Ctl;
using KvStore.Tests.Tidy;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Releases;

/// <summary>
/// Nothing disappears from the public API. Each release has files with the lines that <see cref="PublicApi"/> gives for its
/// assemblies. A line that begins with '#' cannot be kept as it was, for the reason above it.
/// </summary>
public sealed class ClientApiTests
{
    /// <summary>Hidden types that an application reaches through a member, and need not name. An editor still offers their members.</summary>
    private static readonly string[] s_reachedByMember = ["KvAdmin", "ScanPage", "MissingNode", "NodeList", "ConditionKind", "TraceContext", "Credentials"];

    [TestCase("f1293fbd", "api.txt", 800)]
    [TestCase("1092bb26", "api.txt", 2_000)]
    [TestCase("8182635a", "api.txt", 2_800)]
    [TestCase("55d85306", "api.txt", 2_850)]
    [TestCase("55d85306", "api-hosting.txt", 9)]
    [TestCase("55d85306", "api-core.txt", 3_800)]
    [TestCase("55d85306", "api-daemon.txt", 300)]
    [TestCase("131f7b03", "api.txt", 2_850)]
    [TestCase("131f7b03", "api-hosting.txt", 9)]
    [TestCase("131f7b03", "api-core.txt", 3_800)]
    [TestCase("131f7b03", "api-daemon.txt", 300)]
    [TestCase("6ff31de7", "api.txt", 2_850)]
    [TestCase("6ff31de7", "api-hosting.txt", 9)]
    [TestCase("6ff31de7", "api-core.txt", 3_800)]
    [TestCase("6ff31de7", "api-daemon.txt", 300)]
    [TestCase("5c2bf47b", "api.txt", 2_850)]
    [TestCase("5c2bf47b", "api-hosting.txt", 9)]
    [TestCase("5c2bf47b", "api-core.txt", 3_800)]
    [TestCase("5c2bf47b", "api-daemon.txt", 300)]
    public void Every_member_of_a_release_is_still_there(string release, string file, int atLeast)
    {
        var listed = File.ReadLines(Release.FileOf(release, file)).Where(line => line is [not '#', ..]).ToList();
        listed.Count.ShouldBeGreaterThan(atLeast);
        listed.Except(PublicApi.Of(PublicApi.Files[file])).ShouldBeEmpty("hide a former member with EditorBrowsable(Never); never remove it");
    }

    [TestCase("api-core.txt")]
    [TestCase("api-daemon.txt")]
    public void The_server_has_no_new_public_type(string file) =>
        Types(PublicApi.Of(PublicApi.Files[file])).Except(Types(File.ReadLines(Release.FileOf("55d85306", file))))
            .ShouldBeEmpty("make a new type internal, because a public one is a promise");

    /// <summary>A new public member shows up as a difference in this file, so that offering it to applications is a decision.</summary>
    [Test]
    public void The_list_of_the_visible_api_is_current() => GoldenFile.CheckAt(
        Path.Combine(SourceFiles.Root, "KvStore.Tests/Golden/client-api.txt"), string.Join('\n', PublicApi.VisibleOf(typeof(KvClient).Assembly)) + "\n");

    [Test]
    public void Only_released_types_are_public_and_hidden()
    {
        var assembly = typeof(KvClient).Assembly;
        var released = File.ReadLines(Release.FileOf("8182635a", "api.txt"));
        Types(PublicApi.Of(assembly)).Except(Types(PublicApi.VisibleOf(assembly))).Except(Types(released))
            .ShouldBeEmpty("make a new type internal, unless applications need it");
    }

    [Test]
    public void An_editor_offers_few_types() => typeof(KvClient).Assembly.GetExportedTypes().Count(PublicApi.IsVisible).ShouldBeLessThanOrEqualTo(33);

    [Test]
    public void No_visible_member_needs_a_hidden_type()
    {
        var assembly = typeof(KvClient).Assembly;
        var hidden = assembly.GetExportedTypes().Where(type => !type.IsNested && !PublicApi.IsVisible(type)).Select(type => type.Name.Split('`')[0]).ToList();
        hidden.ShouldContain("WireWriter");

        // In the line of a member, a type is followed by a name, or stands in a list of type arguments.
        var use = new Regex($@"\b({string.Join('|', hidden.Except(s_reachedByMember))})(\[\]|>|, |<| [A-Z]\w+( get| init| set|\(|$)| [a-z]\w*\??[,)])");
        PublicApi.VisibleOf(assembly).Where(line => use.IsMatch(line)).ShouldBeEmpty("hide the member too, or show the type");
    }

    private static IEnumerable<string> Types(IEnumerable<string> lines) => lines.Select(line => line.Split(' ', ':')[0]);
}
