using System.Net;
using System.Net.Sockets;
using KvStore.Daemon.Config;
using KvStore.Protocol.Links;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Config;

public sealed class KvdConfigTests
{
    private string _directory = "";

    private string ConfigFile => Path.Combine(_directory, "kvd.conf");

    [SetUp]
    public void CreateDirectory() => _directory = Directory.CreateTempSubdirectory("kvd-config-").FullName;

    [TearDown]
    public void DeleteDirectory() => Directory.Delete(_directory, recursive: true);

    [Test]
    public void Without_any_source_the_defaults_hold()
    {
        var config = Load("");
        config.DataDirectory.ShouldBe("/var/lib/kvd");
        config.Listen.ShouldBe(new HostPort("0.0.0.0", 7400));
        config.Advertise.ShouldBeNull("the host finds out");
        config.MayBeOpen.ShouldBeFalse();
        config.Http.ShouldBe(new HostPort("127.0.0.1", 7401));
        config.MemTableBytes.ShouldBe(64L << 20);
        config.WalSegmentBytes.ShouldBe(64 << 20);
        config.HeartbeatMs.ShouldBe(100);
        config.TimeoutMs.ShouldBe(1000);
        config.NodeName.ShouldNotBeEmpty();
        config.Values.Select(v => v.Setting).ShouldBe(Settings.All);
        config.Values.ShouldAllBe(v => v.Origin == "default");
    }

    [Test]
    public void A_flag_wins_over_the_environment_and_that_over_the_file()
    {
        File.WriteAllText(ConfigFile, """
            # a comment
            [node]
            name = from-file
            zone = from-file
            data_dir = "/from file"
            [storage]
            MEMTABLE = 32MiB
            """);
        var config = KvdConfig.Load(new ConfigSources
        {
            File = ConfigFile,
            Environment = new Dictionary<string, string>
            {
                ["KVD_NODE__NAME"] = "from-environment",
                ["KVD_NODE__ZONE"] = "from-environment",
                ["PATH"] = "/bin",
            },
            Flags = [new("--name", "from-flag")],
        });
        config.NodeName.ShouldBe("from-flag");
        config.Zone.ShouldBe("from-environment");
        config.DataDirectory.ShouldBe("/from file");
        config.MemTableBytes.ShouldBe(32L << 20);
        OriginOf(config, Settings.NodeName).ShouldBe("--name");
        OriginOf(config, Settings.Zone).ShouldBe("KVD_NODE__ZONE");
        OriginOf(config, Settings.DataDirectory).ShouldBe(ConfigFile);
        OriginOf(config, Settings.Http).ShouldBe("default");
    }

    [Test]
    public void Variables_that_systemd_gives_to_the_service_count_too()
    {
        var variables = Path.Combine(_directory, "default");
        File.WriteAllText(variables, "# comment\nKVD_NODE__NAME=n1\n; comment\nKVD_NODE__ZONE = \"rack a\"\nKVD_STORAGE__MEMTABLE='1MiB'\nTZ=UTC\n");
        var sources = new ConfigSources { File = "/dev/null", EnvironmentFile = variables };
        Should.Throw<ConfigException>(() => KvdConfig.Load(sources))
            .Message.ShouldContain($"node.zone = \"rack a\" (from KVD_NODE__ZONE in {variables}, line 4)");
        var config = KvdConfig.Load(sources with { Environment = new Dictionary<string, string> { ["KVD_NODE__ZONE"] = "b" } });
        (config.NodeName, config.Zone, config.MemTableBytes).ShouldBe(("n1", "b", 1L << 20));
        KvdConfig.Load(sources with { EnvironmentFile = variables + "-absent" }).Zone.ShouldBe("");
    }

    [TestCase("[network]\nlistn = 127.0.0.1:7400", "network.listn", "network.listen")]
    [TestCase("[storage]\nmem_table = 1MiB", "storage.mem_table", "storage.memtable")]
    [TestCase("[node]\nlisten = 127.0.0.1:7400", "node.listen", "network.listen")]
    [TestCase("[replicaton]\ntimeot = 1s", "replicaton.timeot", "replication.timeout")]
    public void An_unknown_key_is_refused_and_the_nearest_one_named(string text, string key, string nearest) =>
        Refused(text).ShouldBe($"unknown key {key} in {ConfigFile}, line 2; did you mean {nearest}?");

