namespace KvStore.Daemon.Backup;

/// <summary>
/// The empty file `NAME.corrupt` beside a file of a chain that has failed a verification. Readers that otherwise trust
/// the end of a file verify all of a marked one. So a mark that outlasts the corruption costs only time.
/// </summary>
internal static class CorruptionMark
{
    public const string Suffix = ".corrupt";

    public static bool IsOn(string path) => File.Exists(path + Suffix);

    /// <summary>Sets or removes the mark, unless the directory is read-only.</summary>
    public static void Update(string path, bool isCorrupt)
    {
        if (IsOn(path) == isCorrupt) return;
        try
        {
            // CreateNew follows no link that the owner of the directory has planted.
            if (isCorrupt) new FileStream(path + Suffix, FileMode.CreateNew).Dispose();
            else File.Delete(path + Suffix);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // The caller reports the corruption itself.
        }
    }
}
