using KvStore.Core.Storage.Table;

namespace KvStore.Core.Storage.Compaction;

/// <summary>
/// Decides what to merge next. It ignores tables that a running job has taken, and those in which live records are corrupt. It chooses no place where
/// a running job may write.
/// </summary>
/// <param name="countBetween">Says how many partitions the node has between two ids.</param>
internal sealed class CompactionPicker(StorageOptions options, Func<ushort, ushort, int> countBetween, WriteBurst burst, SpaceSampler space)
{
    private const int LastLevel = TableVersion.LevelCount - 1;

    /// <summary>If a greater part of a table is dead or gone, the table is rewritten only to free space.</summary>
    private const double LargestDeadShare = 0.25;

    /// <summary>The tables of a burst would overflow the usual base level at once, so they skip it for a larger one.</summary>
    private const int BurstBaseFactor = 4;

    /// <summary>Level 0 is not merged into a level that is this many times as large, but into an empty one above it.</summary>
    private const int MaxMergeRatio = 4 * LevelTargets.QuietMultiplier;

    /// <summary>Records that are gone slow scans down. Each one justifies rewriting this much, even if it frees no space.</summary>
    private const long BytesPerGoneRecord = 4 << 10;

    /// <summary>A merge of this size needs no justification.</summary>
    private const long CheapBytes = 256 << 10;

    /// <summary>The most urgent merge, or null if there is nothing to do.</summary>
    /// <param name="running">The plans of running jobs.</param>
    /// <param name="maxBytes">How many bytes the merge may read, because there is no space for a larger result.</param>
    public CompactionPlan? Pick(TableVersion version, IReadOnlyCollection<CompactionPlan> running, long maxBytes)
    {
        if (PlanMove(version, running) is { } move) return move;

        // After a lack of space, the tables of a burst are merged a few at a time.
        var collected = maxBytes == long.MaxValue && burst.Tables > options.Level0CompactionTables ? burst.Tables : 0;
        var targets = new LevelTargets(version, options.BaseLevelBytes * (collected > 0 ? BurstBaseFactor : 1));
        var byScore = Enumerable.Range(0, TableVersion.LevelCount - 1)
            .Select(level => (Level: level, Score: Score(version, level, targets)))
            .Where(entry => entry.Score >= 1)
            .OrderByDescending(entry => entry.Score).ThenBy(entry => entry.Level);
        foreach (var (level, _) in byScore)
        {
            var plan = level == 0 ? PlanLevel0(version, running, TargetOfLevel0(version, targets), collected) : PlanLevel(version, running, level);
            if (plan is not null && (plan.IsMove || plan.InputBytes <= maxBytes)) return plan;
        }

        var rewrite = PlanRewrite(version, running) ?? PlanSinking(version, running, targets.BaseLevel);
        return rewrite?.InputBytes <= maxBytes ? rewrite : null;
    }

    /// <summary>
    /// The next merge of a full compaction, or null at its end. All levels sink into the last, and then its other tables are
    /// rewritten, because they may have expired records. No other merge may be running.
    /// </summary>
    public CompactionPlan? PickOfAll(TableVersion version, FullCompaction full, long maxBytes)
    {
        var baseLevel = new LevelTargets(version, options.BaseLevelBytes).BaseLevel;
        var merges = Enumerable.Range(0, LastLevel)
            .Where(level => version.Level(level).Any(table => full.Includes(level, table)))
            .Select(level => level == 0 ? PlanLevel0(version, [], baseLevel) : PlanLevel(version, [], level, full));
        var rewrites = version.Level(LastLevel).Where(table => full.Includes(LastLevel, table) && IsFree(table))
            .Select(table => new CompactionPlan(LastLevel, LastLevel, [table], []));
        return merges.Concat(rewrites).FirstOrDefault(plan => plan?.InputBytes <= maxBytes);
    }

    /// <summary>The next merge that frees dead data, however little, or null. No other merge may be running.</summary>
    /// <param name="roomBytes">The space for its result.</param>
    public CompactionPlan? PickDead(TableVersion version, long roomBytes)
    {
        IEnumerable<CompactionPlan?> plans =
            from level in Enumerable.Range(1, LastLevel)
            from table in version.Level(level)
            where table.DeadShare > 0 && IsFree(table)
            orderby table.DeadShare descending
            select new CompactionPlan(level, level, [table], []);

        // Level 0 may also have overwritten what the levels below it hold.
        if (version.Level(0).Length > 0)
            plans = plans.Append(PlanLevel0(version, [], new LevelTargets(version, options.BaseLevelBytes).BaseLevel));
        return plans.FirstOrDefault(
            plan => plan?.Inputs.Sum(table => (1 - table.DeadShare) * table.Info.Bytes) <= roomBytes);
    }

    /// <summary>Whether a table is merged downwards, only because of what is gone.</summary>
    public static bool IsToSink(TableFile table) => table.GoneShare > LargestDeadShare;

