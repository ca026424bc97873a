using System.Globalization;
using KvStore.Bench.Processes;
using KvStore.Core.Io;

namespace KvStore.Bench.Probes;

/// <summary>The disk that holds a directory. Its counters include the reads of all processes, so the machine must be quiet.</summary>
internal sealed class BlockDevice
{
    private const int SectorBytes = 512;

    private readonly string _counters;

    /// <exception cref="FileNotFoundException">The directory is not on a block device.</exception>
    public BlockDevice(string directory)
    {
        string source = DataDirectory.MountOf(Path.GetFullPath(directory))?[0] ?? "";
        string device = File.Exists(source) ? File.ResolveLinkTarget(source, returnFinalTarget: true)?.FullName ?? source : source;
        _counters = $"/sys/class/block/{Path.GetFileName(device)}/stat";
        if (!File.Exists(_counters))
            throw new FileNotFoundException($"{directory} is on '{source}', whose reads the kernel does not count: choose another with --data-dir");
    }

    /// <summary>The read requests that the disk has completed, and their bytes.</summary>
    public (long Reads, long Bytes) Count()
    {
        string[] fields = File.ReadAllText(_counters).Split(' ', StringSplitOptions.RemoveEmptyEntries);
        return (long.Parse(fields[0], CultureInfo.InvariantCulture), SectorBytes * long.Parse(fields[2], CultureInfo.InvariantCulture));
    }

    /// <summary>Drops the files below a directory from the page cache. Pages that another cgroup has paid for would otherwise escape a limit.</summary>
    public static void Uncache(string directory)
    {
        var files = new OsFileSystem();
        foreach (FileInfo found in new DirectoryInfo(directory).EnumerateFiles("*", SearchOption.AllDirectories).Where(static file => file.Length > 0))
        {
            using IFile file = files.Open(found.FullName, FileOpenMode.Read);
            file.DropCached(0, found.Length);
        }
    }
}