    [TestCase("KVD_NETWORK__LISTN", "unknown key network.listn in KVD_NETWORK__LISTN; did you mean network.listen?")]
    [TestCase("KVD_NODE_NAME", "environment variable KVD_NODE_NAME names no key: section and key are separated by two underscores; "
        + "did you mean KVD_NODE__NAME?")]
    public void An_unknown_variable_is_refused(string name, string message) =>
        Should.Throw<ConfigException>(() => LoadVariable(name, "x")).Message.ShouldBe(message);

    [Test]
    public void Variables_of_other_programs_are_left_alone() => LoadVariable("KVD_BINARY", "/x/kvd").NodeName.ShouldNotBeEmpty();

    [TestCase("[storage]\nmemtable = 64MB", "storage.memtable = \"64MB\" (from FILE) cannot be used: it must be a size from 1MiB to 2GiB, such as 64MiB")]
    [TestCase("[storage]\nmemtable = 3GiB", "storage.memtable = \"3GiB\" (from FILE) cannot be used: it must be a size from 1MiB to 2GiB, such as 64MiB")]
    [TestCase("[storage]\nwal_segment = 1025KiB", "storage.wal_segment = \"1025KiB\" (from FILE) cannot be used: it must be a multiple of 4KiB")]
    [TestCase("[replication]\nheartbeat = 5", "replication.heartbeat = \"5\" (from FILE) cannot be used: it must be a duration from 10ms to 1m, such as 100ms")]
    [TestCase("[replication]\ntimeout = 250ms", "replication.timeout = \"250ms\" (from FILE) cannot be used: "
        + "it must be at least three times replication.heartbeat (100ms)")]
    [TestCase("[storage]\nwal_retention = 100MiB", "storage.wal_retention = \"100MiB\" (from FILE) cannot be used: "
        + "it must be at least twice storage.wal_segment (64MiB)")]
    [TestCase("[limits]\nuncommitted = 8MiB", "limits.uncommitted = \"8MiB\" (from FILE) cannot be used: "
        + "it must be at least limits.uncommitted_per_partition (32MiB)")]
    [TestCase("[network]\nmax_connections = 3", "network.max_connections = \"3\" (from FILE) cannot be used: it must be a whole number from 16 to 1000000")]
    [TestCase("[network]\ninsecure = yes", "network.insecure = \"yes\" (from FILE) cannot be used: it must be true or false")]
    [TestCase("[network]\nhttp = 127.0.0.1:7400", "network.http = \"127.0.0.1:7400\" (from FILE) cannot be used: "
        + "it must be another address than network.listen (0.0.0.0:7400)")]
    [TestCase("[node]\nname = two words", "node.name = \"two words\" (from FILE) cannot be used: it must be 1 to 64 letters, digits, dots, "
        + "hyphens or underscores")]
    public void A_wrong_value_is_refused_with_key_text_origin_and_remedy(string text, string message) =>
        Refused(text).ShouldBe(message.Replace("FILE", $"{ConfigFile}, line 2"));

    [Test]
    public void A_name_to_listen_on_is_resolved_and_advertised_as_it_was_written()
    {
        var config = LoadResolving("[network]\ninsecure = true\nlisten = n1.example:7400", "127.0.1.1", "10.0.0.1");
        config.ListenOn.ToString().ShouldBe("10.0.0.1:7400");
        config.Advertise.ToString().ShouldBe("n1.example:7400");
        using var report = new StringWriter();
        ConfigReport.Write(report, config);
        report.ToString().ShouldContain("n1.example:7400 (10.0.0.1) ");
    }

    /// <summary>
    /// Debian writes a host's own name so into /etc/hosts. But it may also have such an address until the network is up, so systemd has to try again.
    /// </summary>
    [TestCase("listen")]
    [TestCase("http")]
    public void A_name_that_only_this_host_reaches_is_no_address_for_others(string key)
    {
        var message = Should.Throw<AddressException>(() => LoadResolving($"[network]\ninsecure = true\n{key} = n1:7409", "127.0.1.1")).Message;
        message.ShouldStartWith($"network.{key} = n1:7409 (from {ConfigFile}, line 3) is 127.0.1.1 on this host");
        message.ShouldContain("0.0.0.0");
    }

    [Test]
    public void A_name_without_an_address_may_get_one_later() =>
        Should.Throw<AddressException>(() => LoadResolving("[network]\nlisten = nowhere:7400")).Message.ShouldContain("nowhere does not resolve");

    [Test]
    public void Prometheus_may_come_from_another_host_to_a_secured_node() => Load("[network]\nhttp = [::]:7401").MayBeOpen.ShouldBeFalse();

