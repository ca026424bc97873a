using System.Text.RegularExpressions;
using KvStore.Protocol.Client;
using KvStore.Tests.Daemon.Ctl;
using KvStore.Tests.Tidy;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Releases;

/// <summary>What the .NET client offers to applications changes only on purpose.</summary>
public sealed class ClientApiTests
{
    /// <summary>Hidden types that an application reaches through a member, and need not name. An editor still offers their members.</summary>
    private static readonly string[] s_reachedByMember = ["KvAdmin", "ScanPage", "MissingNode", "NodeList", "ConditionKind", "TraceContext", "Credentials"];

    /// <summary>A new public member shows up as a difference in this file, so that offering it to applications is a decision.</summary>
    [Test]
    public void The_list_of_the_visible_api_is_current() => GoldenFile.CheckAt(
        Path.Combine(SourceFiles.Root, "KvStore.Tests/Golden/client-api.txt"), string.Join('\n', PublicApi.VisibleOf(typeof(KvClient).Assembly)) + "\n");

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
}
