using KvStore.Daemon.Config;

namespace KvStore.Daemon.Ctl.Snapshots;

/// <summary>The path of a snapshot, as an argument gives it.</summary>
internal static class SnapshotPath
{
    /// <exception cref="UsageException">It cannot be one.</exception>
    public static string Of(string argument) => argument == "-"
        ? throw new UsageException("a snapshot is a file, and cannot go through standard input or output: name one")
        : OfAny(argument);

    /// <summary>The same for what need not be a file.</summary>
    /// <exception cref="UsageException">It is empty.</exception>
    public static string OfAny(string argument) => argument.Length > 0 ? argument : throw new UsageException("the path is empty");

    /// <summary>Opens a snapshot to read it. That takes a file, because the end says what the rest means.</summary>
    /// <exception cref="UsageException">The file cannot be opened, or it is a pipe.</exception>
    public static FileStream OpenFile(string path)
    {
        var file = Open(path);
        if (file.CanSeek) return file;
        file.Dispose();
        throw new UsageException($"'{path}' is a pipe, and a snapshot is read from a file: save it first");
    }

    /// <summary>Opens anything to read it once.</summary>
    /// <exception cref="UsageException">The file cannot be opened.</exception>
    public static FileStream Open(string path)
    {
        try
        {
            return InputFile.OpenRead(path);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new UsageException($"cannot read '{path}': {(Directory.Exists(path) ? "it is a directory" : e.Message)}");
        }
    }
}
