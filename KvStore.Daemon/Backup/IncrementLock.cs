namespace KvStore.Daemon.Backup;

/// <summary>
/// The lock that `save --incremental` holds from its choice of a chain until the increment is complete.
/// </summary>
internal static class IncrementLock
{
    private const int WouldBlockError = 11;

    /// <summary>Returns null if another process holds the lock.</summary>
    /// <exception cref="IOException">The file cannot be opened.</exception>
    /// <exception cref="UnauthorizedAccessException">This process may not open it.</exception>
    public static FileStream? TryTake(string directory)
    {
        var path = Path.Combine(directory, SnapshotDirectory.LockName);
        if (new FileInfo(path).LinkTarget is not null) throw new IOException($"'{path}' is a symbolic link: delete it");
        try
        {
            return new FileStream(path, new FileStreamOptions
            {
                Mode = FileMode.OpenOrCreate,
                Access = FileAccess.Write,
                Share = FileShare.None,
                UnixCreateMode = UnixFileMode.UserRead | UnixFileMode.UserWrite,
            });
        }
        catch (IOException e) when (e.HResult == WouldBlockError)
        {
            return null;
        }
    }

    /// <summary>Creates no file. If this process cannot use the lock, it counts as free.</summary>
    public static bool IsHeld(string directory) =>
        File.Exists(Path.Combine(directory, SnapshotDirectory.LockName)) && Touch(directory);

    /// <summary>Creates the file if it can, and returns whether another process holds the lock.</summary>
    public static bool Touch(string directory)
    {
        try
        {
            using var held = TryTake(directory);
            return held is null;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return false;
        }
    }
}
