using System.Runtime.InteropServices;

namespace KvStore.Daemon.Config;

/// <summary>The functions of the C library that several features call.</summary>
internal static partial class Libc
{
    private const string Name = "libc.so.6";

    [LibraryImport(Name, EntryPoint = "open", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    public static partial int Open(string path, int flags);

    [LibraryImport(Name, EntryPoint = "fcntl", SetLastError = true)]
    public static partial int FileControl(int descriptor, int command, nint argument);

    [LibraryImport(Name, EntryPoint = "memfd_create", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    public static partial int CreateMemoryFile(string name, int flags);

    [LibraryImport(Name, EntryPoint = "poll", SetLastError = true)]
    public static partial int Poll(Span<PollEntry> entries, nuint count, int timeoutMs);

    [LibraryImport(Name, EntryPoint = "geteuid")]
    public static partial uint EffectiveUser();

    /// <summary>A struct pollfd. By default, it asks whether a descriptor is readable.</summary>
    [StructLayout(LayoutKind.Sequential, Size = 8)]
    internal readonly record struct PollEntry(int Descriptor, short Events = 1);
}
