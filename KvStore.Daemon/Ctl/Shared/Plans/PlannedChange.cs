using KvStore.Daemon.Reporting;

namespace KvStore.Daemon.Ctl.Shared.Plans;

/// <summary>How much a plan says about its changes.</summary>
internal enum PlanDetail
{
    Counts,
    Keys,

    /// <summary>All values but those of <see cref="SecretKeys"/>.</summary>
    MaskedValues,
    Values,
}

internal readonly record struct PlanCounts(long Added, long Replaced, long Deleted, long Kept, long Skipped = 0);

/// <summary>A key that is left as it is, although it does not have the wanted record.</summary>
/// <param name="Reason">A sentence that names the key.</param>
internal sealed record SkippedKey(ReadOnlyMemory<byte> Key, string Reason);

/// <param name="Action">"add", "replace" or "delete".</param>
/// <param name="Diff">From <see cref="ValueDiff"/>. Null if values are not shown.</param>
internal sealed record PlannedChange(string Action, ReadOnlyMemory<byte> Key, string? Diff)
{
    /// <summary>For a rollback: the recorded time of the first change that it undoes.</summary>
    public long? ChangedMs { get; init; }

    public string Line => $"{Action,-8}{KeyText.Display(Key.Span)}"
        + (ChangedMs is { } timeMs ? $"  (changed {DocumentWriter.MomentText(timeMs)})" : "");
}
