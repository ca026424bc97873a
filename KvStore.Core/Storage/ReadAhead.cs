using KvStore.Core.Io;
using KvStore.Core.Storage.Table;

namespace KvStore.Core.Storage;

/// <summary>Asks the disk for the blocks of all keys and ranges of a request, so that their reads overlap.</summary>
/// <remarks>
/// An index block names a data block, which may name the block of a large value. So there are three passes, and each
/// waits for what the one before has asked for. The blocks arrive in the page cache, and take no memory of kvd.
/// </remarks>
internal sealed class ReadAhead
{
    /// <summary>The most that the ranges of a request ask of one level, beside their first blocks.</summary>
    private const int MaxRangeBytes = 1 << 20;

    /// <summary>A guess, because a limit in records says nothing about their size.</summary>
    private const int RecordBytes = 4 << 10;

    private static readonly BlockAccess[] s_passes =
        [BlockAccess.IndexAhead, BlockAccess.DataAhead, BlockAccess.ValueAhead];

    private readonly List<Read> _reads = [];
    private int _ranges;

    /// <summary>Whether the request reads the values of its single keys.</summary>
    public bool ReadsValues { get; init; } = true;

    /// <summary>How many records the request reads of all its ranges. 0 means no limit.</summary>
    public long LimitRecords { get; init; }

    private int RangeBytes =>
        LimitRecords is > 0 and < MaxRangeBytes / RecordBytes ? (int)LimitRecords * RecordBytes : MaxRangeBytes;

    /// <param name="store">Null if the replica is gone.</param>
    public void AddKey(PartitionStore? store, ReadOnlyMemory<byte> key)
    {
        if (store is not null) _reads.Add(new Read(store, key, default, IsKey: true));
    }

    /// <param name="store">Null if the replica is gone.</param>
    /// <param name="end">Exclusive. An empty one stands for the end of the partition.</param>
    public void AddRange(PartitionStore? store, ReadOnlyMemory<byte> start, ReadOnlyMemory<byte> end)
    {
        if (store is null) return;
        _reads.Add(new Read(store, start, end, IsKey: false));
        _ranges++;
    }

    /// <summary>May wait for the disk. It leaves failures to the request, which may never reach their blocks.</summary>
    public void Run()
    {
        foreach (var pass in s_passes) _reads.RemoveAll(read => !Advance(read, pass));
    }

    /// <summary>Returns whether the read needs the next pass.</summary>
    private bool Advance(Read read, BlockAccess pass)
    {
        using var view = read.Store.Pin();
        try
        {
            if (read.IsKey) return view.Context.ReadAhead(read.Start.Span, pass, ReadsValues ? int.MaxValue : 0);
            view.Context.ReadAhead(read.Start.Span, read.End.Span, pass, RangeBytes / _ranges);
            return pass == BlockAccess.IndexAhead;
        }
        catch (IOException failure)
        {
            // A table tells only its first reader that its filter is corrupt.
            if (failure is CorruptionException corruption) view.Context.Report(corruption);
            return false;
        }
    }

    private sealed record Read(PartitionStore Store, ReadOnlyMemory<byte> Start, ReadOnlyMemory<byte> End, bool IsKey);
}
