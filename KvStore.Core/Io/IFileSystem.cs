namespace KvStore.Core.Io;

internal enum FileOpenMode
{
    /// <summary>The file must exist; read only.</summary>
    Read,

    /// <summary>The file must exist; read and write.</summary>
    ReadWrite,

    /// <summary>The file must not exist; read and write.</summary>
    CreateNew,

    /// <summary>The file must exist; only for writes of whole pages. They bypass the page cache where possible, and still need a sync.</summary>
    WriteDirect,
}

/// <summary>
/// The only way to the disk. The real one is <c>OsFileSystem</c>. Simulations use a disk that loses, tears and refuses data. Paths are absolute.
/// Every failure is a <see cref="DiskException"/> that names the call, the path and the errno.
/// </summary>
internal interface IFileSystem
{
    IFile Open(string path, FileOpenMode mode);

    bool FileExists(string path);

    /// <summary>Names (not paths) of the files in a directory, in ordinal order. Empty if the directory does not exist.</summary>
    IReadOnlyList<string> List(string directory);

    /// <summary>Creates the directory and its parents; existing ones are fine.</summary>
    void CreateDirectory(string directory);

    /// <summary>Atomically replaces <paramref name="to"/>. Durable only after <see cref="SyncDirectory"/>.</summary>
    void Rename(string from, string to);

    void Delete(string path);

    /// <summary>fsync of a directory: makes creations, renames and deletions in it durable.</summary>
    void SyncDirectory(string directory);

    /// <summary>How many bytes an unprivileged writer may still use on the file system of the directory.</summary>
    long FreeBytes(string directory);

    /// <summary>
    /// Takes an exclusive advisory lock (flock) on a file, and creates the file if necessary. Throws <see cref="DiskException"/> with EWOULDBLOCK if
    /// another process holds the lock. Dispose releases it.
    /// </summary>
    IDisposable Lock(string path);
}

/// <summary>An open file. Any threads may read at the same time. Writes and syncs have one owner at a time.</summary>
internal interface IFile : IDisposable
{
    string Path { get; }

    long Length { get; }

    /// <summary>Reads up to <c>buffer.Length</c> bytes at <paramref name="offset"/>. There are fewer only at the end of the file.</summary>
    int Read(long offset, Span<byte> buffer);

    /// <summary>
    /// Fills the buffer if all of the data is in the page cache, so that the caller never waits for the disk. Otherwise returns false, for any reason, and the
    /// buffer's content is undefined. <see cref="Read"/> then reports the cause.
    /// </summary>
    bool TryReadNow(long offset, Span<byte> buffer);

    /// <summary>Begins to load a range into the page cache, and does not wait for it. This is only a hint.</summary>
    void ReadAhead(long offset, long length)
    {
    }

    /// <summary>Drops synced data from the page cache, so that the next read of the range comes from the disk. This is only a hint.</summary>
    /// <returns>The range that was dropped, which may be larger.</returns>
    (long From, long To) DropCached(long offset, long length);

    /// <summary>Writes all bytes at <paramref name="offset"/>, growing the file if needed.</summary>
    void Write(long offset, ReadOnlySpan<byte> bytes);

    /// <summary>
    /// fdatasync. When it returns, everything that was written before the call survives a power cut. A failure is final: stop, and never call it
    /// again.
    /// </summary>
    void DataSync();

    /// <summary>
    /// Begins to write the first <paramref name="length"/> bytes to the disk, and waits for what earlier calls began. So little is left for the sync
    /// of a large file, and syncs of other files do not wait behind it. This promises nothing about a power cut. A failure is as final as one of
    /// <see cref="DataSync"/>.
    /// </summary>
    void WriteBack(long length);

    /// <summary>
    /// Reserves space for <paramref name="length"/> bytes from the start (fallocate) and sets the length. On btrfs, the space also serves for overwrites only
    /// if the file is empty at the first call. ZFS reserves nothing.
    /// </summary>
    void Allocate(long length);

    void Truncate(long length);
}
