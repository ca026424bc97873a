using System.Text;
using KvStore.Core.Io;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Primitives;
using KvStore.Daemon.Commands;
using KvStore.Daemon.Config;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Config;

/// <summary>kvd.conf and the environment file as people type and save them.</summary>
internal sealed class ConfigFileTests
{
    private DirectoryInfo _home = null!;

    private string FilePath => Path.Combine(_home.FullName, "kvd.conf");

    private ConfigSources AsVariables => new() { File = "/dev/null", EnvironmentFile = FilePath };

    [SetUp]
    public void Create() => _home = Directory.CreateTempSubdirectory("kvd-conf-");

    [TearDown]
    public void Delete() => _home.Delete(recursive: true);

    [TestCase("/data/kvd  # the big disk", "/data/kvd")]
    [TestCase("/data/kvd\t; the big disk", "/data/kvd")]
    [TestCase("'/data/kvd'", "/data/kvd")]
    [TestCase("\"/data/kvd\" # the \"big\"", "/data/kvd")]
    [TestCase("\"/data/disk #2\"", "/data/disk #2")]
    [TestCase("'/data/$kvd'", "/data/$kvd")]
    [TestCase("/data/kvd#1", "/data/kvd#1")]
    [TestCase("/data/o'brien's disk/a=b;c", "/data/o'brien's disk/a=b;c")]
    [TestCase("/mnt/share$/größe", "/mnt/share$/größe")]
    public void Comments_and_quotes_are_not_part_of_a_path(string written, string path)
    {
        var config = Load($"[node] # this host\ndata_dir = {written}\nsnapshots={written}\nzone = # none\n");
        (config.DataDirectory, config.SnapshotDirectory, config.Zone).ShouldBe((path, path, ""));
    }

    [TestCase("$STATE/kvd", "without variables")]
    [TestCase("\"/data/${HOST}\"", "without variables")]
    [TestCase("~/kvd", "does not expand ~")]
    [TestCase("data/kvd", "an absolute path")]
    [TestCase("“/data/kvd”", "the path alone")]
    [TestCase("/data/kvd\"", "the path alone")]
    [TestCase("/data/kvd;", "the path alone")]
    [TestCase("/data/kvd# the big disk", "the path alone")]
    [TestCase("/data/kvd // the big disk", "the path alone")]
    [TestCase("/data/big\\ disk", "the path alone")]
    [TestCase("/data/\u001b[0m", "without control characters")]
    public void A_path_that_is_not_meant_as_it_stands_is_refused(string written, string cause)
    {
        var message = Refused($"[node]\n\ndata_dir = {written}");
        message.ShouldStartWith("node.data_dir = ");
        message.ShouldContain($"(from {FilePath}, line 3)");
        message.ShouldContain(cause);
        message.ShouldNotContain('\u001b');
    }

    [TestCase("{0}/kvd # disk", "kvd # disk")]
    [TestCase("{0}/$kvd", "$kvd")]
    [TestCase("{1}/kvd", "kvd")]
    public void A_node_keeps_the_directory_that_an_earlier_release_gave_it(string written, string name)
    {
        var directory = MakeDataDirectory(name);
        var relative = Path.GetRelativePath(Environment.CurrentDirectory, _home.FullName);
        Load($"[node]\ndata_dir = {written.Replace("{0}", _home.FullName).Replace("{1}", relative)}").DataDirectory.ShouldBe(directory);
    }

    [Test]
    public void Of_two_directories_with_data_neither_is_guessed()
    {
        var (meant, misread) = (MakeDataDirectory("kvd"), MakeDataDirectory("kvd # disk"));
        Refused($"[node]\ndata_dir = {misread}").ShouldContain($"\"{misread}\" is in use, too");
        Load($"[node]\ndata_dir = \"{misread}\"").DataDirectory.ShouldBe(misread);
        Load($"[node]\ndata_dir = \"{meant}\"").DataDirectory.ShouldBe(meant);
    }

    [TestCase("[node]\nname: n1", "line 2: \"name: n1\" is not a setting")]
    [TestCase("[node\nname = n1", "line 1: \"[node\" is not a section")]
    [TestCase("[node]\nname = 'n1", "line 2: \"name = 'n1\" has no closing quote")]
    [TestCase("[node]\r\nname = a\r\n\r\n[Node]\r\nNAME = b", "line 5: \"NAME = b\" repeats the key of line 2")]
    [TestCase("memtable = 1MiB", "line 1; did you mean storage.memtable? It belongs below the line [storage]")]
    [TestCase("[network]\nhttp_hosts = a.example:7401", "line 2) cannot be used: it must be host names without ports")]
    [TestCase("[storage]\nscrub_interval = 9000h", "line 2) cannot be used: it must be a duration from 1s to 365d, such as 7d")]
    public void A_refusal_names_line_and_cause(string text, string said) => Refused(text).ShouldContain($"{FilePath}, {said}");

    [TestCase("720h")]
    [TestCase("30d")]
    public void A_month_is_a_duration(string month)
    {
        var options = RunCommand.OptionsOf(Load($"[storage]\nscrub_interval = {month}\n[replication]\ndead_node_timeout = {month}"));
        (options.ScrubIntervalMs, options.DeadNodeTimeoutMs).ShouldBe((2_592_000_000, 2_592_000_000));
    }

