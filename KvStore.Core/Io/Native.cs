using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace KvStore.Core.Io;

/// <summary>
/// The system calls for files, clocks and threads that are made directly, because the BCL hides their errors or their kind.
/// For 64-bit Linux with glibc.
/// </summary>
internal static unsafe partial class Native
{
    public const int ReadOnly = 0;
    public const int ReadWrite = 2;
    public const int Create = 0x40;
    public const int Exclusive = 0x80;
    public const int CloseOnExec = 0x80000;

    public const int Interrupted = 4; // EINTR
    public const int WouldBlock = 11; // EWOULDBLOCK
    public const int NotFound = 2; // ENOENT
    public const int Exists = 17; // EEXIST
    public const int NotDirectory = 20; // ENOTDIR
    public const int InvalidArgument = 22; // EINVAL
    public const int NotSupported = 95; // EOPNOTSUPP
    public const int TooManyFilesOnHost = 23; // ENFILE
    public const int TooManyFiles = 24; // EMFILE

    public const int LockExclusive = 2;
    public const int LockNonBlocking = 4;
    public const int Unlock = 8;

    public const int SeekEnd = 2;

    /// <summary>F_SETFL.</summary>
    public const int SetStatusFlags = 4;

    /// <summary>PRIO_PROCESS. On Linux, with 0, this means only the calling thread.</summary>
    public const int PriorityOfThread = 0;

    /// <summary>RWF_NOWAIT: a read ends where the page cache does.</summary>
    public const int NoWait = 8;

    /// <summary>POSIX_FADV_WILLNEED.</summary>
    public const int WillNeed = 3;

    /// <summary>POSIX_FADV_DONTNEED.</summary>
    public const int DoNotNeed = 4;

    /// <summary>FS_IOC_GETFLAGS and FS_IOC_SETFLAGS: the attributes that chattr(1) changes.</summary>
    public const nuint GetAttributes = 0x80086601;
    public const nuint SetAttributes = 0x40086602;

    /// <summary>FS_NOCOW_FL.</summary>
    public const int NoCopyOnWrite = 0x00800000;

    /// <summary>BTRFS_SUPER_MAGIC.</summary>
    public const long BtrfsMagic = 0x9123683e;

    /// <summary>SYNC_FILE_RANGE_WAIT_BEFORE and SYNC_FILE_RANGE_WRITE.</summary>
    public const uint WaitThenWrite = 1 | 2;

    public const int ClockRealTime = 0;
    public const int ClockBootTime = 7;

    private const string LibC = "libc.so.6";

    /// <summary>O_DIRECT.</summary>
    public static int Direct => RuntimeInformation.ProcessArchitecture == Architecture.Arm64 ? 0x10000 : 0x4000;

