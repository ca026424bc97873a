using System.Globalization;
using KvStore.Daemon.Config;

namespace KvStore.Daemon.Ctl.Diagnose.Doctor;

/// <summary>The process of a node on this host, as the kernel describes it.</summary>
/// <param name="SwappedBytes">Its memory that is on the disk.</param>
/// <param name="MaxFiles">Its limit on open files.</param>
/// <param name="MemoryLimitBytes">The smallest limit of its cgroup and of those above.</param>
internal sealed record NodeProcess(long SwappedBytes, long MaxFiles, long MemoryLimitBytes = long.MaxValue)
{
    /// <param name="root">`/` but for tests.</param>
    public static NodeProcess? Find(string root) => Directory.EnumerateDirectories(Path.Combine(root, "proc"))
        .Where(path => char.IsAsciiDigit(Path.GetFileName(path)[0]) && ProcFile.Lines(path, "cmdline") is [var words, ..]
            && words.Split('\0') is [var program, "run", ..] && Path.GetFileName(program) == "kvd")
        .Select(path => new NodeProcess(
            HostFacts.Kilobytes(ProcFile.Lines(path, "status"), "VmSwap:") ?? 0,
            MostOf(ProcFile.Lines(path, "limits")),
            MemoryLimit.OfCgroups(path, root)))
        .FirstOrDefault();

    private static long MostOf(string[] limits) =>
        limits.FirstOrDefault(line => line.StartsWith("Max open files", StringComparison.Ordinal))
            ?.Split(' ', StringSplitOptions.RemoveEmptyEntries) is [_, _, _, _, var hard, ..]
        && long.TryParse(hard, CultureInfo.InvariantCulture, out var count) ? count : long.MaxValue;
}