    /// <summary>
    /// Chooses a table of level 0 that can move to the last level unchanged, because it shares no key with an older one.
    /// So data that arrives in key order, as in a restore, is written only once.
    /// </summary>
    private CompactionPlan? PlanMove(TableVersion version, IReadOnlyCollection<CompactionPlan> running)
    {
        var level0 = version.Level(0);
        for (var at = level0.Length - 1; at >= 0; at--)
        {
            var table = level0[at];
            var (smallest, largest) = (table.Info.Smallest, table.Info.Largest);
            if (!IsWorthMoving(table) || version.Overlapping(LastLevel, smallest, largest).Length > 0) continue;
            if (running.Any(other => other.MayWriteTo(LastLevel, smallest, largest))) continue;
            var older = level0[(at + 1)..].Concat(Enumerable.Range(1, LastLevel - 1).SelectMany(version.Level));
            if (older.Any(other => KeyRuns.MayShareKeys(table.Info, other.Info))) continue;
            return new CompactionPlan(0, LastLevel, [table], []);
        }

        return null;
    }

    /// <summary>Small tables would pile up, and a flush of most partitions would be in the way of the next one.</summary>
    private bool IsWorthMoving(TableFile table)
    {
        if (!IsFree(table) || table.IsCorrupt || table.Info.Bytes < options.MemTableBytes / 32) return false;
        var (first, last) = (StorageKey.PartitionOf(table.Info.Smallest), StorageKey.PartitionOf(table.Info.Largest));
        return 2 * countBetween(first.Value, last.Value) <= countBetween(0, StorageEngine.MaxPartitions - 1);
    }

    private double Score(TableVersion version, int level, LevelTargets targets)
    {
        if (level == 0 && version.Level(0).Any(IsToBeRewritten)) return double.MaxValue;
        if (level == 0) return burst.DefersMerge ? 0 : (double)version.Level(0).Length / options.Level0CompactionTables;
        long bytes = 0;
        foreach (var table in version.Level(level))
            if (!table.IsBusy) bytes += table.Info.Bytes;
        if (bytes == 0) return 0;
        return targets[level] == 0 ? double.MaxValue : (double)bytes / targets[level];
    }

    /// <summary>
    /// Chooses the oldest tables of level 0, because they overlap, and an older one must not stay above a newer one. They should have as much data as
    /// the level below, so that this data is not rewritten again and again for little. More would empty level 0 at an uneven pace. The result skips
    /// levels that should be empty, unless one of them still has data.
    /// </summary>
    /// <param name="collected">The tables of a <see cref="WriteBurst"/>, which are all merged at once.</param>
    private CompactionPlan? PlanLevel0(TableVersion version, IReadOnlyCollection<CompactionPlan> running, int baseLevel, int collected = 0)
    {
        var target = FirstLevelWithData(version, baseLevel);
        var below = version.LevelBytes(target);
        var all = version.Level(0);
        if (all[^1].IsQuarantined) return PlanAway(version, running, all[^1]);
        var first = all.Length;
        var least = Math.Max(options.Level0CompactionTables, collected);
        for (long bytes = 0; first > 0 && (all.Length - first < least || bytes < below); first--) bytes += all[first - 1].Info.Bytes;

        // This stops before a corrupt table, which is then the oldest one.
        var upper = all[Math.Max(first, Array.FindLastIndex(all, table => table.IsQuarantined) + 1)..];

        // Nothing is merged with a corrupt table below. Newer data goes into the empty levels above it.
        while (target > 1 && IsOverCorrupt(version, upper, target)) target--;
        return Complete(version, running, 0, target, upper);
    }

    /// <summary>The tiny flushes of a quiet store are merged with each other, so that they do not rewrite its data.</summary>
    private static int TargetOfLevel0(TableVersion version, LevelTargets targets)
    {
        var level = FirstLevelWithData(version, targets.BaseLevel);
        var bytes = version.LevelBytes(0);
        return level > 1 && bytes < targets[level - 1] && bytes * MaxMergeRatio < version.LevelBytes(level) ? level - 1 : level;
    }

    private static int FirstLevelWithData(TableVersion version, int deepest)
    {
        var level = 1;
        while (level < deepest && version.Level(level).Length == 0) level++;
        return level;
    }

    private static bool IsOverCorrupt(TableVersion version, TableFile[] upper, int target)
    {
        var bare = new CompactionPlan(0, target, upper, []);
        return version.Overlapping(target, bare.Smallest, bare.Largest).Any(table => table.IsQuarantined);
    }

    /// <summary>
    /// A corrupt table that is the oldest of level 0 would block everything above it. So it moves down unchanged, until a table with overlapping keys
    /// is in the way. The order of records with the same key stays the same.
    /// </summary>
    private static CompactionPlan? PlanAway(TableVersion version, IReadOnlyCollection<CompactionPlan> running, TableFile corrupt)
    {
        var (smallest, largest) = (corrupt.Info.Smallest, corrupt.Info.Largest);
        var target = 0;
        while (target + 1 < TableVersion.LevelCount && version.Overlapping(target + 1, smallest, largest).Length == 0
            && !running.Any(other => other.MayWriteTo(target + 1, smallest, largest))) target++;
        return target == 0 || corrupt.IsBusy ? null : new CompactionPlan(0, target, [corrupt], []);
    }