    [LibraryImport(LibC, EntryPoint = "open", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    public static partial int Open(string path, int flags, uint mode);

    [LibraryImport(LibC, EntryPoint = "malloc_trim")]
    public static partial int TrimMalloc(nuint keptBytes);

    [LibraryImport(LibC, EntryPoint = "close", SetLastError = true)]
    public static partial int Close(nint descriptor);

    [LibraryImport(LibC, EntryPoint = "pread", SetLastError = true)]
    public static partial nint ReadAt(FileDescriptor file, byte* buffer, nuint count, long offset);

    [LibraryImport(LibC, EntryPoint = "preadv2")]
    public static partial nint ReadVectorAt(FileDescriptor file, IoVector* vectors, int count, long offset, int flags);

    [LibraryImport(LibC, EntryPoint = "pwrite", SetLastError = true)]
    public static partial nint WriteAt(FileDescriptor file, byte* buffer, nuint count, long offset);

    [LibraryImport(LibC, EntryPoint = "fdatasync", SetLastError = true)]
    public static partial int DataSync(FileDescriptor file);

    [LibraryImport(LibC, EntryPoint = "sync_file_range", SetLastError = true)]
    public static partial int SyncRange(FileDescriptor file, long offset, long length, uint flags);

    [LibraryImport(LibC, EntryPoint = "posix_fadvise")]
    public static partial int Advise(FileDescriptor file, long offset, long length, int advice);

    /// <summary>Returns -1 if it fails.</summary>
    [LibraryImport(LibC, EntryPoint = "mmap")]
    public static partial nint Map(nint address, nuint length, int protection, int flags, FileDescriptor file, long offset);

    [LibraryImport(LibC, EntryPoint = "munmap")]
    public static partial int Unmap(nint address, nuint length);

    [LibraryImport(LibC, EntryPoint = "mincore")]
    public static partial int ResidentPages(nint address, nuint length, out byte first);

    [LibraryImport(LibC, EntryPoint = "fsync", SetLastError = true)]
    public static partial int Sync(FileDescriptor file);

    [LibraryImport(LibC, EntryPoint = "fallocate", SetLastError = true)]
    public static partial int Allocate(FileDescriptor file, int mode, long offset, long length);

    [LibraryImport(LibC, EntryPoint = "ioctl")]
    public static partial int Control(FileDescriptor file, nuint request, int* argument);

    [LibraryImport(LibC, EntryPoint = "fcntl")]
    public static partial int ControlFile(FileDescriptor file, int command, nint argument);

    [LibraryImport(LibC, EntryPoint = "ftruncate", SetLastError = true)]
    public static partial int Truncate(FileDescriptor file, long length);

    [LibraryImport(LibC, EntryPoint = "lseek", SetLastError = true)]
    public static partial long Seek(FileDescriptor file, long offset, int whence);

    [LibraryImport(LibC, EntryPoint = "flock", SetLastError = true)]
    public static partial int Lock(FileDescriptor file, int operation);

    [LibraryImport(LibC, EntryPoint = "rename", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    public static partial int Rename(string from, string to);

    [LibraryImport(LibC, EntryPoint = "unlink", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    public static partial int Unlink(string path);

    [LibraryImport(LibC, EntryPoint = "mkdir", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    public static partial int MakeDirectory(string path, uint mode);

    [LibraryImport(LibC, EntryPoint = "access", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    public static partial int Access(string path, int mode);

    [LibraryImport(LibC, EntryPoint = "getrlimit")]
    public static partial int GetLimit(int resource, ResourceLimit* limit);

    [LibraryImport(LibC, EntryPoint = "setrlimit")]
    public static partial int SetLimit(int resource, ResourceLimit* limit);

    [LibraryImport(LibC, EntryPoint = "setpriority")]
    public static partial int SetPriority(int which, uint who, int nice);

    [LibraryImport(LibC, EntryPoint = "statvfs", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    public static partial int FileSystemStatus(string path, out FileSystemStatistics statistics);

    [LibraryImport(LibC, EntryPoint = "fstatfs")]
    public static partial int FileSystemKind(FileDescriptor file, out FileSystemType type);

    /// <summary>A vDSO call of some 30 ns that never blocks. So the thread does not need to tell the garbage collector about it.</summary>
    [LibraryImport(LibC, EntryPoint = "clock_gettime")]
    [SuppressGCTransition]
    public static partial int ClockGetTime(int clock, TimeSpec* time);

    [StructLayout(LayoutKind.Sequential)]
    public struct IoVector
    {
        public byte* Base;
        public nuint Length;
    }

    [StructLayout(LayoutKind.Sequential)]
    public struct TimeSpec
    {
        public long Seconds;
        public long Nanoseconds;
    }

    /// <summary>struct rlimit of 64-bit Linux.</summary>
    [StructLayout(LayoutKind.Sequential)]
    public record struct ResourceLimit(ulong Soft, ulong Hard);

    /// <summary>The first field of struct statfs on 64-bit Linux, and room for the others.</summary>
    [StructLayout(LayoutKind.Sequential, Size = 120)]
    public struct FileSystemType
    {
        public long Magic;
    }

    /// <summary>struct statvfs of glibc on 64-bit systems.</summary>
    [StructLayout(LayoutKind.Sequential)]
    public struct FileSystemStatistics
    {
        public ulong BlockSize;
        public ulong FragmentSize;
        public ulong Blocks;
        public ulong FreeBlocks;
        public ulong AvailableBlocks;
        public ulong Files;
        public ulong FreeFiles;
        public ulong AvailableFiles;
        public ulong FileSystemId;
        public ulong Flags;
        public ulong MaxNameLength;
        public fixed int Spare[6];
    }
}

/// <summary>An open descriptor. It is closed once, and never during a call that uses it.</summary>
internal sealed class FileDescriptor : SafeHandleMinusOneIsInvalid
{
    public FileDescriptor(int descriptor)
        : base(ownsHandle: true) => SetHandle(descriptor);

    /// <remarks>close is not repeated after EINTR. Linux has already released the descriptor, and another thread may have it now.</remarks>
    protected override bool ReleaseHandle() => Native.Close(handle) == 0;
}
