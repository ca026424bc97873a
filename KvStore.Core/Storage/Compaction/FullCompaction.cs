using KvStore.Core.Storage.Table;

namespace KvStore.Core.Storage.Compaction;

/// <summary>
/// The progress of a compaction of all tables. It follows their records down the levels, and leaves out later flushes,
/// so it also ends under load. Under the tree's lock.
/// </summary>
/// <param name="nextNumber">Above the file numbers of all present tables.</param>
/// <param name="isForFullDisk">Whether it may use the reserve, takes later flushes along, and ends with the shortage.</param>
internal sealed class FullCompaction(ulong nextNumber, bool isForFullDisk)
{
    private const int LastLevel = TableVersion.LevelCount - 1;

    /// <summary>In each level, the tables with lower file numbers are still to be merged.</summary>
    private readonly ulong[] _below = [.. Enumerable.Repeat(isForFullDisk ? ulong.MaxValue : nextNumber, LastLevel), nextNumber];

    public bool IsForFullDisk => isForFullDisk;

    /// <summary>The level to which its last merge has written.</summary>
    public int? TargetLevel { get; set; }

    public bool Includes(int level, TableFile table) => table.Info.FileNumber < _below[level];

    /// <summary>Includes the result of its last merge, which has ended.</summary>
    public void Follow(TableVersion version)
    {
        if (TargetLevel is not (< LastLevel and var level)) return;
        foreach (var table in version.Level(level)) _below[level] = Math.Max(_below[level], table.Info.FileNumber + 1);
    }
}