    /// <summary>Chooses the table whose merge reads the least, compared to the table's size.</summary>
    private static CompactionPlan? PlanLevel(TableVersion version, IReadOnlyCollection<CompactionPlan> running, int level, FullCompaction? full = null)
    {
        CompactionPlan? best = null;
        var bestCost = double.MaxValue;
        foreach (var table in version.Level(level))
        {
            if (full?.Includes(level, table) == false) continue;
            if (Complete(version, running, level, level + 1, [table]) is not { } plan) continue;
            var cost = (double)plan.InputBytes / table.Info.Bytes;
            if (cost >= bestCost) continue;
            best = plan;
            bestCost = cost;
        }

        return best;
    }

    /// <summary>Chooses a corrupt table, or one with much dead data. It is rewritten alone, into the same level.</summary>
    private static CompactionPlan? PlanRewrite(TableVersion version, IReadOnlyCollection<CompactionPlan> running)
    {
        for (var level = TableVersion.LevelCount - 1; level > 0; level--)
        {
            var table = Rewritable(version, running, level).MaxBy(table => table.IsCorrupt ? 1 : table.DeadShare);
            if (table is { IsCorrupt: true } or { DeadShare: > LargestDeadShare }) return new CompactionPlan(level, level, [table], []);
        }

        return null;
    }

    /// <summary>
    /// Chooses a table with many records that are gone. They may cover older ones below, which take the most space. So the table is merged level by level
    /// downwards, and where nothing is below it, it is rewritten without them. But where much lives below, it waits until more is gone: otherwise a few
    /// short-lived records would rewrite everything again and again.
    /// </summary>
    private CompactionPlan? PlanSinking(TableVersion version, IReadOnlyCollection<CompactionPlan> running, int baseLevel)
    {
        for (var level = TableVersion.LevelCount - 1; level > 0; level--)
        {
            foreach (var table in Rewritable(version, running, level).Where(IsToSink))
            {
                if (!IsOverOthers(version, level, table)) return new CompactionPlan(level, level, [table], []);
                if (Complete(version, running, level, level + 1, [table]) is { } plan && IsWorthwhile(plan)) return plan;
            }
        }

        return version.Level(0).Any(IsToSink) && PlanLevel0(version, running, baseLevel) is { } top && IsWorthwhile(top) ? top : null;
    }

    /// <summary>A merge shows its result a moment before it ends, and its range is taken until then.</summary>
    private static IEnumerable<TableFile> Rewritable(
        TableVersion version, IReadOnlyCollection<CompactionPlan> running, int level) =>
        version.Level(level).Where(table => IsFree(table) && (table.IsCorrupt || table.DeadShare > 0 || IsToSink(table))
            && !running.Any(other => other.MayWriteTo(level, table.Info.Smallest, table.Info.Largest)));

    private bool IsWorthwhile(CompactionPlan plan)
    {
        if (CountGone(plan.Inputs) <= LargestDeadShare * plan.Inputs.Sum(table => table.Info.Records)) return false;
        if (space.Estimate is not { } estimate) return true;

        // A few large values may be outnumbered by tombstones of other keys.
        var deadBytes = estimate.ReclaimableShare * estimate.TableBytes;
        return plan.InputBytes <= CheapBytes + (CountGone(plan.Upper) * BytesPerGoneRecord) + (deadBytes / LargestDeadShare);
    }

    private static double CountGone(IEnumerable<TableFile> tables) => tables.Sum(table => table.GoneShare * table.Info.Records);

    private static bool IsOverOthers(TableVersion version, int level, TableFile table)
    {
        while (++level < TableVersion.LevelCount)
            if (version.Overlapping(level, table.Info.Smallest, table.Info.Largest).Length > 0) return true;
        return false;
    }

    private static CompactionPlan? Complete(
        TableVersion version, IReadOnlyCollection<CompactionPlan> running, int level, int target, TableFile[] upper)
    {
        if (upper.Length == 0 || !upper.All(IsFree)) return null;
        var bare = new CompactionPlan(level, target, upper, []);
        var plan = bare with { Lower = version.Overlapping(target, bare.Smallest, bare.Largest) };
        if (!plan.Lower.All(IsFree)) return null;
        var (smallest, largest) = (plan.Smallest, plan.Largest);
        return running.Any(other => other.MayWriteTo(target, smallest, largest)) ? null : plan;
    }

    /// <summary>Whether the table is corrupt, but all of its live records can be read.</summary>
    private static bool IsToBeRewritten(TableFile table) => table.IsCorrupt && IsFree(table);

    private static bool IsFree(TableFile table) => !table.IsBusy && !table.IsQuarantined;
}
