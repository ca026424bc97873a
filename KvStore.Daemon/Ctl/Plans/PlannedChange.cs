namespace KvStore.Daemon.Ctl.Plans;

/// <summary>How much a plan says about its changes.</summary>
internal enum PlanDetail
{
    Counts,
    Keys,
    Values,
}

internal readonly record struct PlanCounts(long Added, long Replaced, long Deleted, long Kept);

/// <param name="Action">"add", "replace" or "delete".</param>
/// <param name="Diff">From <see cref="ValueDiff"/>. Null if values are not shown.</param>
internal sealed record PlannedChange(string Action, ReadOnlyMemory<byte> Key, string? Diff);
