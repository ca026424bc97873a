namespace KvStore.Core.Storage.Compaction;

/// <summary>
/// Says how large each level should be. The sizes follow from the largest level (RocksDB's dynamic level sizes; Dong et al., "Optimizing Space
/// Amplification in RocksDB", CIDR 2017). So nine tenths of the data are always in the last level.
/// </summary>
internal sealed class LevelTargets
{
    /// <summary>While flushes are tiny, each level above the base level may hold this part of the next one.</summary>
    public const int QuietMultiplier = 16;

    private const int LastLevel = TableVersion.LevelCount - 1;
    private const int Multiplier = 10;

    private readonly long[] _targets = new long[TableVersion.LevelCount];

    /// <param name="largestBaseBytes">The most that the level into which level 0 is merged should hold.</param>
    public LevelTargets(TableVersion version, long largestBaseBytes)
    {
        var size = 0L;
        for (var level = 1; level <= LastLevel; level++) size = Math.Max(size, version.LevelBytes(level));
        BaseLevel = LastLevel;
        for (; size > largestBaseBytes && BaseLevel > 1; size /= Multiplier) BaseLevel--;
        _targets[BaseLevel] = largestBaseBytes;
        if (BaseLevel < LastLevel) _targets[BaseLevel] = Math.Max(size, largestBaseBytes / Multiplier);
        for (var level = BaseLevel + 1; level <= LastLevel; level++) _targets[level] = _targets[level - 1] * Multiplier;

        // The last level has no limit.
        _targets[LastLevel] = long.MaxValue;

        // Under load, these levels would only add merges.
        if (version.LevelBytes(0) * QuietMultiplier >= version.LevelBytes(BaseLevel)) return;
        for (var level = 1; level < BaseLevel; level++) _targets[level] = version.LevelBytes(level + 1) / QuietMultiplier;
    }

    /// <summary>Level 0 is merged into this level. The levels between hold only tiny flushes, or are being emptied.</summary>
    public int BaseLevel { get; }

    /// <summary>In bytes. Zero for a level that should be empty.</summary>
    public long this[int level] => _targets[level];
}
