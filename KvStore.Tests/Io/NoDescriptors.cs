using System.Runtime.InteropServices;

namespace KvStore.Tests.Io;

/// <summary>Until it is disposed, this process cannot open files or sockets. Open descriptors stay open.</summary>
internal sealed partial class NoDescriptors : IDisposable
{
    private const int NumberOfOpenFiles = 7; // RLIMIT_NOFILE
    private readonly Limit _usual;

    public NoDescriptors()
    {
        if (GetLimit(NumberOfOpenFiles, out _usual) != 0) throw new InvalidOperationException("getrlimit failed");
        Set(_usual with { Soft = 0 });
    }

    public void Dispose() => Set(_usual);

    private static void Set(in Limit limit)
    {
        if (SetLimit(NumberOfOpenFiles, limit) != 0) throw new InvalidOperationException("setrlimit failed");
    }

    [LibraryImport("libc.so.6", EntryPoint = "getrlimit")]
    private static partial int GetLimit(int resource, out Limit limit);

    [LibraryImport("libc.so.6", EntryPoint = "setrlimit")]
    private static partial int SetLimit(int resource, in Limit limit);

    /// <summary>struct rlimit of 64-bit Linux.</summary>
    private readonly record struct Limit(ulong Soft, ulong Hard);
}
