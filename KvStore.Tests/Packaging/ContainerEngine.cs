using System.Diagnostics;
using KvStore.Tests.Chaos.Nodes;
using KvStore.Tests.Tidy;

namespace KvStore.Tests.Packaging;

/// <summary>Podman with runc, in namespaces of its own. engine.sh sets it up.</summary>
internal sealed class ContainerEngine : IDisposable
{
    private readonly Process _supervisor;

    public ContainerEngine()
    {
        var script = Path.Combine(SourceFiles.Root, "KvStore.Tests", "Packaging", "engine.sh");
        _supervisor = Process.Start(
            new ProcessStartInfo(script, [Home]) { RedirectStandardInput = true, RedirectStandardOutput = true, RedirectStandardError = true })!;
        if (_supervisor.StandardOutput.ReadLine() is not { } pid)
        {
            var error = _supervisor.StandardError.ReadToEnd();
            Dispose();
            throw new InvalidOperationException($"the container engine does not start: {error}");
        }

        Shell = new Shell("nsenter", "--target", pid, "--all", "env", "-i", "-C", Home, $"HOME={Home}", "PATH=/usr/sbin:/usr/bin");
    }

    /// <summary>The working directory of <see cref="Shell"/>.</summary>
    public string Home { get; } = Directory.CreateTempSubdirectory("kvd-containers-").FullName;

    /// <summary>Runs commands as root on the engine's host.</summary>
    public Shell Shell { get; }

    /// <summary>Why this machine cannot run containers; null if it can.</summary>
    public static string? BlockedReason()
    {
        foreach (var tool in (string[])["podman", "podman-compose", "runc", "iptables", "unshare", "nsenter", "findmnt", "ip"])
            if (!SystemTool.Exists(tool)) return $"{tool} is not installed";
        if (!File.Exists("/usr/lib/podman/aardvark-dns")) return "aardvark-dns is not installed";
        (string Need, string Probe)[] probes =
        [
            ("namespaces (root is needed)", "mount -t proc proc /proc"),
            ("bridges and veth interfaces", "ip link add switch type bridge; ip link add one type veth peer name other"),
            ("NAT", "iptables -t nat -A POSTROUTING -j MASQUERADE"),
            ("overlay mounts in the temporary directory", "cd $0; mkdir l u w m; mount -t overlay -o lowerdir=l,upperdir=u,workdir=w probe m"),
        ];
        foreach (var (need, probe) in probes)
        {
            var result = Shell.Local.Try(
                $"at=$(mktemp -d); trap 'rm -rf $at' EXIT; unshare --cgroup --ipc --mount --net --uts --pid --fork sh -ec '{probe}' $at");
            if (result.ExitCode != 0) return $"this machine does not permit {need}: {result.Error}";
        }

        return Shell.Local.Try("at=$(findmnt -nf -t cgroup2 -o TARGET); test -w $at$(sed -n s/^0:://p /proc/self/cgroup)").ExitCode == 0
            ? null
            : "this machine has no writable cgroups of version 2";
    }

    /// <summary>Kills all containers, and removes the images and volumes.</summary>
    public void Dispose()
    {
        _supervisor.StandardInput.Close();
        _supervisor.WaitForExit();
        _supervisor.Dispose();
        Directory.Delete(Home, recursive: true);
    }
}
