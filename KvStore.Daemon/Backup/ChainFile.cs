using System.Globalization;
using KvStore.Core.SnapshotFiles;
using KvStore.Daemon.Config;

namespace KvStore.Daemon.Backup;

/// <summary>A snapshot or an increment in a directory. Each is a restore point.</summary>
/// <param name="Number">0 for the snapshot. Its increments count from 1.</param>
/// <param name="TimeMs">The time of the restore point, since the Unix epoch.</param>
internal sealed record ChainFile(string Path, int Number, long TimeMs)
{
    private const string TimeFormat = "yyyyMMdd'T'HHmmss.fff'Z.increment'";

    /// <summary>The size, or 0 if the file has vanished.</summary>
    public long Bytes => new FileInfo(Path) is { Exists: true } info ? info.Length : 0;

    /// <summary>Returns the name of an increment, such as `000012-20261228T143100.412Z.increment`.</summary>
    public static string NameOf(int number, long timeMs) =>
        $"{number:d6}-{DateTimeOffset.FromUnixTimeMilliseconds(timeMs).ToString(TimeFormat, CultureInfo.InvariantCulture)}";

    /// <summary>Returns null if the path does not name an increment.</summary>
    public static ChainFile? Increment(string path) =>
        System.IO.Path.GetFileName(path).Split('-') is [var digits, var rest]
        && int.TryParse(digits, NumberStyles.None, CultureInfo.InvariantCulture, out var number) && number > 0
        && DateTimeOffset.TryParseExact(rest, TimeFormat, CultureInfo.InvariantCulture, DateTimeStyles.AssumeUniversal, out var time)
            ? new(path, number, time.ToUnixTimeMilliseconds())
            : null;

    /// <summary>Reads the head and the end of a file.</summary>
    /// <param name="verified">The offsets between which it also verifies the checksums of the records.</param>
    /// <exception cref="IOException">The file is missing, corrupt or incomplete.</exception>
    /// <exception cref="UnauthorizedAccessException">This process may not read it.</exception>
    public static SnapshotReader Read(string path, (long From, long To) verified)
    {
        using var file = InputFile.OpenRead(path);
        var reader = new SnapshotReader(file) { ReadsIncrements = true, Verified = verified };
        reader.SkipToEnd();
        return reader;
    }

    /// <summary>Verifies the checksums as <see cref="Read"/> does, but decodes nothing. Returns the failure, or null.</summary>
    public Exception? Verify(SnapshotBlockReader blocks, (long From, long To) verified)
    {
        try
        {
            using var file = InputFile.OpenRead(Path, bufferBytes: 0);
            blocks.Verify(file, verified);
            return null;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return e;
        }
    }

    /// <summary>Like <see cref="Read"/>, but returns null if that fails.</summary>
    public static SnapshotReader? TryRead(string path, out string problem, (long From, long To) verified = default)
    {
        problem = "";
        try
        {
            return Read(path, verified);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            problem = $"{path}: {e.Message}";
            return null;
        }
    }
}
