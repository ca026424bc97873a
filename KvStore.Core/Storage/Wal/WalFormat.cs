using System.Globalization;

namespace KvStore.Core.Storage.Wal;

/// <summary>Sizes and names of the log's files. The format is specified in docs/reference/storage-format.md, 'Write-ahead log'.</summary>
internal static class WalFormat
{
    /// <summary>Batches start on multiples of this, so that no device sector that holds synced data is ever written again.</summary>
    public const int PageBytes = 4096;

    /// <summary>The largest segment, and so the largest submission, because offsets have 32 bits.</summary>
    public const int MaxSegmentBytes = 1 << 30;

    /// <summary>Up to this size, the time of a batch depends on the disk's latency, and not on its bandwidth.</summary>
    public const int SmallBatchBytes = 64 << 10;

    /// <summary>A segment ready to be used, filled once.</summary>
    public const string SpareName = "spare.wal";

    /// <summary>A spare that is being filled; worthless at a start.</summary>
    public const string FillingName = "filling.wal";

    /// <summary>A file that will become a segment: a spare, or a new file, if no spare was ready. Its content is worthless after a crash.</summary>
    public const string RollingName = "rolling.wal";

    private const string SegmentPrefix = "wal-";
    private const string Suffix = ".wal";
    private const int Digits = 10;

    public static int AlignUp(int bytes) => checked(bytes + PageBytes - 1) & -PageBytes;

    public static string SegmentName(ulong number) => string.Create(CultureInfo.InvariantCulture, $"{SegmentPrefix}{number:D10}{Suffix}");

    public static bool TryParseSegmentName(string name, out ulong number)
    {
        number = 0;
        return name.Length == SegmentPrefix.Length + Digits + Suffix.Length
            && name.StartsWith(SegmentPrefix, StringComparison.Ordinal)
            && name.EndsWith(Suffix, StringComparison.Ordinal)
            && ulong.TryParse(name.AsSpan(SegmentPrefix.Length, Digits), NumberStyles.None, CultureInfo.InvariantCulture, out number)
            && number > 0;
    }
}
