using System.Globalization;
using System.Runtime.InteropServices;
using KvStore.Daemon.Config;
using KvStore.Daemon.Ctl.Shared.Queries;

namespace KvStore.Daemon.Ctl.Diagnose.Doctor;

/// <summary>How kvd is set up on this host. Whatever this user may not read is assumed to be correct.</summary>
internal sealed partial record HostFacts
{
    /// <summary>Where the package has the unit, and where an operator puts it.</summary>
    private static readonly string[] s_units = ["lib/systemd/system/kvd.service", "etc/systemd/system/kvd.service"];

    private const int ClockStateBytes = 256;

    /// <summary>The offset of `maxerror` in the kernel's struct timex, and the value in microseconds from which the clock counts as unsynchronized.</summary>
    private const int ClockErrorOffset = 24;
    private const long UnknownClockErrorUs = 16_000_000;

    /// <summary>The package is installed here.</summary>
    public bool HasService { get; init; } = true;

    /// <summary>The first unit that is enabled: `kvd`, or an instance such as `kvd@1`.</summary>
    public string Unit { get; init; } = "kvd";

    public bool StartsAtBoot { get; init; } = true;

    /// <summary>The service could start with its present configuration.</summary>
    public bool IsConfigurationValid { get; init; } = true;

    public string DataDirectory { get; init; } = "";

    /// <summary>The file with which this host would rejoin after a wipe. Null without cluster.members.</summary>
    public string? SecretPath { get; init; }

    /// <summary>The type of the file system under it: ext4, xfs ...</summary>
    public string FileSystem { get; init; } = "";

    public bool IsClockSet { get; init; } = true;

    public long MemoryBytes { get; init; } = long.MaxValue;

    /// <summary>The node that runs. Null if none does.</summary>
    public NodeProcess? Node { get; init; }

    /// <summary>The mistakes in the variables of the backup units.</summary>
    public IReadOnlyList<DoctorFinding> BackupSlips { get; init; } = [];

    /// <param name="root">Where the system's files are. `/` but for tests.</param>
    public static HostFacts Read(string root = "/")
    {
        if (!Array.Exists(s_units, unit => File.Exists(Path.Combine(root, unit)))) return new HostFacts { HasService = false };
        var unit = EnabledUnit(Path.Combine(root, "etc/systemd/system/multi-user.target.wants"));
        var config = Configuration(root, unit ?? "kvd");
        return new HostFacts
        {
            Unit = unit ?? "kvd",
            StartsAtBoot = unit is not null,
            IsConfigurationValid = config is not null,
            DataDirectory = config?.DataDirectory ?? "",
            SecretPath = config?.Cluster?.SecretPath,
            FileSystem = config is null ? "" : FileSystemOf(config.DataDirectory, InputFile.ReadLines(Path.Combine(root, "proc/mounts"))),
            IsClockSet = IsSet(),
            MemoryBytes = Kilobytes(InputFile.ReadLines(Path.Combine(root, "proc/meminfo")), "MemTotal:") ?? long.MaxValue,
            Node = NodeProcess.Find(root),
            BackupSlips = BackupDiagnosis.OfVariables(Path.Combine(root, "etc/default/kvd-snapshot")),
        };
    }

    /// <summary>
    /// The type of the file system that holds a directory, by the lines of /proc/mounts. The last one that fits counts, because it covers the others.
    /// </summary>
    public static string FileSystemOf(string directory, IEnumerable<string> mounts) => mounts
        .Select(line => line.Split(' '))
        .Where(mount => mount.Length > 2 && $"{directory}/".StartsWith(mount[1].EndsWith('/') ? mount[1] : $"{mount[1]}/", StringComparison.Ordinal))
        .OrderBy(mount => mount[1].Length).LastOrDefault()?[2] ?? "";

    /// <summary>The bytes of a line such as `VmSwap:  12 kB`.</summary>
    public static long? Kilobytes(IEnumerable<string> lines, string name) =>
        lines.FirstOrDefault(line => line.StartsWith(name, StringComparison.Ordinal))?.Split(' ', StringSplitOptions.RemoveEmptyEntries) is [_, var number, ..]
            ? long.Parse(number, CultureInfo.InvariantCulture) * 1024 : null;

    private static string? EnabledUnit(string wants) => !Directory.Exists(wants) ? null : new DirectoryInfo(wants).EnumerateFiles("kvd*.service")
        .Where(link => link.LinkTarget is not null)
        .Select(link => Path.GetFileNameWithoutExtension(link.Name))
        .Where(name => name == "kvd" || name.StartsWith("kvd@", StringComparison.Ordinal))
        .Order(StringComparer.Ordinal)
        .FirstOrDefault();

    /// <summary>Null if it is wrong. The instance kvd@1 has its files under the name kvd-1.</summary>
    private static KvdConfig? Configuration(string root, string unit)
    {
        var name = unit.Replace('@', '-');
        try
        {
            return KvdConfig.Load(new ConfigSources
            {
                DefaultFile = Path.Combine(root, "etc/kvd/kvd.conf"),
                EnvironmentFile = Path.Combine(root, "etc/default", name),
                Flags = name == unit ? [] : [new(Settings.DataDirectory.Flag!, $"/var/lib/{name}")],
            });
        }
        catch (Exception e) when (e is ConfigException or AddressException)
        {
            return null;
        }
    }

    /// <summary>Whether something sets the clock: what timedatectl calls synchronized.</summary>
    private static bool IsSet()
    {
        Span<byte> state = stackalloc byte[ClockStateBytes];
        state.Clear();
        return ReadClockState(state) < 0 || MemoryMarshal.Read<long>(state[ClockErrorOffset..]) < UnknownClockErrorUs;
    }

    [LibraryImport("libc.so.6", EntryPoint = "adjtimex")]
    private static partial int ReadClockState(Span<byte> state);
}
