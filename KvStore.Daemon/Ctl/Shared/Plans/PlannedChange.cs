using KvStore.Daemon.Reporting;
using KvStore.Daemon.Undo;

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

internal readonly record struct PlanCounts(long Added, long Replaced, long Deleted, long Kept, long Skipped = 0)
{
    public long Written => Added + Replaced + Deleted;

    public PlanCounts With(string? action, int more) => action switch
    {
        "add" => this with { Added = Added + more },
        "replace" => this with { Replaced = Replaced + more },
        "delete" => this with { Deleted = Deleted + more },
        _ => this,
    };
}

/// <summary>A key that is left as it is, although it does not have the wanted record.</summary>
/// <param name="Reason">A sentence that names the key.</param>
internal sealed record SkippedKey(ReadOnlyMemory<byte> Key, string Reason);

/// <param name="Action">"add", "replace" or "delete".</param>
/// <param name="Diff">From <see cref="ValueDiff"/>. Null if values are not shown.</param>
internal sealed record PlannedChange(string Action, ReadOnlyMemory<byte> Key, string? Diff)
{
    /// <summary>Only in an undo or a rollback.</summary>
    public UndoStep? Step { get; init; }

    public string Line => $"{Action,-8}{KeyText.Display(Key.Span)}"
        + (Step?.ChangedMs is { } timeMs ? $"  (changed {DocumentWriter.MomentText(timeMs)})" : "")
        + (Step?.Note is { } note ? $"\n  {note}" : "");
}