    [TestCase("True", true)]
    [TestCase("FALSE", false)]
    public void The_case_of_a_switch_does_not_matter(string text, bool value) => Load($"[network]\ninsecure = {text}").Insecure.ShouldBe(value);

    [Test]
    public void Host_names_are_a_list() => Load("[network]\nhttp_hosts = a.example, b.example").HttpHosts.ShouldBe(["a.example", "b.example"]);

    [TestCase("utf-8")]
    [TestCase("utf-16")]
    [TestCase("utf-16BE")]
    public void A_byte_order_mark_names_the_encoding(string encoding) =>
        Load("[node]\r\ndata_dir = /größe\r\n", Encoding.GetEncoding(encoding)).DataDirectory.ShouldBe("/größe");

    [Test]
    public void Other_encodings_are_refused_where_they_would_change_a_value()
    {
        Load("# größe\n[node]\nname = n1", Encoding.Latin1).NodeName.ShouldBe("n1");
        Refused("[node]\ndata_dir = /größe", Encoding.Latin1).ShouldContain("line 2) cannot be used: it must be UTF-8 text");
        Refused("[audit]\nprefixes = größe/", Encoding.Latin1).ShouldContain("it must be UTF-8 text");
        Refused("[node]", new UnicodeEncoding(bigEndian: false, byteOrderMark: false)).ShouldContain("line 1 has a zero byte");
    }

    [Test]
    public void Truncated_UTF_16_is_refused_even_within_a_comment()
    {
        File.WriteAllBytes(FilePath, Encoding.Unicode.GetBytes("\uFEFF[node]\n# the name")[..^1]);
        Should.Throw<ConfigException>(() => KvdConfig.Load(new ConfigSources { File = FilePath }))
            .Message.ShouldContain("is truncated");
    }

    [Test]
    public void Variables_in_UTF_16_are_refused_because_systemd_cannot_read_them()
    {
        File.WriteAllText(FilePath, "KVD_NODE__ZONE=a\n", Encoding.Unicode);
        Should.Throw<ConfigException>(() => KvdConfig.Load(AsVariables)).Message.ShouldContain("Save it as UTF-8");
    }

    [Test]
    public void An_endless_file_is_refused()
    {
        foreach (var sources in (ConfigSources[])[new() { File = "/dev/zero" }, AsVariables with { EnvironmentFile = "/dev/zero" }])
            Should.Throw<ConfigException>(() => KvdConfig.Load(sources)).Message.ShouldContain("/dev/zero cannot be read: it is larger than 1 MiB");
    }

    [TestCase("{0}")]
    [TestCase("{0} = 1")]
    [TestCase("[{0}]\nname = n1")]
    [TestCase("[node]\nname = {0}")]
    [TestCase("[node]\ndata_dir = /{0}")]
    public void A_long_line_is_not_repeated_whole(string text) => Refused(text.Replace("{0}", new string('x', 900_000))).Length.ShouldBeLessThan(400);

    [Test]
    public void A_lock_of_another_user_does_not_keep_kvd_from_starting()
    {
        File.WriteAllText(FilePath, "[node]\nname = n1");
        using var locked = new FileStream(FilePath, FileMode.Open, FileAccess.Read, FileShare.None);
        KvdConfig.Load(AsVariables with { File = FilePath }).NodeName.ShouldBe("n1");
    }

    [TestCase("export KVD_NODE__ZONE=a")]
    [TestCase("\uFEFFKVD_NODE__ZONE=a")]
    [TestCase("KVD_NODE__ZONE a")]
    public void A_variable_that_systemd_ignores_is_reported(string line)
    {
        File.WriteAllText(FilePath, $"{line}\nKVD_NODE__DATA_DIR=/big\\ disk\n");
        var config = KvdConfig.Load(AsVariables);
        (config.Zone, config.DataDirectory).ShouldBe(("", "/big disk"));
        config.Warnings.ShouldHaveSingleItem().ShouldStartWith($"{FilePath}, line 1: systemd ignores ");
    }

    /// <summary>systemd knows neither comments behind a value nor variables in it.</summary>
    [TestCase("/data/kvd # the big disk")]
    [TestCase("$STATE/kvd")]
    public void A_variable_with_shell_syntax_is_refused(string text)
    {
        var sources = new ConfigSources { File = "/dev/null", Environment = new Dictionary<string, string> { ["KVD_NODE__DATA_DIR"] = text } };
        Should.Throw<ConfigException>(() => KvdConfig.Load(sources)).Message.ShouldContain("(from KVD_NODE__DATA_DIR)");
    }

    [Test]
    public void A_flag_may_name_a_relative_directory() =>
        KvdConfig.Load(new ConfigSources { File = "/dev/null", Flags = [new("--data-dir", "n #1")] }).DataDirectory.ShouldBe(Path.GetFullPath("n #1"));

    private string MakeDataDirectory(string name)
    {
        var directory = _home.CreateSubdirectory(name).FullName;
        NodeIdentity.Open(new OsFileSystem(), directory, new Prng(1));
        return directory;
    }

    private KvdConfig Load(string text, Encoding? encoding = null)
    {
        File.WriteAllText(FilePath, text, encoding ?? new UTF8Encoding());
        return KvdConfig.Load(new ConfigSources { File = FilePath });
    }

    private string Refused(string text, Encoding? encoding = null) => Should.Throw<ConfigException>(() => Load(text, encoding)).Message;
}
