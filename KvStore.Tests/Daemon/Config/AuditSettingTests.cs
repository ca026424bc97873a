using System.Text;
using KvStore.Daemon.Config;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Config;

internal sealed class AuditSettingTests
{
    [TestCase("b/, {a}/", "b/|{a}/")]
    [TestCase("a/x,a/ a/", "a/")]
    [TestCase("a/, *", "")]
    public void Only_the_widest_prefixes_count(string text, string prefixes) =>
        Read(text).Prefixes.Select(prefix => Encoding.UTF8.GetString(prefix)).ShouldBe(prefixes.Split('|'));

    [TestCase("secrets/*")]
    [TestCase("'a/', 'b/'")]
    public void What_would_match_no_key_is_refused(string text) =>
        Should.Throw<ConfigException>(() => Read(text)).Message.ShouldContain("without * or quotes");

    [Test]
    public void Nodes_differ_only_if_they_audit_other_keys()
    {
        Read("b/, a/, a/x").Digest.ShouldBe(Read("a/,b/").Digest);
        Read("").Digest.ShouldBe(0U);
        ((string[])["", "*", "a/,b/", "a/b/"]).Select(text => Read(text).Digest).ShouldBeUnique();
    }

    private static AuditSetting Read(string text) => AuditSetting.Of(new(Settings.AuditPrefixes, text, "a test"));
}
