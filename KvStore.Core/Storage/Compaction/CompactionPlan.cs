using KvStore.Core.Storage.Table;

namespace KvStore.Core.Storage.Compaction;

/// <summary>The tables of two levels that are merged into the lower one, or one table that is rewritten in its level.</summary>
/// <param name="Level">The upper level.</param>
/// <param name="Upper">Its tables, in the level's order.</param>
/// <param name="Lower">Every table of the target level that overlaps them, in its order.</param>
internal sealed record CompactionPlan(int Level, int TargetLevel, TableFile[] Upper, TableFile[] Lower)
{
    /// <summary>Whether the merge only tries to free space. Its result may be as large as its inputs.</summary>
    public bool IsOptional { get; init; }

    public IEnumerable<TableFile> Inputs => Upper.Concat(Lower);

    public long InputBytes => Inputs.Sum(table => table.Info.Bytes);

    /// <summary>Whether the table can change its level without being rewritten.</summary>
    public bool IsMove => Upper.Length == 1 && Lower.Length == 0 && TargetLevel != Level;

    /// <summary>
    /// Whether the result may have keys in a range (both ends inclusive) of a level. The result is not visible before the plan is done.
    /// </summary>
    public bool MayWriteTo(int level, ReadOnlySpan<byte> smallest, ReadOnlySpan<byte> largest) =>
        level == TargetLevel && Largest.AsSpan().SequenceCompareTo(smallest) >= 0 && Smallest.AsSpan().SequenceCompareTo(largest) <= 0;

    public byte[] Smallest => Inputs.Select(table => table.Info.Smallest).Aggregate((a, b) => a.AsSpan().SequenceCompareTo(b) <= 0 ? a : b);

    public byte[] Largest => Inputs.Select(table => table.Info.Largest).Aggregate((a, b) => a.AsSpan().SequenceCompareTo(b) >= 0 ? a : b);
}
