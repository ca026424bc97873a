using KvStore.Core.Io;
using KvStore.Core.Primitives;

namespace KvStore.Core.Storage.Wal;

/// <summary>
/// Finds out what a log holds, and whether its end is torn or corrupt. If anything in the log says that the first invalid batch was durable, it is
/// corrupt. Otherwise the log ends there. Reads only.
/// </summary>
internal sealed class LogScan(string directory, WalIdentity identity, SegmentScanner scanner, string prefix = "")
{
    /// <summary>Oldest first.</summary>
    public List<ScannedSegment> Segments { get; } = [];

    /// <summary>The highest LSN that the log itself calls durable.</summary>
    public Lsn KnownDurable { get; private set; }

    /// <summary>The LSN after the last whole batch.</summary>
    public Lsn Next { get; private set; } = new(1);

    public long TornBytes { get; private set; }

    /// <summary>Set if the log is corrupt. Then the rest describes what stands before the corruption.</summary>
    public WalCorruption? Corruption { get; private set; }

    /// <summary>Reads every header up to the first corrupt one, and every batch of the last segment before that.</summary>
    /// <exception cref="WalRefusedException">The files are another node's, or of a newer format.</exception>
    /// <param name="mode">The mode in which the files are opened. A caller that continues the log must be able to write.</param>
    public void Run(IFileSystem fileSystem, IReadOnlyList<ulong> numbers, FileOpenMode mode)
    {
        (IFile File, string What)? corrupt = null;
        foreach (var number in numbers)
        {
            var file = fileSystem.Open(Path.Combine(directory, prefix + WalFormat.SegmentName(number)), mode);
            if (TryReadHeader(file, number, out var fault)) continue;
            file.Dispose();
            corrupt = (file, fault);
            break;
        }

        // A corrupt header does not say where the segment before it ends. The batches there do.
        if (Segments.Count > 0) FindEnd(Segments[^1]);
        if (corrupt is var (header, what)) SetCorruption(header, 0, Next, what);
    }

    public WalCorruption CorruptionAt(IFile file, int offset, Lsn from, string what) => new(file.Path, offset, from, KnownDurable, what);

    /// <summary>Notes corruption. Only the first counts.</summary>
    public void SetCorruption(WalCorruption corruption) => Corruption ??= corruption;

    private void SetCorruption(IFile file, int offset, Lsn from, string what) => SetCorruption(CorruptionAt(file, offset, from, what));

    private bool TryReadHeader(IFile file, ulong number, out string fault)
    {
        if (scanner.ReadStart(file, number, identity, out fault) is not { } segment) return false;
        var header = segment.Header;
        fault = $"segment {header.Previous}, which comes before, is missing";
        if (Segments.Count > 0 && header.Previous != Segments[^1].Header.Number) return false;
        if (Segments.Count > 0) Segments[^1].End = header.PreviousEnd;
        Segments.Add(segment);
        RaiseDurable(header.Durable);
        return true;
    }

    private void FindEnd(ScannedSegment segment)
    {
        scanner.Open(segment.File);
        var offset = segment.Header.FirstBatchOffset;
        Next = segment.Header.FirstLsn;
        while (scanner.TryReadBatch(segment.Header, offset, out var header, out _) && header.FirstLsn == Next)
        {
            RaiseDurable(header.Durable);
            Next = new Lsn(header.LastLsn.Value + 1);
            offset += WalFormat.AlignUp(header.TotalBytes);
        }

        segment.End = offset;
        if (scanner.TryReadHeader(segment.Header, offset, out var torn)) TornBytes = torn.TotalBytes;
        LookBehind(segment, offset);

        // The content of an unreadable sector is unknown. It may be the last acknowledged write.
        if (scanner.Unreadable is var (place, reason)) SetCorruption(segment.File, place, Next, reason);
        if (KnownDurable >= Next) SetCorruption(segment.File, offset, Next, "a batch is missing or its checksum is wrong");
    }

    /// <summary>
    /// A whole batch behind the end proves nothing by itself, because the sectors of an unsynced batch reach the disk in any order. But what it says
    /// about durability is true.
    /// </summary>
    private void LookBehind(ScannedSegment segment, int offset)
    {
        for (; scanner.Bytes(offset, BatchHeader.Bytes).Length == BatchHeader.Bytes; offset += WalFormat.PageBytes)
            if (scanner.TryReadBatch(segment.Header, offset, out var header, out _)) RaiseDurable(header.Durable);
    }

    private void RaiseDurable(Lsn durable)
    {
        if (durable > KnownDurable) KnownDurable = durable;
    }
}
