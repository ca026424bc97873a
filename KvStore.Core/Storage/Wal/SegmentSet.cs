using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using KvStore.Core.Primitives;

namespace KvStore.Core.Storage.Wal;

/// <summary>
/// The segments of the log, oldest first, and who needs them. Only the log's thread changes the set, or the opening of the log. Any thread may call
/// <see cref="Find"/>.
/// </summary>
internal sealed class SegmentSet
{
    private volatile Segment[] _segments = [];
    private long _bytes;

    public Segment Oldest => _segments[0];

    public Segment Newest => _segments[^1];

    public int Count => _segments.Length;

    public long Bytes => Volatile.Read(ref _bytes);

    /// <summary>The number of the oldest segment with a detached write that is not released. Null if there is none.</summary>
    public ulong? OldestWithDetached() => Array.Find(_segments, segment => segment.Uses.Values.Any(use => use.LastDetached > Lsn.Zero))?.Number;

    public void Add(Segment segment)
    {
        _segments = [.. _segments, segment];
        Volatile.Write(ref _bytes, _bytes + segment.Bytes);
    }

    /// <summary>The segment's file was cut.</summary>
    public void Shrink(ulong number, int bytes)
    {
        var segment = Find(number)!;
        Volatile.Write(ref _bytes, _bytes - segment.Bytes + bytes);
        segment.Shrink(bytes);
    }

    public void RemoveOldest()
    {
        Volatile.Write(ref _bytes, _bytes - Oldest.Bytes);
        _segments = _segments[1..];
    }

    /// <summary>Null if the log has no segment of this number (any more).</summary>
    public Segment? Find(ulong number)
    {
        foreach (var segment in _segments)
            if (segment.Number == number) return segment;
        return null;
    }

    /// <summary>Notes that the newest segment has this record, and which partitions need older segments no more.</summary>
    public void Note(in WalRecordHeader record, ReadOnlySpan<byte> payload)
    {
        switch (record.Type)
        {
            case WalRecordType.Entry:
                NoteEntry(record.Partition, RecordPayload.EntryIndex(payload));
                break;
            case WalRecordType.DetachedWrite:
                ref var use = ref CollectionsMarshal.GetValueRefOrAddDefault(Newest.Uses, record.Partition, out _);
                use = use with { LastDetached = record.Lsn };
                break;
            case WalRecordType.Truncate:
                CutEntries(record.Partition, new LogIndex(RecordPayload.Number(payload, 0) - 1));
                break;
            case WalRecordType.AppliedSnapshot or WalRecordType.PartitionDropped:
                CutEntries(record.Partition, LogIndex.Zero);
                break;
            case WalRecordType.DetachedRelease:
                ReleaseDetached(record.Partition, new Lsn(RecordPayload.Number(payload, 0)));
                break;
        }
    }

    /// <summary>Closes the files. The log's threads must have ended.</summary>
    public void Close()
    {
        foreach (var segment in _segments) segment.Dispose();
        _segments = [];
    }

    private void NoteEntry(PartitionId partition, LogIndex index)
    {
        ref var use = ref CollectionsMarshal.GetValueRefOrAddDefault(Newest.Uses, partition, out _);
        use = use with { LastEntry = LogIndex.Max(use.LastEntry, index) };
    }

    private void CutEntries(PartitionId partition, LogIndex last)
    {
        foreach (var segment in _segments)
        {
            ref var use = ref CollectionsMarshal.GetValueRefOrNullRef(segment.Uses, partition);
            if (!Unsafe.IsNullRef(ref use)) use = use with { LastEntry = LogIndex.Min(use.LastEntry, last) };
        }
    }

    private void ReleaseDetached(PartitionId partition, Lsn through)
    {
        foreach (var segment in _segments)
        {
            ref var use = ref CollectionsMarshal.GetValueRefOrNullRef(segment.Uses, partition);
            if (!Unsafe.IsNullRef(ref use) && use.LastDetached <= through) use = use with { LastDetached = Lsn.Zero };
        }
    }
}
