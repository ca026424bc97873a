using KvStore.Tests.Processes;
using KvStore.Tests.Systemd;
using KvStore.Tests.Tidy;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Packaging;

/// <summary>No package of this machine is known to rpm, so every installation here needs --nodeps.</summary>
[TestFixture]
[Parallelizable]
[Slow]
internal sealed class RpmTests
{
    /// <summary>What is in the package matters here, not its size.</summary>
    private const string Build = "KVD_RPM_PAYLOAD=w1.gzdio packaging/build-rpm.sh";

    private readonly string _directory = Directory.CreateTempSubdirectory("kvd-rpm-").FullName;
    private string _package = null!;

    [OneTimeSetUp]
    public void BuildPackage()
    {
        if (File.Exists($"{KvdBinary.Path}.dll")) Assert.Ignore("the rpm needs a native kvd: run ./build.sh test --slow");
        _package = Shell.Local.Run($"{Build} '{KvdBinary.Path}' {_directory}");
    }

    [OneTimeTearDown]
    public void Delete() => Directory.Delete(_directory, recursive: true);

    [Test]
    public void Rpmlint_finds_no_error()
    {
        Path.GetFileName(_package).ShouldMatch(@"^kvd-\d+\.\d+\.\d+-1\.(x86_64|aarch64)\.rpm$");
        Shell.Local.Run($"packaging/check-rpm.sh {_package}").ShouldContain("rpmlint found no errors");
    }

    [Test]
    public void Another_build_has_the_same_bytes()
    {
        var again = Shell.Local.Run($"umask 077; TZ=Asia/Tokyo {Build} '{KvdBinary.Path}' {_directory}/again");
        Shell.Local.Run($"cmp {_package} {again}");
    }

    /// <summary>An empty root has no shell for the scriptlets.</summary>
    [Test]
    public void It_installs_into_an_empty_root_and_leaves_no_file_behind()
    {
        if (!Environment.IsPrivilegedProcess) Assert.Ignore("rpm --root needs root");
        var root = Path.Combine(_directory, "root");
        var rpm = $"rpm --root {root} --dbpath /database --nodeps --noscripts";
        Shell.Local.Run($"{rpm} --install {_package}");
        Shell.Local.Run($"{rpm} --verify kvd");
        Shell.Local.Run($"cmp '{KvdBinary.Path}' {root}/usr/bin/kvd; cmp '{KvdBinary.Ctl}' {root}/usr/bin/kvctl");
        Shell.Local.Run($"diff -r {SourceFiles.Root}/systemd {root}/usr/lib/systemd/system");
        Shell.Local.Run($"{rpm} --erase kvd");
        Shell.Local.Run($"cd {root}; find . -path ./database -prune -o -name '*kv[dc]*' -print").ShouldBeEmpty();
    }

    [Test]
    public void Under_systemd_it_starts_the_node_leaves_it_running_in_an_upgrade_and_keeps_its_data()
    {
        if (SystemdCluster.BlockedReason() is { } reason) Assert.Ignore(reason);
        const string Rpm = "rpm --dbpath /var/lib/rpm --nodeps";
        const string Pid = "systemctl show --property MainPID --value kvd";
        using var cluster = new SystemdCluster();
        cluster.Form();
        var host = cluster.Hosts[0];
        host.Run("kvctl put hello world");
        host.UninstallKvd();
        host.CopyIn(_package, "/tmp/kvd.rpm");

        host.Run($"{Rpm} --install /tmp/kvd.rpm");
        host.Run("systemctl is-enabled kvd; systemctl is-active kvd").ShouldBe("enabled\nactive");
        host.Try("systemctl is-enabled kvd-snapshot.timer").Out.ShouldBe("disabled\n");
        host.Run("systemctl is-active kvd-snapshot-auto.timer");
        var pid = host.Run(Pid);
        host.Run($"stat -c %U:%G /proc/{pid} /var/lib/kvd").ShouldBe("kvd:kvd\nkvd:kvd");
        host.Run("kvctl cluster status --wait 50s");
        host.Run("kvctl get hello").ShouldBe("world");

        // Unlike --upgrade --force, this also runs the old package's scriptlets, as an upgrade does.
        host.Run($"echo '# changed' >> /etc/kvd/kvd.conf; {Rpm} --reinstall /tmp/kvd.rpm");
        host.Run(Pid).ShouldBe(pid);
        host.Run("systemctl is-enabled kvd; tail -n 1 /etc/kvd/kvd.conf").ShouldBe("enabled\n# changed");

        host.Run($"{Rpm} --erase kvd").ShouldContain("the data in /var/lib/kvd is kept");
        host.Run($"test ! -e /proc/{pid}; test ! -e /run/kvd; test -s /var/lib/kvd/cluster; getent passwd kvd");
        host.Run("find /etc/systemd -name 'kvd*'").ShouldBeEmpty();
    }
}
