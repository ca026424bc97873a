namespace KvStore.Core.Io;

/// <summary>A file operation failed. Callers refuse the work, or stop the node. Only after a shortage do they try again.</summary>
internal sealed class DiskException(string call, string path, int errno, string reason)
    : IOException($"{call} of {path} failed: {reason} (errno {errno})")
{
    public string Call { get; } = call;

    public string Path { get; } = path;

    public int Errno { get; } = errno;

    public bool IsDiskFull => Errno is 28 or 122; // ENOSPC, EDQUOT

    /// <summary>
    /// The process or the host lacks descriptors or memory. This says nothing about the file, and will pass. In a running node it happens to readers. Some
    /// descriptors are kept for writers (<see cref="OpenFileLimit.IsNear"/>), and a writer that gets none waits (<see cref="OsFileSystem"/>).
    /// </summary>
    public bool IsShortage => Errno is 12 or 23 or 24; // ENOMEM, ENFILE, EMFILE
}

/// <summary>A newer release wrote something that this one does not know. Nothing is corrupt.</summary>
internal sealed class NewerReleaseException(string message) : IOException(message);

/// <summary>A replica's records are not what they should be, although no file is corrupt.</summary>
internal sealed class DivergenceException(string message) : IOException(message);

/// <summary>Bytes on disk have a wrong checksum or a wrong structure. Names the file and the offset.</summary>
internal sealed class CorruptionException(string path, long offset, string what)
    : IOException($"{path} is corrupt at offset {offset}: {what}")
{
    public string Path { get; } = path;

    public long Offset { get; } = offset;

    public string What { get; } = what;

    /// <summary>Whether a retry can read the same data without the corrupt part.</summary>
    public bool IsDispensable { get; init; }

    /// <summary>
    /// Returns the corruption that a failed read means. A file that cannot be read at all is as lost as one with a wrong checksum. Returns null if the cause is
    /// transient (<see cref="DiskException.IsShortage"/>), or says nothing about the file.
    /// </summary>
    public static CorruptionException? Of(Exception cause) => cause switch
    {
        CorruptionException corruption => corruption,
        DiskException { IsShortage: false } failure => new CorruptionException(failure.Path, 0, failure.Message),
        _ => null,
    };
}
