using KvStore.Core.Io;
using KvStore.Core.Ring;
using KvStore.Daemon.Config;
using KvStore.Daemon.Membership.Lifecycle;
using KvStore.Tests.Simulation;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Membership;

internal sealed class PreferredAddressesTests
{
    private KvdConfig _config = null!;

    [SetUp]
    public void CreateDirectory() => _config = KvdConfig.Load(new ConfigSources
    {
        File = "/dev/null",
        Flags = [new("--data-dir", Directory.CreateTempSubdirectory("kvd-names-").FullName)],
    });

    [TearDown]
    public void DeleteDirectory() => Directory.Delete(_config.DataDirectory, recursive: true);

    [TestCase("10.0.0.9:1", false, "10.0.0.1:1 kv1.test:1")]
    [TestCase("10.0.0.9:1", true, "")]
    [TestCase("10.0.0.1:1", false, "")]
    [TestCase("other.test:1", false, "")]
    public void Only_a_fallback_address_is_given_up_for_a_free_entry(string address, bool isAdvertised, string expected)
    {
        var listed = new StaticCluster(["10.0.0.1:1", "kv1.test:1", "kv2.test:1"], "/none", 0);
        _config = _config with { Cluster = listed, IsAdvertiseGiven = isAdvertised };
        string.Join(' ', CandidatesAt(address)).ShouldBe(expected);
        Restarted().Hosts.ShouldBe(["10.0.0.1", "kv1.test", "kv2.test"]);
    }

    [Test]
    public void A_lost_name_outlasts_restarts_and_further_moves_until_it_returns()
    {
        Restarted().OnMissing("kv1.test:1");
        Restarted().OnReached("10.0.0.8:1");
        Restarted().OnMissing("10.0.0.8:1");
        CandidatesAt("[fd00::9]:1").ShouldBe(["kv1.test:1"]);
        Restarted().OnReached("kv1.test:1");
        Restarted().Hosts.ShouldBeEmpty();
    }

    [TestCase("")]
    [TestCase("\0\0\0")]
    [TestCase("/srv/a.sock")]
    public void A_corrupt_file_is_ignored(string text)
    {
        File.WriteAllText(Path.Combine(_config.DataDirectory, "lost-name"), text);
        CandidatesAt("10.0.0.9:1").ShouldBeEmpty();
    }

    private PreferredAddresses Restarted() => new(new OsFileSystem(), _config);

    private string[] CandidatesAt(string address)
    {
        var self = SimCluster.Member(1) with { Address = address };
        var other = SimCluster.Member(2) with { Address = "KV2.test:1" };
        return Restarted().CandidatesFor(self, Topology.Form(1, 16, [self, other, SimCluster.Member(3)]));
    }
}
