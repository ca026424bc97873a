using System.Runtime.InteropServices;
using KvStore.Bench.Processes;

namespace KvStore.Bench.Emulation;

/// <summary>The system calls of the emulation. The constants are the same on x86-64 and arm64.</summary>
internal static unsafe partial class Libc
{
    public const int ReadWrite = 2;
    public const int NonBlocking = 0x800;
    public const int CloseOnExec = 0x80000;

    /// <exception cref="ServerStartException">The call has failed.</exception>
    public static int Check(int result, string action) => result >= 0
        ? result
        : throw new ServerStartException($"cannot {action}: {Marshal.GetLastPInvokeErrorMessage()}");

    /// <summary>Child processes inherit the descriptor, unless the flags have <see cref="CloseOnExec"/>.</summary>
    public static int Open(string path, int flags) => Check(OpenFile(path, flags), $"open {path}");

    /// <summary>Waits for one of the descriptors, or for the time. The timers of .NET are too coarse for that.</summary>
    public static void Wait(Span<PollEntry> entries, double ms)
    {
        (long seconds, long nanoseconds) = Math.DivRem((long)(Math.Max(ms, 0) * 1e6), 1_000_000_000);
        _ = Poll(entries, (nuint)entries.Length, [seconds, nanoseconds], 0);
    }

    /// <summary>By default, the kernel may wake this thread 50 µs late.</summary>
    public static void RemoveTimerSlack()
    {
        const int setTimerSlack = 29;
        Check(ControlProcess(setTimerSlack, 1, 0, 0, 0), "set the timer slack");
    }

    /// <summary>Maps a file that processes share, or with the descriptor -1 zeros that take memory once written.</summary>
    public static byte* Map(int descriptor, long bytes)
    {
        const int readAndWrite = 3;
        const int shared = 1;
        const int privateAnonymousUnreserved = 0x4022;
        int flags = descriptor < 0 ? privateAnonymousUnreserved : shared;
        nint address = MapMemory(0, bytes, readAndWrite, flags, descriptor, 0);
        Check(address == -1 ? -1 : 0, "map memory");
        return (byte*)address;
    }

    [LibraryImport("libc", EntryPoint = "munmap")]
    public static partial void Unmap(void* address, long bytes);

    [LibraryImport("libc", EntryPoint = "close")]
    public static partial void Close(int descriptor);

    [LibraryImport("libc", EntryPoint = "read", SetLastError = true)]
    public static partial nint Read(int descriptor, Span<byte> buffer, nint length);

    /// <param name="parts">The address and the length of each part.</param>
    [LibraryImport("libc", EntryPoint = "writev")]
    public static partial nint Write(int descriptor, ReadOnlySpan<nint> parts, int count);

    [LibraryImport("libc", EntryPoint = "ioctl", SetLastError = true)]
    public static partial int Control(int descriptor, nuint request, nint argument);

    [LibraryImport("libc", EntryPoint = "ioctl", SetLastError = true)]
    public static partial int Control(int descriptor, nuint request, Span<byte> argument);

    [LibraryImport("libc", EntryPoint = "unshare", SetLastError = true)]
    public static partial int Unshare(int flags);

    [LibraryImport("libc", EntryPoint = "setns", SetLastError = true)]
    public static partial int EnterNamespace(int descriptor, int kind);

    [LibraryImport("libc", EntryPoint = "mount", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    public static partial int Mount(string source, string target, string type, nuint flags, string options);

    [LibraryImport("libc", EntryPoint = "umount2", StringMarshalling = StringMarshalling.Utf8)]
    public static partial int Unmount(string target, int flags);

    [LibraryImport("libc", EntryPoint = "memfd_create", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    public static partial int CreateMemoryFile(string name, int flags);

    [LibraryImport("libc", EntryPoint = "ftruncate", SetLastError = true)]
    public static partial int Truncate(int descriptor, long bytes);

    [LibraryImport("libc", EntryPoint = "posix_fadvise")]
    public static partial int Advise(int descriptor, long offset, long length, int advice);

    [LibraryImport("libc", EntryPoint = "open", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    public static partial int OpenFile(string path, int flags);

    [LibraryImport("libc", EntryPoint = "ppoll")]
    private static partial int Poll(Span<PollEntry> entries, nuint count, ReadOnlySpan<long> timeout, nint signals);

    [LibraryImport("libc", EntryPoint = "prctl", SetLastError = true)]
    private static partial int ControlProcess(int option, nint first, nint second, nint third, nint fourth);

    [LibraryImport("libc", EntryPoint = "mmap", SetLastError = true)]
    private static partial nint MapMemory(nint address, long bytes, int access, int flags, int descriptor, long offset);

    /// <summary>A `pollfd` that waits for input.</summary>
    internal readonly record struct PollEntry(int Descriptor, short Wanted = 1, short Happened = 0);
}
