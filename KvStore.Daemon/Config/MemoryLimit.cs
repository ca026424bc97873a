using System.Globalization;

namespace KvStore.Daemon.Config;

/// <summary>The memory that the host and the cgroups allow a node. The default budgets shrink with it.</summary>
internal static class MemoryLimit
{
    /// <summary>A host with 2 GB reports about this much.</summary>
    public const long UsualBytes = 1_800_000_000;

    /// <summary>The limit of this process.</summary>
    public static long Bytes { get; } = Math.Min(OfHost(), OfCgroups("/proc/self", "/"));

    /// <summary>The limit at which the kernel ends this process. Above memory.high, it only throttles it.</summary>
    public static long HardBytes => Math.Min(OfHost(), OfCgroups("/proc/self", "/", isHard: true));

    /// <summary>This process divides its default budgets by this.</summary>
    public static int Divisor { get; } = DivisorFor(Bytes);

    public static int DivisorFor(long bytes) => bytes switch
    {
        >= UsualBytes => 1,
        >= UsualBytes / 2 => 2,
        _ => 4,
    };

    /// <summary>Returns the smallest limit of a process's cgroup and of those above.</summary>
    /// <param name="process">Its folder in /proc.</param>
    /// <param name="root">`/` but for tests.</param>
    public static long OfCgroups(string process, string root, bool isHard = false)
    {
        var (mount, least) = (Path.Combine(root, "sys/fs/cgroup"), long.MaxValue);

        // Each line is "ID:CONTROLLERS:PATH", as in cgroups(7). Version 2 names no controllers.
        foreach (var line in ProcFile.Lines(process, "cgroup"))
        {
            if (line.Split(':', 3) is not [_, ("" or "memory") and var controller, var group]) continue;
            string[] files = controller != "" ? ["memory.limit_in_bytes"]
                : isHard ? ["memory.max"] : ["memory.max", "memory.high"];
            for (var path = group; path is not null; path = Path.GetDirectoryName(path))
            {
                foreach (var limit in files.SelectMany(file => ProcFile.Lines(Path.Join(mount, controller, path), file)))
                    if (long.TryParse(limit, CultureInfo.InvariantCulture, out var bytes)) least = Math.Min(least, bytes);
            }
        }

        return least;
    }

    private static long OfHost() =>
        ProcFile.Lines("/proc", "meminfo") is [var first, ..] && first.Split(' ', StringSplitOptions.RemoveEmptyEntries) is ["MemTotal:", var size, _]
            ? long.Parse(size, CultureInfo.InvariantCulture) << 10
            : long.MaxValue;
}
