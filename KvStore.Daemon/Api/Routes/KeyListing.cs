using System.Buffers.Binary;
using System.IO.Hashing;
using System.Text;
using KvStore.Core.Node.Requests.Data;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Api.Routes;

/// <summary>
/// Collects one page of a listing from the pages of scans, without I/O. Keys that have the delimiter after the prefix are folded into their common prefix, and
/// the next scan begins behind them. So the work follows the number of lines, not of keys.
/// </summary>
/// <param name="first">The first scan. Its limit of records is that of the lines.</param>
/// <param name="delimiter">Empty = none.</param>
/// <param name="part">If it is given, only keys that contain it after the prefix are listed. Case does not matter.</param>
internal sealed class KeyListing(ScanRequest first, byte[] delimiter, string? part = null)
{
    private const int MaxScans = 256;
    private const long MaxReadBytes = 4 << 20;

    // Most of what a scan with a delimiter reads may be skipped, so it reads little.
    private const int FoldingRecords = 250;
    private const int FoldingBytes = 128 << 10;

    private const int SearchRecords = 2_000;

    private int _scans;
    private long _readBytes;

    public ScanRequest First => first;

    public List<Line> Lines { get; } = [];

    /// <summary>The weakest consistency of the scans.</summary>
    public ReadConsistency Achieved { get; private set; } = ReadConsistency.Quorum;

    /// <summary>The first key that has not been looked at. Null at the end of the prefix.</summary>
    public byte[]? Next { get; private set; } = first.Start.ToArray();

    /// <summary>The scan whose page <see cref="Add"/> needs next. Null if the listing is complete.</summary>
    public ScanRequest? NextScan =>
        Next is null || Lines.Count == first.LimitRecords || _scans == MaxScans || _readBytes >= MaxReadBytes ? null
        : part is not null ? first with { Start = Next, LimitRecords = SearchRecords }
        : delimiter.Length == 0 ? first with { Start = Next, LimitRecords = first.LimitRecords - (uint)Lines.Count }
        : first with { Start = Next, LimitRecords = FoldingRecords, LimitBytes = FoldingBytes };

    public void Add(ScanRequest scan, ScanPage page)
    {
        _scans++;
        if (Achieved == ReadConsistency.Quorum || page.Achieved == ReadConsistency.Nearest) Achieved = page.Achieved;
        foreach (var record in page.Records)
        {
            _readBytes += record.Key.Length + record.Value.Length;
            if (record.Key.Span.SequenceCompareTo(Next) < 0) continue;
            if (Lines.Count == first.LimitRecords) return;
            if (part is not null && !Encoding.UTF8.GetString(record.Key.Span[first.Prefix.Length..]).Contains(part, StringComparison.OrdinalIgnoreCase))
                continue;
            var found = delimiter.Length == 0 ? -1 : record.Key.Span[first.Prefix.Length..].IndexOf(delimiter);
            var line = new Line(record, page, found < 0 ? default : record.Key[..(first.Prefix.Length + found + delimiter.Length)]);
            Lines.Add(line);
            Next = line.IsFolded ? ScanRange.SuccessorOf(line.CommonPrefix.Span) : [.. record.Key.Span, 0];
            if (Next.Length > 0 && Next.AsSpan().StartsWith(first.Prefix.Span)) continue;
            Next = null;
            return;
        }

        if (!page.More || !ScanCursor.TryResume(scan with { Cursor = page.Cursor }, out var resume)) Next = null;
        else if (resume.AsSpan().SequenceCompareTo(Next) > 0) Next = resume;
    }

    /// <summary>Returns a hash that changes with the lines, and with whether more may follow.</summary>
    public string Hash()
    {
        var hash = new XxHash128();
        Span<byte> head = stackalloc byte[3 * sizeof(ulong)];
        foreach (var line in Lines)
        {
            var (key, revision) = line.IsFolded ? (line.CommonPrefix, default) : (line.Record.Key, line.Record.Revision);
            BinaryPrimitives.WriteUInt64LittleEndian(head, ((ulong)revision.Node << 32) | (uint)key.Length);
            BinaryPrimitives.WriteUInt64LittleEndian(head[8..], revision.Index);
            BinaryPrimitives.WriteUInt64LittleEndian(head[16..], revision.Ticks);
            hash.Append(head);
            hash.Append(key.Span);
        }

        if (Next is not null) hash.Append([1]);
        return Convert.ToHexStringLower(hash.GetCurrentHash());
    }

    /// <summary>A record, or a common prefix with the first of its records.</summary>
    internal readonly record struct Line(ScanRecord Record, ScanPage Page, ReadOnlyMemory<byte> CommonPrefix)
    {
        public bool IsFolded => !CommonPrefix.IsEmpty;
    }
}
