using KvStore.Core.Primitives;
using KvStore.Core.Storage.Table;

namespace KvStore.Core.Storage;

/// <summary>How many bytes each partition has in some tables. It is immutable, and reads no disk.</summary>
internal sealed class PartitionTotals
{
    private readonly Dictionary<(PartitionId, Generation), (long All, long LargestRun)> _bytes = [];

    /// <summary>Tables whose shares were not known. Each partition in their range has an equal part.</summary>
    private readonly List<(TableFile Table, ushort First, ushort Last, long Bytes)> _unread = [];

    /// <param name="countBetween">Counts this node's partitions between two, both inclusive.</param>
    public PartitionTotals(TableVersion version, Func<ushort, ushort, int> countBetween)
    {
        var runs = version.Level(0).Select(table => new[] { table })
            .Concat(Enumerable.Range(1, TableVersion.LevelCount - 1).Select(version.Level));
        foreach (var run in runs)
        {
            var shares = run.SelectMany(table => SharesOf(table, countBetween))
                .AggregateBy(share => share.Key, 0L, (sum, share) => sum + share.Bytes);
            foreach (var (key, bytes) in shares)
            {
                var (all, largestRun) = _bytes.GetValueOrDefault(key);
                _bytes[key] = (all + bytes, Math.Max(largestRun, bytes));
            }
        }
    }

    /// <summary>Whether the shares of a table have been read since.</summary>
    public bool IsOutdated => _unread.Exists(static unread => unread.Table.Shares is not null);

    public long Of(PartitionId partition, Generation generation)
    {
        var sum = _bytes.GetValueOrDefault((partition, generation)).All;
        foreach (var (table, first, last, bytes) in _unread)
            if (partition.Value >= first && partition.Value <= last && table.MayHold(generation)) sum += bytes;
        return sum;
    }

    /// <summary>The bytes in the sorted run that has most. No key counts twice there, however often it was overwritten.</summary>
    public long LargestRunOf(PartitionId partition, Generation generation) =>
        _bytes.GetValueOrDefault((partition, generation)).LargestRun;

    /// <summary>Returns the shares of a table, or notes it as unread.</summary>
    private IEnumerable<((PartitionId, Generation) Key, long Bytes)> SharesOf(TableFile table, Func<ushort, ushort, int> countBetween)
    {
        if (table.Shares is { } shares) return shares.Select(share => ((share.Partition, share.Generation), share.Bytes));
        var first = StorageKey.PartitionOf(table.Info.Smallest).Value;
        var last = StorageKey.PartitionOf(table.Info.Largest).Value;
        _unread.Add((table, first, last, table.Info.Bytes / Math.Max(1, countBetween(first, last))));
        return [];
    }
}
