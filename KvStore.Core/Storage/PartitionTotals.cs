using KvStore.Core.Primitives;
using KvStore.Core.Storage.Table;

namespace KvStore.Core.Storage;

/// <summary>How many bytes each partition has in some tables. It is immutable, and reads no disk.</summary>
internal sealed class PartitionTotals
{
    private readonly Dictionary<(PartitionId, Generation), long> _bytes = [];

    /// <summary>Tables whose shares were not known. Each partition in their range has an equal part.</summary>
    private readonly List<(TableFile Table, ushort First, ushort Last, long Bytes)> _unread = [];

    /// <param name="countBetween">Counts this node's partitions between two, both inclusive.</param>
    public PartitionTotals(IEnumerable<TableFile> tables, Func<ushort, ushort, int> countBetween)
    {
        foreach (var table in tables)
        {
            if (table.Shares is { } shares)
            {
                foreach (var (partition, generation, bytes) in shares)
                    _bytes[(partition, generation)] = _bytes.GetValueOrDefault((partition, generation)) + bytes;
                continue;
            }

            var first = StorageKey.PartitionOf(table.Info.Smallest).Value;
            var last = StorageKey.PartitionOf(table.Info.Largest).Value;
            _unread.Add((table, first, last, table.Info.Bytes / Math.Max(1, countBetween(first, last))));
        }
    }

    /// <summary>Whether the shares of a table have been read since.</summary>
    public bool IsOutdated => _unread.Exists(static unread => unread.Table.Shares is not null);

    public long Of(PartitionId partition, Generation generation)
    {
        var sum = _bytes.GetValueOrDefault((partition, generation));
        foreach (var (table, first, last, bytes) in _unread)
            if (partition.Value >= first && partition.Value <= last && table.MayHold(generation)) sum += bytes;
        return sum;
    }
}
