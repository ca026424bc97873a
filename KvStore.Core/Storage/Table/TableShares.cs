using KvStore.Core.Primitives;

namespace KvStore.Core.Storage.Table;

/// <summary>The bytes of a table's file that belong to one generation of one partition.</summary>
internal readonly record struct TableShare(PartitionId Partition, Generation Generation, long Bytes);

/// <summary>
/// Divides the size of a table among its sections. The properties have only their sizes before compression, and the
/// index says how much of the file lies between two keys. No data block is read.
/// </summary>
internal static class TableShares
{
    /// <exception cref="Io.CorruptionException">The properties or an index block are corrupt.</exception>
    /// <exception cref="FormatException">The structure of the index is broken.</exception>
    public static TableShare[] Read(TableReader table, long fileBytes)
    {
        var sections = table.ReadProperties().Sections;
        var stored = sections.Count > 1 ? Divide(sections, Runs(table, sections)) : [1.0];
        var scale = fileBytes / Math.Max(1, stored.Sum());
        return
        [
            .. sections.Zip(stored, (it, bytes) => new TableShare(it.Partition, it.Generation, (long)(bytes * scale))),
        ];
    }

    /// <summary>
    /// Returns the bytes of each section. Sections that share a block divide it in proportion to their average bytes
    /// per block.
    /// </summary>
    private static double[] Divide(IReadOnlyList<TableSection> sections, List<BlockRun> runs)
    {
        var blocks = new long[sections.Count];
        foreach (var run in runs)
            foreach (var section in run.Sections) blocks[section] += run.Blocks;
        double Weight(int section) => (double)Math.Max(1, sections[section].Bytes) / blocks[section];

        var stored = new double[sections.Count];
        foreach (var run in runs)
        {
            var all = run.Sections.Sum(Weight);
            foreach (var section in run.Sections) stored[section] += run.Bytes * Weight(section) / all;
        }

        return stored;
    }

    private static List<BlockRun> Runs(TableReader table, IReadOnlyList<TableSection> sections)
    {
        var starts = sections.Select(it => StorageKey.Prefix(it.Partition, it.Generation, StorageKey.UserSpace))
            .ToList();
        var runs = new List<BlockRun>();
        var (last, end) = (0, 0L);
        using BlockCursor top = new(), index = new();
        top.Open(table.TopIndex);
        for (top.SeekFirst(); top.IsValid; top.Next())
        {
            index.Open(table.ReadUncached(TableReader.AddressIn(top.Payload), BlockKind.Index));
            for (index.SeekFirst(); index.IsValid; index.Next())
            {
                var first = last;
                while (last + 1 < starts.Count && index.Key.SequenceCompareTo(starts[last + 1]) >= 0) last++;

                // The large values of a block's records stand before it.
                var block = TableReader.AddressIn(index.Payload);
                var bytes = Math.Max(0, block.Offset + block.Length - end);
                end += bytes;
                if (runs is [.., var open] && open.First == last)
                    runs[^1] = open with { Blocks = open.Blocks + 1, Bytes = open.Bytes + bytes };
                else
                    runs.Add(new BlockRun(first, last, Blocks: 1, bytes));
            }
        }

        return runs;
    }

    /// <summary>The blocks within one section, or one block in which sections meet.</summary>
    private readonly record struct BlockRun(int First, int Last, long Blocks, long Bytes)
    {
        public IEnumerable<int> Sections => Enumerable.Range(First, Last - First + 1);
    }
}
