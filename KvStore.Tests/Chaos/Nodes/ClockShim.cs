using System.IO.MemoryMappedFiles;

namespace KvStore.Tests.Chaos.Nodes;

/// <summary>Moves the clocks of running processes (clock_shim.c); time namespaces cannot.</summary>
internal sealed class ClockShim
{
    private const long NsPerMs = 1_000_000;

    private readonly string _offsetFile;

    private ClockShim(string library, string offsetFile)
    {
        Library = library;
        _offsetFile = offsetFile;
        Set(0);
    }

    public string Library { get; }

    public IEnumerable<KeyValuePair<string, string>> Environment => [new("LD_PRELOAD", Library), new("CHAOS_CLOCK", _offsetFile)];

    /// <summary>Compiles the library once for a run.</summary>
    public static string Build(string directory)
    {
        var library = Path.Combine(directory, "clock_shim.so");
        SystemTool.Run("cc", "-shared", "-fPIC", "-O1", "-o", library, Path.Combine(AppContext.BaseDirectory, "Chaos", "Nodes", "clock_shim.c"), "-ldl");
        return library;
    }

    public static ClockShim For(string library, string directory, string name) => new(library, Path.Combine(directory, $"{name}.clock"));

    /// <summary>Moves only the wall clock.</summary>
    public void Set(long offsetMs) => Write(0, offsetMs * NsPerMs);

    /// <summary>Moves the wall, monotonic and boot clocks together.</summary>
    public void SetAge(TimeSpan age) => Write(sizeof(long), age.Ticks * TimeSpan.NanosecondsPerTick);

    /// <summary>Uses one store to shared memory, so that no process reads half of a number.</summary>
    private void Write(int position, long ns)
    {
        using var file = new FileStream(_offsetFile, FileMode.OpenOrCreate, FileAccess.ReadWrite, FileShare.ReadWrite);
        using var map = MemoryMappedFile.CreateFromFile(
            file, null, 2 * sizeof(long), MemoryMappedFileAccess.ReadWrite, HandleInheritability.None, leaveOpen: true);
        using var view = map.CreateViewAccessor();
        view.Write(position, ns);
    }
}
