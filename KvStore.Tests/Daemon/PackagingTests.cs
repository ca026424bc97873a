using System.Text.RegularExpressions;
using KvStore.Daemon.Commands;
using KvStore.Daemon.Config;
using KvStore.Tests.Processes;
using KvStore.Tests.Systemd;
using KvStore.Tests.Tidy;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon;

internal sealed partial class PackagingTests
{
    private static readonly string Root = SourceFiles.Root;

    [Test]
    public void The_configuration_file_shows_every_key_with_its_default()
    {
        var section = "";
        var shown = new List<string>();
        foreach (var line in File.ReadLines(Path.Combine(Root, "packaging/kvd.conf")))
        {
            if (SectionLine().Match(line) is { Success: true } header) section = header.Groups[1].Value;
            else if (KeyLine().Match(line) is { Success: true } key) shown.Add($"{section}.{key.Groups[1].Value} = {key.Groups[2].Value}".TrimEnd());
        }

        // The name's default is the host's, which a file cannot show.
        shown.ShouldBe(Settings.All.Select(s => $"{s.Key} = {(s == Settings.NodeName ? "" : s.Default)}".TrimEnd()));
    }

    [Test]
    public void The_configuration_file_as_shipped_is_the_default_and_each_of_its_lines_can_be_uncommented()
    {
        var shipped = File.ReadAllText(Path.Combine(Root, "packaging/kvd.conf"));
        var path = Path.GetTempFileName();
        try
        {
            File.WriteAllText(path, shipped);
            KvdConfig.Load(new ConfigSources { File = path }).Values.ShouldAllBe(v => v.Origin == "default");
            File.WriteAllText(path, KeyLine().Replace(shipped, "$1 = $2").Replace("\nname = \n", "\nname = n1\n"));
            KvdConfig.Load(new ConfigSources { File = path }).Values.ShouldAllBe(v => v.Origin == path);
        }
        finally
        {
            File.Delete(path);
        }
    }

    /// <summary>With the real executable, which writes its manuals and completions itself.</summary>
    [Test]
    [Slow]
    public void The_package_is_built_and_holds_what_it_must()
    {
        var output = Directory.CreateTempSubdirectory("kvd-package-").FullName;
        try
        {
            var package = Run("packaging/build-deb.sh", KvdBinary.Path, output).Trim();
            Path.GetFileName(package).ShouldMatch(@"^kvd_\d+\.\d+\.\d+_(amd64|arm64)\.deb$");
            Run("packaging/check-deb.sh", package).ShouldContain("contents are right");
            (string, string)[] examples = [("configure-a-service.md", "shop.service"), ("register-services.md", "/usr/local/bin/upstreams")];
            foreach (var (page, name) in examples)
            {
                Run("/bin/sh", "-c", $"dpkg-deb --fsys-tarfile {package} | tar -xO ./usr/share/doc/kvd/examples/{Path.GetFileName(name)}")
                    .ShouldBe(new HowTo(page)[name]);
            }
        }
        finally
        {
            Directory.Delete(output, recursive: true);
        }
    }

    /// <summary>As apt sees it on a host that knows the key, and nothing else of this machine.</summary>
    [Test]
    [Slow]
    public void Apt_takes_the_package_from_a_signed_repository_and_notices_a_change()
    {
        var home = Directory.CreateTempSubdirectory("kvd-apt-").FullName;
        try
        {
            var environment = new Dictionary<string, string> { ["GNUPGHOME"] = home };
            Run("/usr/bin/gpg", environment, "--batch", "--quiet", "--passphrase", "", "--quick-gen-key", "test@example.org", "ed25519", "sign", "1d");
            var package = Run("packaging/build-deb.sh", KvdBinary.Path, home).Trim();
            var repository = Path.Combine(home, "repository");
            Run("packaging/apt-repository.sh", environment, repository, "test@example.org", package);
            Directory.CreateDirectory(Path.Combine(home, "lists/partial"));
            File.WriteAllText(Path.Combine(home, "sources"), $"deb [signed-by={repository}/kvd.gpg] file:{repository} stable main\n");
            string[] apt = [
                "-o", $"Dir::Etc::sourcelist={home}/sources", "-o", "Dir::Etc::sourceparts=/none", "-o", $"Dir::State::lists={home}/lists", "-o",
                $"Dir::Cache={home}", "-o", "APT::Sandbox::User=root"];
            Should.Throw<InvalidOperationException>(() => Run("packaging/apt-repository.sh", environment, repository, "unknown@example.org", package));
            Run("/usr/bin/apt-get", [.. apt, "-o", "APT::Update::Error-Mode=any", "update"]); // What cannot be signed changes nothing.
            Run("/usr/bin/apt-cache", [.. apt, "show", "kvd"]).ShouldContain("Description: distributed key-value store");
            foreach (var index in Directory.EnumerateFiles(repository, "Packages*", SearchOption.AllDirectories)) File.AppendAllText(index, "\n");
            Directory.Delete(Path.Combine(home, "lists"), recursive: true);
            Directory.CreateDirectory(Path.Combine(home, "lists/partial"));
            Should.Throw<InvalidOperationException>(() => Run("/usr/bin/apt-get", [.. apt, "-o", "APT::Update::Error-Mode=any", "update"]))
                .Message.ShouldContain("kvd-apt-");
        }
        finally
        {
            Directory.Delete(home, recursive: true);
        }
    }

    [Test]
    public void Compose_runs_the_image_of_this_version() =>
        File.ReadAllText(Path.Combine(Root, "packaging/compose.yaml")).ShouldContain($"localhost/kvd:${{KVD_VERSION:-{Run("packaging/version.sh").Trim()}}}\n");

