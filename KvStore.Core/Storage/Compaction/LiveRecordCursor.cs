using KvStore.Core.Io;
using KvStore.Core.Primitives;
using KvStore.Core.Storage.Iteration;
using KvStore.Core.Storage.Manifest;
using KvStore.Core.Storage.Table;

namespace KvStore.Core.Storage.Compaction;

/// <summary>
/// Goes through the records that a table has of some partitions. It passes over all others without reading them, because they may be corrupt.
/// </summary>
/// <param name="partitions">In the order of their ids.</param>
internal sealed class LiveRecordCursor(TableFile table, IReadOnlyList<PartitionRecord> partitions) : RecordCursor
{
    private BoundedCursor? _cursor;
    private readonly IReadOnlyList<TableSection>? _sections = SectionsOf(table);
    private int _partition;

    /// <summary>How many records of the partition are left, with this one. The block after the last one may be corrupt.</summary>
    private long _left;

    public override bool IsValid => _cursor is { IsValid: true };

    public override ReadOnlySpan<byte> Key => _cursor!.Key;

    public override LogIndex Index => _cursor!.Index;

    public override RecordInfo Info => _cursor!.Info;

    public override int ValueBytes => _cursor!.ValueBytes;

    public override ReadOnlySpan<byte> Value => _cursor!.Value;

    public override void Seek(ReadOnlySpan<byte> key)
    {
        _partition = 0;
        Settle(key);
    }

    public override void Next()
    {
        if (--_left > 0)
        {
            _cursor!.Next();
            if (_cursor.IsValid) return;
        }

        Dispose();
        _partition++;
        Settle([]);
    }

    public override void Dispose()
    {
        _cursor?.Dispose();
        _cursor = null;
    }

    /// <summary>Null if that cannot be read.</summary>
    private static IReadOnlyList<TableSection>? SectionsOf(TableFile table)
    {
        try
        {
            return table.Reader.ReadProperties().Sections;
        }
        catch (CorruptionException)
        {
            return null;
        }
    }

    /// <summary>Moves to the first record at or after a key, of this partition or a later one.</summary>
    private void Settle(ReadOnlySpan<byte> key)
    {
        for (; _partition < partitions.Count; _partition++)
        {
            Dispose();
            var (id, generation) = (partitions[_partition].Id, partitions[_partition].Generation);
            var first = StorageKey.Prefix(id, generation, StorageKey.UserSpace);
            var end = StorageKey.Prefix(id, generation, StorageKey.SpaceCount);
            if (key.SequenceCompareTo(end) >= 0) continue;
            _left = _sections is null ? long.MaxValue : _sections.FirstOrDefault(section => section.Partition == id && section.Generation == generation)
                .Records;
            if (_left == 0) continue;
            if (key.SequenceCompareTo(first) > 0) _left = long.MaxValue;
            _cursor = new BoundedCursor(new TableCursor(table.Reader, BlockAccess.Direct), end);
            _cursor.Seek(key.SequenceCompareTo(first) > 0 ? key : first);
            if (_cursor.IsValid) return;
        }
    }
}
