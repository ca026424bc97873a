using System.Runtime.InteropServices;
using KvStore.Daemon.Config;
using KvStore.Daemon.Reporting;
using Microsoft.Win32.SafeHandles;

namespace KvStore.Daemon.Backup;

/// <summary>
/// A new file that appears under its name only when it is complete and on the disk. Until then it is beside it, as NAME.part, and goes away if it is given up.
/// It never takes the place of another one.
/// </summary>
internal sealed partial class CompleteFile : IDisposable
{
    private const string Suffix = ".part";

    /// <summary>Twice what a node with the usual settings needs to take writes, if it has its data on the same disk.</summary>
    private const long UsualSpaceBytes = 512L << 20;

    private const long BytesPerCheck = 16L << 20;
    private const int InvalidArgumentError = 22;
    private const int NotSupportedError = 95;

    private readonly string _path;
    private readonly string _part;
    private long _nextCheck = BytesPerCheck;

    /// <param name="path">Its name.</param>
    /// <param name="spaceForOthersBytes">See <see cref="CheckSpace"/>.</param>
    /// <exception cref="IOException">It cannot be created, or another process is writing it, or the name is taken.</exception>
    /// <exception cref="UnauthorizedAccessException">This process may not.</exception>
    public CompleteFile(string path, long spaceForOthersBytes = UsualSpaceBytes)
    {
        _path = Path.GetFullPath(path);
        _part = _path + Suffix;
        SpaceForOthersBytes = spaceForOthersBytes;
        if (Path.Exists(_path)) throw new IOException($"'{path}' exists already: name another file");
        DeleteAbandoned(_part);
        if (Path.Exists(_part)) throw new IOException($"another command is writing '{path}': wait for it, or name another file");
        Stream = new WriteBackStream(_part);
    }

    public WriteBackStream Stream { get; }

    /// <summary>How much of the disk stays free.</summary>
    public long SpaceForOthersBytes { get; private set; }

    /// <summary>Whether less than that is free, so that only a small file can be completed.</summary>
    public bool IsSpaceLow => new DriveInfo(Path.GetDirectoryName(_path)!).AvailableFreeSpace < SpaceForOthersBytes;

    /// <summary>Deletes a file that was not completed, unless another process is writing it.</summary>
    /// <exception cref="UnauthorizedAccessException">This process may not.</exception>
    public static void DeleteAbandoned(string part)
    {
        try
        {
            // kvctl never creates a link here, and a user who planted one must not get to choose which file is opened.
            using var file = new FileInfo(part).LinkTarget is null ? new FileStream(part, FileMode.Open, FileAccess.Write, FileShare.None) : null;
            File.Delete(part);
        }
        catch (IOException)
        {
            // The file does not exist, another process is writing it, or it has just been completed.
        }
    }

    /// <summary>Leaves twice as much space as a node needs to take writes, because its data may be on the same disk.</summary>
    public void LeaveSpaceFor(ulong reserveBytes) =>
        SpaceForOthersBytes = Math.Max(SpaceForOthersBytes, Twice(reserveBytes));

    /// <summary>The space that a file usually leaves beside a node with this reserve.</summary>
    public static long SpaceFor(ulong reserveBytes) => Math.Max(UsualSpaceBytes, Twice(reserveBytes));

    /// <summary>Leaves space for other files, too, and checks it at once. Many small files must not fill the disk either.</summary>
    /// <exception cref="IOException">Too little space is left.</exception>
    public void AlsoLeave(long bytes)
    {
        SpaceForOthersBytes += Math.Min(bytes, long.MaxValue - SpaceForOthersBytes);
        _nextCheck = 0;
        CheckSpace();
    }

    /// <summary>A large file must not fill the disk, because a node may have its data there. Call this while writing.</summary>
    /// <exception cref="IOException">Too little space is left.</exception>
    public void CheckSpace()
    {
        if (Stream.Position < _nextCheck) return;
        _nextCheck = Stream.Position + BytesPerCheck;
        if (!IsSpaceLow) return;
        throw new IOException(
            $"the disk of '{Path.GetDirectoryName(_path)}' has less than {HumanText.Bytes((ulong)SpaceForOthersBytes)} left, "
            + "which a node or the next snapshot may need: free some space, or choose another disk");
    }

    /// <summary>Waits until everything is on the disk, and gives the file its name.</summary>
    /// <exception cref="IOException">The disk did not take all of it, or the name is taken now.</exception>
    /// <param name="path">Another name in the same directory, for a file that is named by its content.</param>
    public void Complete(string? path = null)
    {
        Stream.ThrowIfLost();
        if (Sync(Stream.SafeFileHandle) != 0) throw SyncFailure(_part);
        if (!File.Exists(_part))
            throw new IOException($"another command has deleted '{_part}': give each host a directory of its own");
        File.Move(_part, path ?? _path);
        SyncDirectory(Path.GetDirectoryName(_path)!);
        Stream.Dispose();
    }

    public void Dispose()
    {
        if (!Stream.CanWrite) return;
        File.Delete(_part);
        Stream.Dispose();
    }

    /// <summary>Without this, a power cut could undo the renaming.</summary>
    /// <exception cref="IOException">The disk has failed.</exception>
    internal static void SyncDirectory(string directory)
    {
        using var file = new SafeFileHandle(Libc.Open(directory, flags: 0), ownsHandle: true);
        if (file.IsInvalid) return; // It may be written, but not read.
        if (Sync(file) != 0 && IsFailureOfDirectory(Marshal.GetLastPInvokeError())) throw SyncFailure(directory);
    }

    /// <summary>Some file systems, such as SMB shares, cannot sync a directory at all.</summary>
    internal static bool IsFailureOfDirectory(int error) => error is not (InvalidArgumentError or NotSupportedError);

    private static long Twice(ulong bytes) => 2 * (long)Math.Min(bytes, long.MaxValue / 2);

    private static IOException SyncFailure(string path) => new($"cannot sync '{path}': {Marshal.GetPInvokeErrorMessage(Marshal.GetLastPInvokeError())}");

    /// <summary>Not <c>FileStream.Flush(true)</c>: that returns normally when fsync fails.</summary>
    [LibraryImport("libc.so.6", EntryPoint = "fsync", SetLastError = true)]
    private static partial int Sync(SafeFileHandle file);
}
