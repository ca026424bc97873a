using KvStore.Core.Io;
using KvStore.Core.Storage;

namespace KvStore.Core.Node.DataDirectory;

/// <summary>
/// The ballast of a data directory: the file <c>reserve</c>, 8 MiB. If the disk is full, a start deletes it, and uses the space for the identity, the
/// manifest and the first segment of the WAL. When the node is open, it restores the file before it writes anything else. So a node can start on a full disk
/// again and again.
/// </summary>
public static class StartReserve
{
    public const string FileName = "reserve";

    private const long Bytes = 8 << 20;

    /// <summary>Call this before the start writes anything.</summary>
    /// <exception cref="DiskException">The disk failed.</exception>
    public static void Release(IFileSystem fileSystem, string directory)
    {
        if (fileSystem.FreeBytes(directory) < Bytes) In(fileSystem, directory).Release();
    }

    /// <summary>
    /// Call this when the start has written everything that it needs. If there is no disk space for the reserve, the node continues without it.
    /// </summary>
    /// <exception cref="DiskException">The disk failed.</exception>
    public static void Recreate(IFileSystem fileSystem, string directory) => In(fileSystem, directory).Restore(leaveFree: 0);

    private static Ballast In(IFileSystem fileSystem, string directory) => new(fileSystem, Path.Combine(directory, FileName), Bytes);
}
