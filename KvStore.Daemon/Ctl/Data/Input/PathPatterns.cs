using System.Runtime.InteropServices;

namespace KvStore.Daemon.Ctl.Data.Input;

/// <summary>Shell patterns for relative paths, as in .gitignore. One without a slash matches a name at any depth.</summary>
internal sealed partial class PathPatterns(string[] patterns)
{
    private const int WildcardsStopAtSlashes = 1;

    /// <summary>Whether a pattern matches the path, or a directory that contains it.</summary>
    public bool Match(string path, bool isDirectory)
    {
        if (patterns.Length == 0) return false;
        if (Array.Exists(patterns, pattern => Matches(pattern, path, isDirectory))) return true;
        return path.LastIndexOf('/') is > 0 and var end && Match(path[..end], isDirectory: true);
    }

    /// <summary>As a sparse checkout selects: the last pattern for the path decides, or else its directory. ! negates.</summary>
    public bool Select(string path, bool isDirectory)
    {
        var last = Array.FindLast(patterns, pattern => Matches(pattern.TrimStart('!'), path, isDirectory));
        if (last is not null) return !last.StartsWith('!');
        return path.LastIndexOf('/') is > 0 and var end && Select(path[..end], isDirectory: true);
    }

    private static bool Matches(string pattern, string path, bool isDirectory)
    {
        if (pattern.EndsWith('/') && !isDirectory) return false;
        var glob = pattern.TrimEnd('/');
        if (!glob.Contains('/')) return FnMatch(glob, Path.GetFileName(path), WildcardsStopAtSlashes) == 0;
        if (glob.StartsWith("**/", StringComparison.Ordinal) && Matches(pattern[3..], path, isDirectory)) return true;
        var relative = glob.StartsWith("./", StringComparison.Ordinal) ? glob[2..] : glob.TrimStart('/');
        return FnMatch(relative, path, glob.Contains("**", StringComparison.Ordinal) ? 0 : WildcardsStopAtSlashes) == 0;
    }

    [LibraryImport("libc.so.6", EntryPoint = "fnmatch", StringMarshalling = StringMarshalling.Utf8)]
    private static partial int FnMatch(string pattern, string text, int flags);
}
