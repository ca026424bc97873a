using KvStore.Core.Io;

namespace KvStore.Core.Storage;

/// <summary>
/// A file that only takes up space. When other files have filled the disk, its owner deletes it, to do what must not fail for lack of space. The file
/// returns when enough space is free. Any thread.
/// </summary>
internal sealed class Ballast(IFileSystem fs, string path, long bytes)
{
    private readonly Lock _lock = new();

    /// <summary>Frees the space. True if there was some.</summary>
    public bool Release()
    {
        lock (_lock)
        {
            if (!fs.FileExists(path)) return false;
            fs.Delete(path);
            return true;
        }
    }

    /// <summary>Takes the space again, if enough is left after that.</summary>
    public void Restore(long leaveFree)
    {
        lock (_lock)
        {
            if (bytes == 0 || fs.FileExists(path) || fs.FreeBytes(Path.GetDirectoryName(path)!) < bytes + leaveFree) return;
            try
            {
                using var file = fs.Open(path, FileOpenMode.CreateNew);
                file.Allocate(bytes);
            }
            catch (DiskException e) when (e.IsDiskFull)
            {
                // If inodes or a quota are used up, the file may not exist at all.
                if (fs.FileExists(path)) fs.Delete(path);
            }
        }
    }
}
