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
        .Where(path => char.IsAsciiDigit(Path.GetFileName(path)[0]) && Lines(path, "cmdline") is [var words, ..]
            && words.Split('\0') is [var program, "run", ..] && Path.GetFileName(program) == "kvd")
        .Select(path => new NodeProcess(
            HostFacts.Kilobytes(Lines(path, "status"), "VmSwap:") ?? 0,
            MostOf(Lines(path, "limits")),
            MemoryLimitOf(Lines(path, "cgroup"), Path.Combine(root, "sys/fs/cgroup"))))
        .FirstOrDefault();

    /// <param name="groups">Lines of "ID:CONTROLLERS:PATH", as in cgroups(7). Version 2 names no controllers.</param>
    private static long MemoryLimitOf(string[] groups, string mount)
    {
        var least = long.MaxValue;
        foreach (var line in groups)
        {
            if (line.Split(':', 3) is not [_, ("" or "memory") and var controller, var group]) continue;
            string[] files = controller == "" ? ["memory.max", "memory.high"] : ["memory.limit_in_bytes"];
            for (var path = group; path is not null; path = Path.GetDirectoryName(path))
            {
                foreach (var limit in files.SelectMany(file => Lines(Path.Join(mount, controller, path), file)))
                    if (long.TryParse(limit, CultureInfo.InvariantCulture, out var bytes)) least = Math.Min(least, bytes);
            }
        }

        return least;
    }

    private static long MostOf(string[] limits) =>
        limits.FirstOrDefault(line => line.StartsWith("Max open files", StringComparison.Ordinal))
            ?.Split(' ', StringSplitOptions.RemoveEmptyEntries) is [_, _, _, _, var hard, ..]
        && long.TryParse(hard, CultureInfo.InvariantCulture, out var count) ? count : long.MaxValue;

    /// <summary>None if the process has ended, or belongs to another user.</summary>
    private static string[] Lines(string path, string name)
    {
        try
        {
            return InputFile.ReadLines(Path.Combine(path, name));
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return [];
        }
    }
}
