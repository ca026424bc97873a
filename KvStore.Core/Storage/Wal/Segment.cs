using KvStore.Core.Io;
using KvStore.Core.Primitives;

namespace KvStore.Core.Storage.Wal;

/// <summary>One readable file of the log, and who still needs it. <see cref="Uses"/> belongs to the log's thread.</summary>
internal sealed class Segment(ulong number, IFile file, int bytes) : IDisposable
{
    private const int Retired = -1;
    private int _readers;

    public ulong Number { get; } = number;

    public IFile File { get; private set; } = file;

    /// <summary>The file's size.</summary>
    public int Bytes { get; private set; } = bytes;

    /// <summary>
    /// The file is only allocated from here on, so a sync there also commits the file system's journal. A file of an
    /// earlier start counts as filled.
    /// </summary>
    public int FilledBytes { get; set; } = bytes;

    public Dictionary<PartitionId, SegmentUse> Uses { get; } = [];

    /// <summary>Prevents the recycling of the segment. False if it was already recycled.</summary>
    public bool TryEnter()
    {
        for (var readers = Volatile.Read(ref _readers); readers != Retired; readers = Volatile.Read(ref _readers))
            if (Interlocked.CompareExchange(ref _readers, readers + 1, readers) == readers) return true;
        return false;
    }

    public void Leave() => Interlocked.Decrement(ref _readers);

    /// <summary>Ends the reading of the segment for good. False, and no change, while a reader holds it.</summary>
    public bool TryRetire() => Interlocked.CompareExchange(ref _readers, Retired, 0) == 0;

    /// <summary>The file has a new name. Call this only before the segment can have readers.</summary>
    public void Reopen(IFile file)
    {
        File.Dispose();
        File = file;
    }

    /// <summary>The file was cut. Only the log's thread calls this, or its opening.</summary>
    public void Shrink(int bytes) => Bytes = bytes;

    public void Dispose() => File.Dispose();
}

/// <summary>What one partition has in one segment.</summary>
/// <param name="LastEntry">The highest index of an entry here that was not cut later; 0 for none.</param>
/// <param name="LastDetached">The highest LSN of a detached write here that was not released; 0 for none.</param>
internal readonly record struct SegmentUse(LogIndex LastEntry, Lsn LastDetached);
