using KvStore.Core.Primitives;
using KvStore.Core.Storage.Table;

namespace KvStore.Core.Storage.Compaction;

/// <summary>
/// Asserts that a plan keeps the order of <see cref="TableVersion"/>. The checks read no file, so a corrupt table
/// cannot fail them. The caller holds the tree's lock.
/// </summary>
internal static class PlanInvariants
{
    /// <summary>Call this before a merge takes its tables, or before a table moves.</summary>
    public static void CheckStart(CompactionPlan plan, TableVersion version, IEnumerable<CompactionPlan> running)
    {
        Invariant.Check(plan.Upper.Length > 0, "a compaction has an input");
        Invariant.Check(plan.TargetLevel >= Math.Max(1, plan.Level), "records never move up, or into level 0");
        Invariant.Check(!plan.Inputs.Any(table => table.IsBusy), "no table is the input of two compactions");
        Invariant.Check(plan.IsMove || !plan.Inputs.Any(table => table.IsQuarantined), "no input is quarantined");
        CheckInputs(plan, version);

        var (smallest, largest) = (plan.Smallest, plan.Largest);
        Invariant.Check(
            !running.Any(other => other.MayWriteTo(plan.TargetLevel, smallest, largest)),
            "running compactions write to disjoint ranges");
        foreach (var table in plan.Upper)
        {
            Invariant.Check(
                !PassedBy(table, plan, version).Any(older => KeyRuns.MayShareKeys(table.Info, older.Info)),
                "no record moves below an older one of its key");
        }
    }

    /// <summary>Call this before the manifest names the result. Other work has changed the tree meanwhile.</summary>
    public static void CheckResult(CompactionPlan plan, TableVersion current, IEnumerable<TableInfo> outputs)
    {
        CheckInputs(plan, current);
        var (smallest, largest) = (plan.Smallest, plan.Largest);
        byte[] previous = [];
        foreach (var table in outputs)
        {
            Invariant.Check(
                IsBefore(previous, table.Smallest) && !IsBefore(table.Largest, table.Smallest),
                "the outputs ascend, and are disjoint");
            Invariant.Check(
                !IsBefore(table.Smallest, smallest) && !IsBefore(largest, table.Largest),
                "the outputs lie within the range of the inputs");
            previous = table.Largest;
        }
    }

    private static void CheckInputs(CompactionPlan plan, TableVersion version)
    {
        Invariant.Check(
            version.Level(plan.Level).Intersect(plan.Upper).SequenceEqual(plan.Upper),
            "the upper inputs are in their level, and in its order");
        var overlaps = version.Overlapping(plan.TargetLevel, plan.Smallest, plan.Largest);
        Invariant.Check(
            overlaps.Except(plan.Upper).SequenceEqual(plan.Lower), "the inputs cover all overlaps in the target level");
    }

    /// <summary>Returns the tables that a read searches after an input, but before the plan's result.</summary>
    private static IEnumerable<TableFile> PassedBy(TableFile input, CompactionPlan plan, TableVersion version)
    {
        var older = version.Level(0).SkipWhile(table => table != input).Except(plan.Upper);
        return older.Concat(Enumerable.Range(0, plan.TargetLevel).Skip(plan.Level + 1).SelectMany(version.Level));
    }

    private static bool IsBefore(byte[] one, byte[] other) => one.AsSpan().SequenceCompareTo(other) < 0;
}
