using System.Runtime.InteropServices;

namespace KvStore.Core.Io;

/// <summary>
/// The file system of the operating system. This code itself checks the result of every call, because <c>RandomAccess.FlushToDisk</c> and
/// <c>FileStream.Flush(true)</c> ignore some errors of fsync, such as EROFS.
/// </summary>
/// <param name="waitForDescriptor">
/// Called when a writer gets no descriptor (EMFILE, ENFILE). Nothing has changed on the disk then. It waits a moment and returns true to try again, or
/// returns false to fail. Readers always fail at once.
/// </param>
internal sealed class OsFileSystem(Func<DiskException, bool>? waitForDescriptor = null) : IFileSystem
{
    private const uint FileMode = 0b110_100_000; // rw-r-----
    private const uint DirectoryMode = 0b111_101_000; // rwxr-x---

    public IFile Open(string path, FileOpenMode mode)
    {
        var descriptor = OpenDescriptor(path, FlagsOf(mode), isForWriter: mode != FileOpenMode.Read);
        if (mode == FileOpenMode.WriteDirect) return new OsFile(descriptor, path, DirectIo.TryStart(descriptor));
        if (mode != FileOpenMode.Read || !OpenFileLimit.IsNear(descriptor.DangerousGetHandle())) return new OsFile(descriptor, path);
        descriptor.Dispose();
        throw Error("open", path, Native.TooManyFiles);
    }

    public bool FileExists(string path)
    {
        if (Native.Access(path, 0) == 0) return true;
        var errno = Marshal.GetLastPInvokeError();
        return errno is Native.NotFound or Native.NotDirectory ? false : throw Error("access", path, errno);
    }

    public IReadOnlyList<string> List(string directory)
    {
#pragma warning disable RS0030 // This is the seam: a listing has no durability that the BCL could hide.
        try
        {
            var names = Array.ConvertAll(Directory.GetFiles(directory), Path.GetFileName);
            Array.Sort(names, StringComparer.Ordinal);
            return names!;
        }
        catch (DirectoryNotFoundException)
        {
            return [];
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new DiskException("readdir", directory, e is UnauthorizedAccessException ? 13 : e.HResult, e.Message);
        }
#pragma warning restore RS0030
    }

    /// <summary>Every new directory is durable when the call returns, because its parent was synced.</summary>
    public void CreateDirectory(string directory)
    {
        if (FileExists(directory)) return;
        var parent = Path.GetDirectoryName(Path.TrimEndingDirectorySeparator(directory));
        if (!string.IsNullOrEmpty(parent)) CreateDirectory(parent);
        if (Native.MakeDirectory(directory, DirectoryMode) != 0)
        {
            var errno = Marshal.GetLastPInvokeError();
            if (errno != Native.Exists) throw Error("mkdir", directory, errno);
        }

        if (!string.IsNullOrEmpty(parent)) SyncDirectory(parent);
    }

    public void Rename(string from, string to)
    {
        if (Native.Rename(from, to) != 0) throw LastError("rename", from);
    }

    public void Delete(string path)
    {
        if (Native.Unlink(path) != 0) throw LastError("unlink", path);
    }

    public void SyncDirectory(string directory)
    {
        using var descriptor = OpenDescriptor(directory, Native.ReadOnly, isForWriter: true);
        if (Native.Sync(descriptor) != 0) throw LastError("fsync", directory);
    }

    public long FreeBytes(string directory)
    {
        if (Native.FileSystemStatus(directory, out var status) != 0) throw LastError("statvfs", directory);
        return (long)UInt128.Min(long.MaxValue, (UInt128)status.AvailableBlocks * status.FragmentSize);
    }

    public IDisposable Lock(string path)
    {
        var descriptor = OpenForLock(path);
        while (Native.Lock(descriptor, Native.LockExclusive | Native.LockNonBlocking) != 0)
        {
            var errno = Marshal.GetLastPInvokeError();
            if (errno == Native.Interrupted) continue;
            descriptor.Dispose();
            throw errno == Native.WouldBlock
                ? new DiskException("flock", path, errno, "another process has taken it: is a kvd running on this data directory?")
                : Error("flock", path, errno);
        }

        return new HeldLock(descriptor);
    }

    internal static DiskException LastError(string call, string path) => Error(call, path, Marshal.GetLastPInvokeError());

    internal static DiskException Error(string call, string path, int errno) =>
        new(call, path, errno, Marshal.GetPInvokeErrorMessage(errno));

    private static int FlagsOf(FileOpenMode mode) => mode switch
    {
        FileOpenMode.Read => Native.ReadOnly,
        FileOpenMode.ReadWrite or FileOpenMode.WriteDirect => Native.ReadWrite,
        FileOpenMode.CreateNew => Native.ReadWrite | Native.Create | Native.Exclusive,
        _ => throw new ArgumentOutOfRangeException(nameof(mode), mode, "not an open mode"),
    };

    /// <summary>NFS grants an exclusive flock only to a writer (flock(2)). Elsewhere a reader gets it, too, for example on a read-only file system.</summary>
    private FileDescriptor OpenForLock(string path)
    {
        var descriptor = Native.Open(path, Native.ReadWrite | Native.Create | Native.CloseOnExec, FileMode);
        return descriptor >= 0 ? new FileDescriptor(descriptor) : OpenDescriptor(path, Native.ReadOnly | Native.Create, isForWriter: false);
    }

    private FileDescriptor OpenDescriptor(string path, int flags, bool isForWriter)
    {
        while (true)
        {
            var descriptor = Native.Open(path, flags | Native.CloseOnExec, FileMode);
            if (descriptor >= 0) return new FileDescriptor(descriptor);
            var errno = Marshal.GetLastPInvokeError();
            if (errno == Native.Interrupted) continue;
            var failure = Error("open", path, errno);
            var mayWait = isForWriter && errno is Native.TooManyFiles or Native.TooManyFilesOnHost;
            if (!mayWait || waitForDescriptor?.Invoke(failure) != true) throw failure;
        }
    }

    /// <summary>Closing is not enough: between its fork and its exec, a child shares the descriptor, and the lock.</summary>
    private sealed class HeldLock(FileDescriptor descriptor) : IDisposable
    {
        public void Dispose()
        {
            if (!descriptor.IsClosed) _ = Native.Lock(descriptor, Native.Unlock);
            descriptor.Dispose();
        }
    }
}
