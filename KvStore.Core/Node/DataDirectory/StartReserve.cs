using KvStore.Core.Io;
using KvStore.Core.Storage;

namespace KvStore.Core.Node.DataDirectory;

/// <summary>
/// The ballast of a data directory: the file <c>reserve</c>, 8 MiB. If the disk is full, a start deletes it, and uses the space for the origin file, the
/// identity, the manifest and the first segment of the WAL. When the node is open, it restores the file before it writes anything else. So a node can start on
/// a full disk again and again.
/// </summary>
internal static class StartReserve
{
    public const string FileName = "reserve";

    private const long Bytes = 8 << 20;

    /// <summary>
    /// A start keeps a part of the space, so all of it may not come back. Half is still enough for the next start. The rest is left for a flush, after which
    /// the WAL retires the segments of earlier starts.
    /// </summary>
    private const long ReducedBytes = Bytes / 2;

    private const long PageBytes = 4096;

    /// <summary>Call this before the start writes anything.</summary>
    /// <exception cref="DiskException">The disk failed.</exception>
    public static void Release(IFileSystem fileSystem, string directory)
    {
        if (fileSystem.FreeBytes(directory) >= Bytes) return;
        new Ballast(fileSystem, Path.Combine(directory, FileName), Bytes).Release();

        // The store would release its own ballast too, but only after the first writes of the start.
        new Ballast(fileSystem, Path.Combine(directory, DataDirectoryInspection.StoreName, StorageEngine.BallastName), bytes: 0).Release();
    }

    /// <summary>
    /// Call this when the start has written everything that it needs. It does not ask how much space is free: btrfs counts freed blocks only after its
    /// next commit, and an allocation forces that commit.
    /// </summary>
    /// <exception cref="DiskException">The disk failed.</exception>
    public static void Recreate(IFileSystem fileSystem, string directory)
    {
        var path = Path.Combine(directory, FileName);
        try
        {
            using var file = fileSystem.Open(path, fileSystem.FileExists(path) ? FileOpenMode.ReadWrite : FileOpenMode.CreateNew);
            if (file.Length >= Bytes || TryGrow(file, Bytes)) return;
            for (var step = ReducedBytes; step >= PageBytes && file.Length < ReducedBytes; step /= 2) TryGrow(file, Math.Min(file.Length + step, ReducedBytes));
        }
        catch (DiskException e) when (e.IsDiskFull)
        {
            // Inodes or a quota are used up. The node runs without the reserve.
        }
    }

    private static bool TryGrow(IFile file, long length)
    {
        var before = file.Length;
        try
        {
            file.Allocate(length);
            return true;
        }
        catch (DiskException e) when (e.IsDiskFull)
        {
            // A part may have been allocated.
            file.Truncate(before);
            return false;
        }
    }
}
