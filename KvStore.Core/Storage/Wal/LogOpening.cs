using KvStore.Core.Io;
using KvStore.Core.Primitives;

namespace KvStore.Core.Storage.Wal;

/// <summary>
/// Starts a new segment before the node sends anything, because the log never appends behind a cut. First the states and the unsynced batches become
/// durable, and then the segment's name. So a segment with a name is complete, and a crash in between leaves the log unchanged.
/// </summary>
internal sealed class LogOpening(IFileSystem fileSystem, string directory, WalOptions options, WalIdentity identity)
{
    /// <summary>The least space for records in a first segment.</summary>
    private const int MinFreeBytes = 1 << 20;

    private bool _isFilled;

    /// <summary>The salt of the new segment.</summary>
    public required ulong Salt { get; init; }

    /// <summary>The log that the new segment continues.</summary>
    public required LogScan Scan { get; init; }

    public required SegmentSet Segments { get; init; }

    /// <summary>Where the next batch goes in the new segment.</summary>
    public int NextOffset { get; private set; }

    public ulong Number => Last is { } last ? last.Header.Number + 1 : 1;

    private ScannedSegment? Last => Scan.Segments.Count > 0 ? Scan.Segments[^1] : null;

    private string SparePath => Path.Combine(directory, WalFormat.SpareName);

    public void Run(DurableGroupStates groups, LogReplay replay, List<(int Offset, int Length)> tail)
    {
        var previousEnd = replay.DurableEnd;
        var first = SegmentHeader.FirstBatchAfter(groups.Count);
        var needed = first + tail.Sum(batch => WalFormat.AlignUp(batch.Length)) + 2 * WalFormat.PageBytes;
        var path = ClaimFile(Math.Max(options.SegmentBytes, needed), Math.Min(needed + MinFreeBytes, Math.Max(options.SegmentBytes, needed)), out var bytes);
        var head = EncodeHead(groups, previousEnd, bytes, first);

        // The file may have been a segment that was recycled just before a crash. Its old name must be gone from the disk before its content is.
        fileSystem.SyncDirectory(directory);

        // The copied batches are replayed into the new segment. It therefore belongs to the set before it has its name.
        var segment = new Segment(Number, fileSystem.Open(path, FileOpenMode.ReadWrite), bytes);
        if (!_isFilled) segment.FilledBytes = 0;
        Segments.Add(segment);
        segment.File.Write(0, head);
        CopyTail(segment.File, first, tail, replay);
        segment.File.DataSync();

        var finalPath = Path.Combine(directory, WalFormat.SegmentName(Number));
        fileSystem.Rename(path, finalPath);
        fileSystem.SyncDirectory(directory);
        segment.Reopen(fileSystem.Open(finalPath, FileOpenMode.ReadWrite));
        if (Last is { } last) CutPrevious(last, previousEnd);
        RemoveLeftovers();
    }

    private byte[] EncodeHead(DurableGroupStates groups, int previousEnd, int bytes, int first)
    {
        var head = new byte[first];
        groups.Write(head.AsSpan(WalFormat.PageBytes));
        var header = new SegmentHeader(
            identity, Number, Salt, new Lsn(Scan.KnownDurable.Value + 1), new Lsn(Scan.Next.Value - 1), Last?.Header.Number ?? 0, previousEnd,
            bytes, first, groups.EncodedBytes)
        { OldestWithDetached = Segments.OldestWithDetached() ?? Number };
        header.Write(head.AsSpan(0, WalFormat.PageBytes + groups.EncodedBytes));
        return head;
    }

    private void CopyTail(IFile file, int offset, List<(int Offset, int Length)> tail, LogReplay replay)
    {
        foreach (var (from, length) in tail)
        {
            var padded = new byte[WalFormat.AlignUp(length)];
            Last!.File.Read(from, padded.AsSpan(0, length));
            if (!BatchHeader.TryRead(padded, Last.Header, from, int.MaxValue, out var header)) Invariant.Fail("a batch changed between two reads");
            header = header with { Salt = Salt, Page = offset / WalFormat.PageBytes };
            header.Write(padded.AsSpan(0, length));
            file.Write(offset, padded);
            Invariant.Check(replay.Replay(padded.AsSpan(0, length), header, Number, offset));
            offset += padded.Length;
        }

        NextOffset = offset;
    }

    /// <summary>
    /// Returns a file of the right size that means nothing yet. If an earlier opening or process left one, it is used again, because a full disk may have
    /// no other. A restart without a spare does not wait until one is filled. Its syncs are slower until then.
    /// </summary>
    /// <param name="bytes">The size of the file. On a full disk, it may be as small as the minimum.</param>
    private string ClaimFile(int wanted, int least, out int bytes)
    {
        bytes = wanted;
        var path = Path.Combine(directory, WalFormat.RollingName);
        if (HasLength(path, wanted)) return path;
        if (HasLength(SparePath, wanted))
        {
            fileSystem.Rename(SparePath, path);
            _isFilled = true;
            return path;
        }

        if (fileSystem.FileExists(path)) fileSystem.Delete(path);
        using var file = fileSystem.Open(path, FileOpenMode.CreateNew);
        if (Last is not null) bytes = Allocate(file, wanted, least);
        else
        {
            file.Allocate(bytes);
            for (var at = 0; at < bytes;) at = SegmentSupply.FillWithZeros(file, at, SegmentSupply.StepBytes);
            _isFilled = true;
        }

        return path;
    }

    private static int Allocate(IFile file, int wanted, int least)
    {
        for (var bytes = wanted; ; bytes = Math.Max(least, WalFormat.AlignUp(bytes / 2)))
        {
            try
            {
                file.Allocate(bytes);
                return bytes;
            }
            catch (DiskException e) when (e.IsDiskFull && bytes > least)
            {
                // A part of the file may have been allocated.
                file.Truncate(0);
            }
        }
    }

    private bool HasLength(string path, int bytes)
    {
        if (!fileSystem.FileExists(path)) return false;
        using var file = fileSystem.Open(path, FileOpenMode.Read);
        return file.Length == bytes;
    }

    /// <summary>Frees the unused rest of the segment before. Otherwise a node that restarts often would fill the disk.</summary>
    private void CutPrevious(ScannedSegment last, int end)
    {
        last.End = end;
        if (last.File.Length <= end) return;
        last.File.Truncate(end);
        Segments.Shrink(last.Header.Number, end);
    }

    private void RemoveLeftovers()
    {
        var filling = Path.Combine(directory, WalFormat.FillingName);
        if (fileSystem.FileExists(filling)) fileSystem.Delete(filling);
        if (fileSystem.FileExists(SparePath) && !HasLength(SparePath, options.SegmentBytes)) fileSystem.Delete(SparePath);
    }
}
