using KvStore.Core.Io;
using KvStore.Core.Primitives;

namespace KvStore.Core.Storage.Wal;

/// <summary>
/// Writes batches to the disk, with one write and one sync for each. It starts a new segment when submission has planned one. Only the log's thread
/// uses it.
/// </summary>
/// <remarks>Batches and marks bypass the page cache, so the segment never has a dirty page that could overwrite a later direct write.</remarks>
internal sealed class SegmentWriter(
    IFileSystem fileSystem, string directory, WalIdentity identity, Prng random, SegmentSet segments,
    SegmentSupply supply, DurableGroupStates groups, Lsn durable)
    : IDisposable
{
    /// <summary>A new segment costs about as much as a few slow syncs, so it is not worth fewer than these.</summary>
    private const int SlowBatchesToLeave = 8;

    /// <summary>The log uses up a rest below this fraction of a segment, so that the file can be recycled.</summary>
    private const int RestDivisor = 64;

    private Lsn _marked = durable;
    private IFile? _newest;

    /// <summary>How many small batches in a row went to space that was only allocated.</summary>
    private int _slowBatches;
    private bool _isLeaving;

    /// <summary>
    /// The end of the last synced batch. If the next batch opens another segment, this one ends there. A mark behind it is not part of the log.
    /// </summary>
    public int End { get; set; }

    /// <summary>The salt of the newest segment.</summary>
    public ulong Salt { get; set; }

    /// <summary>Segments opened since the log was opened.</summary>
    public long SegmentsOpened { get; private set; }

    /// <summary>The newest segment, opened for writing. Readers have their own descriptor, which uses the page cache.</summary>
    private IFile Newest => _newest ??= OpenNewest();

    /// <summary>Writes a batch, and returns when it survives a power cut.</summary>
    /// <param name="durableBefore">The last LSN that is already durable.</param>
    public void Write(Batch batch, Lsn durableBefore)
    {
        if (batch.Opens is { } plan) OpenSegment(plan, durableBefore);
        var file = Newest;
        file.Write(batch.Offset, batch.Seal(Salt, durableBefore));
        file.DataSync();
        End = batch.Offset + batch.PaddedLength;
        var segment = segments.Newest;
        var isSlow = End > segment.FilledBytes && batch.PaddedLength <= WalFormat.SmallBatchBytes;
        _slowBatches = isSlow ? _slowBatches + 1 : 0;
        supply.IsAwaited = _slowBatches >= SlowBatchesToLeave;
        segment.FilledBytes = Math.Max(segment.FilledBytes, End);
    }

    /// <summary>
    /// Gives up the rest of the newest segment if it slows small batches down, and a spare is ready. If this returns
    /// true, the caller must plan the next segment.
    /// </summary>
    /// <param name="isSpaceWanted">On a full disk, the log needs all the space that it has.</param>
    public bool TryLeaveUnfilled(bool isSpaceWanted)
    {
        if (_slowBatches < SlowBatchesToLeave || _isLeaving || isSpaceWanted) return false;
        var bytes = segments.Newest.Bytes;
        _isLeaving = bytes - End > bytes / RestDivisor && supply.ReadyBytes > 0;
        return _isLeaving;
    }

    /// <summary>Whether the log does not say yet that it is durable up to here.</summary>
    public bool NeedsMark(Lsn through) => through > _marked;

    /// <summary>Writes a batch without records. Its header says what is durable.</summary>
    public void WriteMark(int offset, Lsn nextLsn, Lsn through, bool sync)
    {
        var page = new byte[WalFormat.PageBytes];
        new BatchHeader(Salt, nextLsn, through, 0, offset / WalFormat.PageBytes, 0).Write(page.AsSpan(0, BatchHeader.Bytes));
        Newest.Write(offset, page);
        if (sync) Newest.DataSync();
        _marked = through;
    }

    public void Dispose() => CloseNewest();

    private IFile OpenNewest()
    {
        var file = fileSystem.Open(segments.Newest.File.Path, FileOpenMode.WriteDirect);

        // Otherwise each direct write would have to evict the zeros that prepared the segment.
        file.DropCached(0, segments.Newest.Bytes);
        return file;
    }

    private void CloseNewest()
    {
        _newest?.Dispose();
        _newest = null;
    }

    /// <summary>The segment gets its name when its header is durable. The name is durable before anything is written behind the header.</summary>
    private void OpenSegment(SegmentPlan plan, Lsn through)
    {
        CloseNewest();
        var path = supply.Take(plan.SegmentBytes, out var filledBytes);
        var head = new byte[plan.FirstBatchOffset];
        groups.Write(head.AsSpan(WalFormat.PageBytes));
        Salt = random.NextUInt64();
        var header = new SegmentHeader(
            identity, plan.Number, Salt, new Lsn(through.Value + 1), through, segments.Newest.Number, End,
            plan.SegmentBytes, plan.FirstBatchOffset, groups.EncodedBytes)
        { OldestWithDetached = segments.OldestWithDetached() ?? plan.Number };
        header.Write(head.AsSpan(0, WalFormat.PageBytes + groups.EncodedBytes));
        using (var file = fileSystem.Open(path, FileOpenMode.ReadWrite))
        {
            file.Write(0, head);
            file.DataSync();
        }

        var finalPath = Path.Combine(directory, WalFormat.SegmentName(plan.Number));
        fileSystem.Rename(path, finalPath);
        fileSystem.SyncDirectory(directory);
        if (_isLeaving) CutNewest();
        segments.Add(new Segment(plan.Number, fileSystem.Open(finalPath, FileOpenMode.ReadWrite), plan.SegmentBytes));
        segments.Newest.FilledBytes = filledBytes;
        (_slowBatches, _isLeaving) = (0, false);
        _marked = through;
        SegmentsOpened++;
        supply.Replenish();
    }

    /// <summary>
    /// Frees the unused rest. The short file never becomes a spare, so the log does not meet its unfilled part again.
    /// The next segment must be durable, because its header replaces the mark that is cut off.
    /// </summary>
    private void CutNewest()
    {
        segments.Newest.File.Truncate(End);
        segments.Shrink(segments.Newest.Number, End);
    }
}
