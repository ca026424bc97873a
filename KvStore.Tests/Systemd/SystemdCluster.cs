using System.Diagnostics;
using KvStore.Tests.Chaos.Nodes;
using KvStore.Tests.Harness;
using KvStore.Tests.Processes;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Systemd;

/// <summary>Three hosts on a network of their own, which form a secured cluster as docs/how-to/install.md describes.</summary>
internal sealed class SystemdCluster : IDisposable
{
    private const int Size = 3;

    /// <summary>Keeps the network namespace of the bridge until its input ends.</summary>
    private readonly Process _switch = Process.Start(
        new ProcessStartInfo("unshare", ["--net", "sh", "-ec", "ip link add switch type bridge; ip link set switch up; echo ready; exec cat"])
        {
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
        })!;

    private readonly List<SystemdHost> _hosts = [];

    public IReadOnlyList<SystemdHost> Hosts => _hosts;

    private IEnumerable<SystemdHost> Members => _hosts.Take(Size);

    /// <summary>Why this machine cannot run the hosts; null if it can.</summary>
    public static string? BlockedReason()
    {
        foreach (var tool in (string[])["unshare", "nsenter", "setpriv", "findmnt", "pivot_root", "ip", "systemctl", "nginx", "curl", "jq"])
            if (!SystemTool.Exists(tool)) return $"{tool} is not installed";
        if (!File.Exists("/usr/share/base-passwd/passwd.master") || new DirectoryInfo("/bin").LinkTarget is null)
            return "the hosts share this machine's /usr, so it must be a Debian or Ubuntu whose /bin is a link to /usr/bin";
        (string Need, string Probe)[] probes =
        [
            ("namespaces (root is needed)", "true"),
            ("bridges and veth interfaces", "ip link add switch type bridge; ip link add one type veth peer name other"),
            ("overlay mounts of /usr", "mount -t tmpfs probe /mnt; cd /mnt; mkdir u w m; mount -t overlay -o lowerdir=/usr,upperdir=u,workdir=w probe m"),
        ];
        try
        {
            foreach (var (need, probe) in probes)
                Probe(need, "unshare", "--cgroup", "--ipc", "--mount", "--net", "--uts", "--pid", "--fork", "sh", "-ec", probe);
            Probe("writable cgroups of version 2", "sh", "-ec", "at=$(findmnt -nf -t cgroup2 -o TARGET); test -w $at$(sed -n s/^0:://p /proc/self/cgroup)");
            return null;
        }
        catch (NotSupportedException missing)
        {
            return missing.Message;
        }
    }

    /// <summary>Boots the hosts, which know each other by name. No node runs.</summary>
    public void Boot(int hosts = Size)
    {
        if (_switch.StandardOutput.ReadLine() is null) throw new InvalidOperationException("the bridge cannot be created");
        for (var number = 1; number <= hosts; number++) _hosts.Add(new SystemdHost(number, _switch.Id));
        foreach (var host in _hosts)
        {
            Eventually.Holds(() => host.Try("systemctl is-system-running").ExitCode == 0, what: $"{host.Name} has booted");
            host.Run("cat >> /etc/hosts", string.Concat(_hosts.Select(other => $"{other.Address} {other.Name}\n")));
        }
    }

    /// <summary>Boots the hosts, starts kvd.service on each, and waits until the cluster takes writes.</summary>
    public void Form()
    {
        Boot();
        foreach (var host in _hosts) host.Run("systemctl start kvd");
        var invitation = _hosts[0].Run("kvctl cluster init | grep kvd-join:");
        foreach (var host in _hosts.Skip(1)) host.Run("kvctl cluster join", invitation);
        AwaitWritable();
        CheckLoops();
    }

    /// <summary>Makes three booted hosts a cluster, as docs/how-to/deploy-from-configuration.md describes.</summary>
    /// <param name="settings">Further sections of kvd.conf.</param>
    public void Bootstrap(string secret, string settings = "")
    {
        foreach (var host in Members)
        {
            host.Install("/etc/kvd/kvd.conf", $"[cluster]\nmembers = host1, host2, host3\npartitions = 16\n{settings}");
            host.Run("install -g kvd -m 640 /dev/stdin /etc/kvd/cluster.secret; systemctl start kvd", secret);
        }

        AwaitWritable();
        CheckLoops();
    }

    public void AwaitWritable()
    {
        foreach (var host in Members)
            Eventually.Holds(() => host.Try("kvctl cluster status --json"), KvdCluster.IsWritable);
    }

    /// <summary>The link goes down first. Otherwise the kernel would close the host's connections, which tells its peers at once.</summary>
    public void CutPower(SystemdHost host)
    {
        SystemTool.Run("nsenter", $"--net=/proc/{_switch.Id}/ns/net", "ip", "link", "set", host.Name, "down");
        host.Dispose();
    }

    public void Dispose()
    {
        // Each host keeps its last status, which must be from before the others go off.
        foreach (var host in _hosts) _ = host.Status();
        foreach (var host in _hosts) host.Dispose();
        SupervisedAttribute.ReportFailedSetUp();
        _switch.StandardInput.Close();
        _switch.WaitForExit();
        _switch.Dispose();
    }

    private void CheckLoops()
    {
        foreach (var host in Members)
        {
            var loops = host.Run(HostSize.CountLoops("$(systemctl show -P MainPID kvd)"));
            TestContext.Out.WriteLine($"event loops of {host.Name}: {loops}");
            loops.ShouldBe($"{host.Size.Loops}");
        }
    }

    private static void Probe(string need, string tool, params string[] arguments)
    {
        try
        {
            SystemTool.Run(tool, arguments);
        }
        catch (InvalidOperationException failure)
        {
            throw new NotSupportedException($"this machine does not permit {need}: {failure.Message}", failure);
        }
    }
}
