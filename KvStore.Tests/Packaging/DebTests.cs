using KvStore.Tests.Processes;
using KvStore.Tests.Systemd;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Packaging;

/// <summary>The host's dpkg knows no other package, so the installation needs --force-depends.</summary>
[TestFixture]
[Parallelizable]
[Slow]
internal sealed class DebTests
{
    private readonly string _directory = Directory.CreateTempSubdirectory("kvd-deb-").FullName;

    [OneTimeTearDown]
    public void Delete() => Directory.Delete(_directory, recursive: true);

    [Test]
    public void Under_systemd_it_starts_the_node_leaves_it_running_in_an_upgrade_and_keeps_its_data()
    {
        const string Install = "dpkg --force-depends --install /tmp/kvd.deb";
        const string Pid = "systemctl show --property MainPID --value kvd";
        if (File.Exists($"{KvdBinary.Path}.dll")) Assert.Ignore("the .deb needs a native kvd");
        if (SystemdCluster.BlockedReason() is { } reason) Assert.Ignore(reason);
        using var cluster = new SystemdCluster();
        cluster.Boot(hosts: 1);
        var host = cluster.Hosts[0];
        var build = $"DPKG_DEB_COMPRESSOR_TYPE=none packaging/build-deb.sh '{KvdBinary.Path}' {_directory}";
        host.CopyIn(Shell.Local.Run(build), "/tmp/kvd.deb");
        host.UninstallKvd();

        // A container image has a policy that starts no service. This removes it only from the host's overlay.
        host.Run($"rm -f /usr/sbin/policy-rc.d; mkdir /var/lib/dpkg; {Install}");
        host.Run("systemctl is-enabled kvd; systemctl is-active kvd").ShouldBe("enabled\nactive");
        host.Run("systemctl is-active kvd-snapshot-auto.timer");
        var pid = host.Run(Pid);
        host.Run($"stat -c %U:%G /proc/{pid} /var/lib/kvd").ShouldBe("kvd:kvd\nkvd:kvd");

        // This comes first, because the node restarts by itself some seconds after its program was replaced.
        host.Run($"echo '# changed' >> /etc/kvd/kvd.conf; echo data > /var/lib/kvd/marker; {Install}");
        host.Run($"{Pid}; tail -n 1 /etc/kvd/kvd.conf").ShouldBe($"{pid}\n# changed");

        // Release 0.7.0 has started its node without the timer.
        host.Run($"systemctl stop kvd-snapshot-auto.timer; {Install}; systemctl is-active kvd-snapshot-auto.timer");
        host.Run($"systemctl stop kvd-snapshot-auto.timer; systemctl mask kvd-snapshot-auto.timer; {Install}");
        host.Try("systemctl is-active kvd-snapshot-auto.timer").Out.ShouldBe("inactive\n");
        host.Run("systemctl unmask kvd-snapshot-auto.timer");

        host.Run($"pid=$({Pid}); dpkg --remove kvd; test ! -e /proc/$pid; test -s /etc/kvd/kvd.conf");
        host.Run("dpkg --purge kvd").ShouldContain("the data in /var/lib/kvd is kept");
        host.Run("test -s /var/lib/kvd/marker; find /etc -name 'kvd*'").ShouldBeEmpty();
    }
}