    [Test]
    public void The_unit_does_not_restart_what_would_fail_again()
    {
        var unit = File.ReadAllLines(Path.Combine(Root, "systemd/kvd.service"));
        unit.ShouldContain($"RestartPreventExitStatus=64 70 {ConfigException.ExitCode}");
        unit.ShouldContain($"EnvironmentFile=-{Settings.EnvironmentFile}");
        unit.ShouldContain("Type=notify");
        unit.ShouldContain("MemoryDenyWriteExecute=true");
        unit.ShouldNotContain(line => line.StartsWith("ExecReload", StringComparison.Ordinal), "settings change only with a restart");
    }

    [TestCase("kvd.service")]
    [TestCase("kvd-snapshot.service")]
    [TestCase("kvd-snapshot-incremental.service")]
    [TestCase("kvd-snapshot-copy.service")]
    [TestCase("kvd-snapshot-auto.service")]
    public void A_core_dump_holds_no_memory(string name)
    {
        var unit = File.ReadAllLines(Path.Combine(Root, "systemd", name));
        unit.ShouldContain("LimitCORE=0");
        unit.ShouldContain("CoredumpFilter=0");
    }

    /// <summary>In eastern Europe, clocks jump from 03:00 to 04:00. No populous zone changes later in the night.</summary>
    [Test]
    public void The_time_of_the_snapshot_exists_in_every_night() =>
        File.ReadAllLines(Path.Combine(Root, "systemd/kvd-snapshot.timer")).ShouldContain("OnCalendar=*-*-* 04:00:00");

    /// <summary>The node sends watchdog notifications only if the unit enables them.</summary>
    [Test]
    public void The_unit_restarts_a_node_that_hangs()
    {
        var unit = File.ReadAllLines(Path.Combine(Root, "systemd/kvd.service"));
        unit.ShouldContain("WatchdogSec=60");
        unit.ShouldContain("Restart=on-failure");
        unit.ShouldContain($"RestartForceExitStatus={DaemonCommands.ExitReplaced}");
    }

    /// <summary>dpkg may give up a removal after it has stopped the service.</summary>
    [TestCase("configure", "", "start")]
    [TestCase("configure", "0.1.0", "start")]
    [TestCase("abort-remove", "", "start")]
    [TestCase("abort-upgrade", "0.1.0", null)]
    public void A_package_that_is_installed_runs_its_service(string call, string version, string? action)
    {
        var directory = Directory.CreateTempSubdirectory("kvd-postinst-").FullName;
        try
        {
            // These are not on every host that builds the package, and must not act there.
            foreach (var tool in (string[])["getent", "deb-systemd-helper", "deb-systemd-invoke", "systemctl"])
            {
                File.WriteAllText(Path.Combine(directory, tool), $"#!/bin/sh\necho \"{tool} $*\" >> {directory}/calls\n");
                File.SetUnixFileMode(Path.Combine(directory, tool), UnixFileMode.UserRead | UnixFileMode.UserExecute);
            }

            var script = File.ReadAllText(Path.Combine(Root, "packaging/debian/postinst"));
            script.ShouldContain("[ -d /run/systemd/system ]");
            File.WriteAllText(Path.Combine(directory, "postinst"), script.Replace("/run/systemd/system", directory));
            new ProcessRunner("/bin/sh", Path.Combine(directory, "postinst"), call, version) { Variables = { ["PATH"] = directory } }.Output();
            var calls = File.Exists(Path.Combine(directory, "calls")) ? File.ReadAllLines(Path.Combine(directory, "calls")) : [];
            calls.Where(line => line.StartsWith("deb-systemd-invoke", StringComparison.Ordinal) && line.EndsWith(" kvd.service", StringComparison.Ordinal))
                .ShouldBe(action is null ? [] : [$"deb-systemd-invoke {action} kvd.service"]);
        }
        finally
        {
            Directory.Delete(directory, recursive: true);
        }
    }

    /// <summary>The package leaves the operator's timers as they are.</summary>
    [Test]
    public void The_nightly_snapshot_is_where_the_daemon_looks_for_it()
    {
        var unit = File.ReadAllText(Path.Combine(Root, "systemd/kvd-snapshot.service"));
        unit.ShouldContain($"/usr/bin/kvctl snapshot save --keep ${{KEEP}} {Settings.Snapshots.Default}\n");
        unit.ShouldContain($"StateDirectory={Path.GetFileName(Settings.Snapshots.Default)}\n");
        var install = File.ReadAllText(Path.Combine(Root, "packaging/debian/postinst"));
        install.ShouldNotContain("enable kvd-snapshot");
        install.ShouldContain("kvd-snapshot.timer kvd-snapshot-incremental.timer; do\n  if systemctl --quiet is-enabled");
    }

    private static string Run(string script, params string[] arguments) => Run(script, [], arguments);

    private static string Run(string script, Dictionary<string, string> environment, params string[] arguments)
    {
        var runner = new ProcessRunner(Path.Combine(Root, script), arguments);
        foreach (var (name, value) in environment) runner.Variables[name] = value;

        // What is in the package matters here, not its size.
        runner.Variables["DPKG_DEB_COMPRESSOR_LEVEL"] = "0";
        return runner.Output();
    }

    [GeneratedRegex(@"^\[(\w+)\]$")]
    private static partial Regex SectionLine();

    [GeneratedRegex(@"^#(\w+) =[ ]?(.*)$", RegexOptions.Multiline)]
    private static partial Regex KeyLine();
}
