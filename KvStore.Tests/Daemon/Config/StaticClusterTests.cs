using System.Text;
using KvStore.Daemon.Config;
using KvStore.Daemon.Ctl.Diagnose.Doctor;
using KvStore.Protocol.Links;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Config;

/// <summary>The section [cluster], and its secret file.</summary>
internal sealed class StaticClusterTests
{
    private static readonly byte[] s_secret = [.. Enumerable.Range(1, 32).Select(number => (byte)(7 * number))];
    private static readonly string s_hex = Convert.ToHexStringLower(s_secret);

    private string _directory = "";

    private string SecretPath => Path.Combine(_directory, SecretFile.CredentialName);

    [SetUp]
    public void MakeDirectory() => _directory = Directory.CreateTempSubdirectory("kvd-test-").FullName;

    [TearDown]
    public void DeleteDirectory() => Directory.Delete(_directory, recursive: true);

    [Test]
    public void Order_case_and_the_default_port_do_not_change_the_list()
    {
        Load("Host2, host1:7400 fd00::1,[fd00::2]:7500").Members.ShouldBe(["[fd00::1]:7400", "[fd00::2]:7500", "host1:7400", "host2:7400"]);
        Load("a b c", ("KVD_NETWORK__LISTEN", "0.0.0.0:7500")).Members[0].ShouldBe("a:7500");
    }

    [Test]
    public void Nodes_on_different_ports_read_the_same_list([Values(7400, 7410)] int port)
    {
        Load("a:7410, b, c", ("KVD_NETWORK__LISTEN", $"0.0.0.0:{port}")).Members.ShouldBe(["a:7410", "b:7400", "c:7400"]);
        Load("fd00::1, fd00::2, c", ("KVD_NETWORK__LISTEN", $"0.0.0.0:{port}")).Members[0].ShouldBe($"[fd00::1]:{port}", "an IPv6 address is no port");
    }

    [Test]
    public void The_report_shows_the_members_as_they_were_understood()
    {
        var variables = new Dictionary<string, string> { ["KVD_CLUSTER__MEMBERS"] = "fd00::1:7400, A.example.org., b" };
        using var report = new StringWriter();
        ConfigReport.Write(report, KvdConfig.Load(new() { DefaultFile = "/nonexistent", Environment = variables }));
        report.ToString().ShouldContain("= [fd00::1:7400]:7400, a.example.org.:7400, b:7400 ");
    }

    [TestCase("a, b", "a list of 3 to 100 nodes")]
    [TestCase("a, b, A:7400", "it has a:7400 twice")]
    [TestCase("a, b, http://c:7400", "'http://c:7400' is neither")]
    [TestCase("a=10.0.0.1, b, c", "'a=10.0.0.1' is neither")]
    [TestCase("a, b, 0.0.0.0", "'0.0.0.0' is neither")]
    [TestCase("a, b, 10.0.3", "'10.0.3' is neither")]
    [TestCase("a, b, c..", "'c..' is neither")]
    [TestCase("a, b, c:0", "'c:0' is neither")]
    public void A_wrong_list_is_refused(string members, string reason) => Should.Throw<ConfigException>(() => Load(members)).Message.ShouldContain(reason);

    [Test]
    public void The_other_settings_are_checked()
    {
        Should.Throw<ConfigException>(() => Load("", ("KVD_CLUSTER__SECRET_FILE", "/a"))).Message.ShouldContain("set together with cluster.members");
        Should.Throw<ConfigException>(() => Load("a b c", ("KVD_CLUSTER__PARTITIONS", "100"))).Message.ShouldContain("a power of two");
    }

    [Test]
    public void The_setting_wins_over_a_credential_and_that_over_the_default()
    {
        Load("a b c", ("CREDENTIALS_DIRECTORY", _directory)).SecretPath.ShouldBe("/etc/kvd/cluster.secret");
        Save(Encoding.ASCII.GetBytes(s_hex));
        Load("a b c", ("CREDENTIALS_DIRECTORY", _directory)).SecretPath.ShouldBe(SecretPath);
        Load("a b c", ("CREDENTIALS_DIRECTORY", _directory), ("KVD_CLUSTER__SECRET_FILE", "/a")).SecretPath.ShouldBe("/a");
    }

    [Test]
    public void A_secret_is_read_as_editors_and_vaults_save_it()
    {
        string[] texts = [s_hex, $"{s_hex}\n", $"  {s_hex.ToUpperInvariant()}\r\n\r\n", $"{Convert.ToBase64String(s_secret)}\n"];
        foreach (var text in texts.Append($"# of production\r\n{s_hex} # since May\n#{s_hex}"))
        {
            foreach (var encoding in (Encoding[])[new UTF8Encoding(false), new UTF8Encoding(true), Encoding.Unicode])
            {
                Save([.. encoding.GetPreamble(), .. encoding.GetBytes(text)]);
                SecretFile.Read(SecretPath).ShouldBe(s_secret);
            }
        }
    }

    [TestCase("", "has 0 bytes")]
    [TestCase("0123456789abcdef", "has 8 bytes")]
    [TestCase("correct horse battery staple!", "64 hexadecimal digits")]
    [TestCase("0000000000000000000000000000000000000000000000000000000000000001", "not random")]
    [TestCase("ffffffffff05060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f", "not random")]
    public void A_weak_secret_is_refused_and_not_repeated(string text, string reason)
    {
        Save(Encoding.ASCII.GetBytes(text));
        var problem = SecretFile.ProblemOf(SecretPath).ShouldNotBeNull();
        problem.ShouldContain(reason);
        if (text.Length > 0) problem.ShouldNotContain(text);
    }

    [Test]
    public void Doctor_finds_a_secret_that_is_outdated_or_readable()
    {
        using var key = TlsKey.Of(s_secret);
        Diagnosis.OfSecret(SecretPath, key.Pin).ShouldBeEmpty();
        Save(Encoding.ASCII.GetBytes(s_hex));
        Diagnosis.OfSecret(SecretPath, key.Pin).ShouldBeEmpty();
        Diagnosis.OfSecret(SecretPath, new KeyPin(1, 2)).ShouldHaveSingleItem().What.ShouldContain("has another secret than the cluster");
        File.SetUnixFileMode(SecretPath, UnixFileMode.UserRead | UnixFileMode.OtherRead);
        Diagnosis.OfSecret(SecretPath, key.Pin).ShouldHaveSingleItem().Advice.ShouldContain("all users may read it");
    }

    private static StaticCluster Load(string members, params (string Name, string Value)[] more) => KvdConfig.Load(new ConfigSources
    {
        DefaultFile = "/nonexistent/kvd.conf",
        Environment = more.Append(("KVD_CLUSTER__MEMBERS", members)).ToDictionary(),
    }).Cluster!;

    private void Save(byte[] bytes)
    {
        File.WriteAllBytes(SecretPath, bytes);
        File.SetUnixFileMode(SecretPath, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.GroupRead);
    }
}
