namespace KvStore.Daemon.Config;

/// <summary>Reads the kernel's files about a process or a cgroup.</summary>
internal static class ProcFile
{
    /// <summary>None if the process has ended, or belongs to another user.</summary>
    public static string[] Lines(string path, string name)
    {
        try
        {
            return InputFile.ReadLines(Path.Combine(path, name));
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return [];
        }
    }
}