    [TestCase("127.0.0.1:1", true)]
    [TestCase("127.9.9.9:1", true)]
    [TestCase("[::1]:1", true)]
    [TestCase("localhost:1", true)]
    [TestCase("0.0.0.0:1", false)]
    [TestCase("10.1.2.3:1", false)]
    public void Only_a_node_that_others_do_not_reach_may_run_without_authentication(string address, bool mayBeOpen)
    {
        Load($"[network]\nlisten = {address}").MayBeOpen.ShouldBe(mayBeOpen);
        Load($"[network]\ninsecure = true\nlisten = {address}").MayBeOpen.ShouldBeTrue();
    }

    [Test]
    public void An_address_that_others_can_use_is_advertised()
    {
        Load("[network]\ninsecure = true\nlisten = 0.0.0.0:7400").Advertise.ShouldBeNull();
        Refused("[network]\nadvertise = 0.0.0.0:7400").ShouldContain("network.advertise");
        Load("[network]\nadvertise = kv1.example:7400").Advertise.ShouldBe(new HostPort("kv1.example", 7400));
    }

    [Test]
    public void A_file_that_is_named_must_exist_and_be_readable()
    {
        Should.Throw<ConfigException>(() => KvdConfig.Load(new ConfigSources { File = ConfigFile })).Message.ShouldContain(ConfigFile);
        Refused("[node]\nname = a\nname = b").ShouldContain(ConfigFile);
        Refused("no equals sign").ShouldContain(ConfigFile);
    }

    /// <summary>A loop of links stands for a directory that this process may not enter, because tests may run as root.</summary>
    [Test]
    public void A_file_that_is_there_and_cannot_be_reached_does_not_count_as_absent()
    {
        var closed = Path.Combine(_directory, "closed");
        File.CreateSymbolicLink(closed, closed);
        File.CreateSymbolicLink(ConfigFile, Path.Combine(_directory, "not-mounted"));
        foreach (var path in (string[])[Path.Combine(closed, "kvd.conf"), ConfigFile])
            Should.Throw<ConfigException>(() => KvdConfig.Load(new ConfigSources { DefaultFile = path }))
                .Message.ShouldStartWith($"configuration file {path} cannot be read: ");
        Should.Throw<ConfigException>(
            () => KvdConfig.Load(new ConfigSources { File = "/dev/null", EnvironmentFile = Path.Combine(closed, "default") })).Message.ShouldContain(closed);
        KvdConfig.Load(new ConfigSources { DefaultFile = Path.Combine(_directory, "absent", "kvd.conf") }).Values.ShouldAllBe(v => v.Origin == "default");
    }

    [Test]
    public void The_report_shows_every_key_with_value_and_origin()
    {
        File.WriteAllText(ConfigFile, "[node]\nname = n1\ndata_dir = /data/../kv\n");
        using var report = new StringWriter();
        ConfigReport.Write(report, KvdConfig.Load(new ConfigSources { File = ConfigFile }));
        var lines = report.ToString().Split('\n', StringSplitOptions.RemoveEmptyEntries);
        lines.Length.ShouldBe(Settings.All.Count);
        lines.ShouldContain(l => l.StartsWith("node.name ") && l.Contains("= n1 ") && l.EndsWith(ConfigFile));
        lines.ShouldContain(l => l.StartsWith("node.data_dir ") && l.Contains("= /kv ") && l.EndsWith(ConfigFile));
        lines.ShouldContain(l => l.StartsWith("network.listen ") && l.Contains("= 0.0.0.0:7400 ") && l.EndsWith(" default"));
    }

    private static string OriginOf(KvdConfig config, Setting setting) => config.Values.Single(v => v.Setting == setting).Origin;

    private static KvdConfig LoadVariable(string name, string value) =>
        KvdConfig.Load(new ConfigSources { Environment = new Dictionary<string, string> { [name] = value } });

    private KvdConfig LoadResolving(string text, params string[] addresses)
    {
        File.WriteAllText(ConfigFile, text);
        return KvdConfig.Load(new ConfigSources
        {
            File = ConfigFile,
            Resolve = _ => addresses.Length > 0 ? Array.ConvertAll(addresses, IPAddress.Parse) : throw new SocketException((int)SocketError.HostNotFound),
        });
    }

    private KvdConfig Load(string text)
    {
        File.WriteAllText(ConfigFile, text);
        return KvdConfig.Load(new ConfigSources { File = ConfigFile });
    }

    private string Refused(string text) => Should.Throw<ConfigException>(() => Load(text)).Message;
}
