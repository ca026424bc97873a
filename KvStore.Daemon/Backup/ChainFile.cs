using System.Globalization;
using KvStore.Daemon.Config;
using KvStore.Protocol.Snapshots;

namespace KvStore.Daemon.Backup;

/// <summary>A snapshot or an increment in a directory. Each is a restore point.</summary>
/// <param name="Number">0 for the snapshot. Its increments count from 1.</param>
/// <param name="TimeMs">The time of the restore point, since the Unix epoch.</param>
internal sealed record ChainFile(string Path, int Number, long TimeMs)
{
    private const string TimeFormat = "yyyyMMdd'T'HHmmss.fff'Z.increment'";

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

    /// <summary>Reads the head and the end of a file. Returns null if that fails.</summary>
    /// <param name="checksAll">Whether it also verifies the checksums of the records.</param>
    public static SnapshotReader? TryRead(string path, out string problem, bool checksAll = false)
    {
        problem = "";
        try
        {
            using var file = InputFile.OpenRead(path);
            var reader = new SnapshotReader(file) { ReadsIncrements = true };
            while (checksAll && reader.End is null) reader.MoveNext();
            reader.SkipToEnd();
            return reader;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            problem = $"{path}: {e.Message}";
            return null;
        }
    }
}
