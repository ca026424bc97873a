using System.Globalization;

namespace KvStore.Bench.Processes;

/// <summary>A memory cgroup below this process's own, of version 1 or 2. Its limit includes the page cache, and it does not swap.</summary>
internal sealed class MemoryCgroup : IDisposable
{
    private const string Root = "/sys/fs/cgroup";

    private static readonly Lazy<(string Path, bool IsVersion1)> Parent = new(FindParent);

    private readonly string _path;

    /// <exception cref="ServerStartException">This process may not create such a cgroup.</exception>
    public MemoryCgroup(string name, long limitBytes)
    {
        if (!Environment.IsPrivilegedProcess)
            throw new ServerStartException("only root can create the cgroup that limits memory: run this measurement as root");
        try
        {
            _path = Create(Parent.Value.Path, name);
            string limit = limitBytes.ToString(CultureInfo.InvariantCulture);
            File.WriteAllText(Path.Combine(_path, Parent.Value.IsVersion1 ? "memory.limit_in_bytes" : "memory.max"), limit);
            string swap = Path.Combine(_path, Parent.Value.IsVersion1 ? "memory.swappiness" : "memory.swap.max");
            if (File.Exists(swap))
                File.WriteAllText(swap, "0");
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            throw new ServerStartException(
                $"cannot create a memory cgroup: {error.Message}\nWith cgroups of version 2, the benchmark must be alone in a delegated one: "
                + "systemd-run --scope -p Delegate=yes dotnet KvStore.Bench/bin/Release/net11.0/KvStore.Bench.dll ...");
        }
    }

    /// <summary>Words in front of a command that run it in the cgroup, under the same process id.</summary>
    public string[] CommandPrefix => ["/bin/sh", "-c", "echo $$ >\"$0\" && exec \"$@\"", Path.Combine(_path, "cgroup.procs")];

    /// <summary>Removes the cgroup. Its processes must have ended.</summary>
    public void Dispose() => Directory.Delete(_path);

    private static string Create(string parent, string name) =>
        Directory.CreateDirectory(Path.Combine(parent, $"kvd-bench-{Environment.ProcessId}-{name}")).FullName;

    /// <summary>The lines of /proc/self/cgroup are `ID:CONTROLLERS:PATH`. Version 2 names no controllers.</summary>
    private static (string Path, bool IsVersion1) FindParent()
    {
        string[][] groups = [.. File.ReadLines("/proc/self/cgroup").Select(static line => line.Split(':', 3))];
        if (Array.Find(groups, static group => group[1].Split(',').Contains("memory")) is { } version1)
            return ($"{Root}/memory{version1[2]}", true);
        string own = Root + (Array.Find(groups, static group => group[1].Length == 0)?[2] ?? throw new IOException("the kernel has no memory controller"));
        string control = Path.Combine(own, "cgroup.subtree_control");
        if (!File.ReadAllText(control).Contains("memory", StringComparison.Ordinal))
        {
            // A cgroup that has processes cannot give its children a controller, so this process moves into a child.
            File.WriteAllText(Path.Combine(Create(own, "self"), "cgroup.procs"), $"{Environment.ProcessId}");
            File.WriteAllText(control, "+memory");
        }
        return (own, false);
    }
}
