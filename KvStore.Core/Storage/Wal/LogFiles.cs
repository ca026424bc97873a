using KvStore.Core.Io;

namespace KvStore.Core.Storage.Wal;

/// <summary>The files of a log.</summary>
internal static class LogFiles
{
    /// <summary>Numbers of the segments in a directory, oldest first.</summary>
    /// <param name="prefix">In front of the names of the files: those of a previous member's WAL were set aside.</param>
    public static List<ulong> List(IFileSystem fileSystem, string directory, string prefix = "")
    {
        var segments = new List<ulong>();
        foreach (var file in fileSystem.List(directory))
            if (file.StartsWith(prefix, StringComparison.Ordinal) && WalFormat.TryParseSegmentName(file[prefix.Length..], out var number)) segments.Add(number);
        segments.Sort();
        return segments;
    }
}
