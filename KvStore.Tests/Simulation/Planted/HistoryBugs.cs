using KvStore.Tests.Daemon.Ctl.History;
using KvStore.Tests.Node.KeyHistories;
using KvStore.Tests.Simulation.KeyHistories;

namespace KvStore.Tests.Simulation.Planted;

/// <summary>Mistakes in key histories.</summary>
internal static class HistoryBugs
{
    private const string Folder = "KvStore.Core/Node/KeyHistories/StateMachine/";
    private const string Head = Folder + "KeyHistoryHead.cs";
    private const string Plan = Folder + "PlannedKeyHistory.cs";
    private const string Policy = Folder + "KeyHistoryPolicyEntry.cs";

    public static IReadOnlyList<PlantedBug> All { get; } =
    [
        Told("history-ages-from-write", "a value ages from its replacement on", Head, "Items[excess + 1].TimeMs", "Items[excess].TimeMs"),
        Told("history-bridges-disable", "a disabled history does not continue", Head, "policy is null || LastIndex < policy.SinceIndex", "policy is null"),
        Told("history-shares-long-keys", "long keys have their own heads", Head, "SHA256.HashData(key).AsSpan(..HashBytes)", "new byte[HashBytes]"),
        Told("history-forgets-silently", "a dropped head shortens its policy", Plan, "lastMs > policy!.CompleteMs", "false"),
        Told("history-takes-old-policy", "an outdated primary changes no policy", Policy, "wanted.Version <= current.Version", "wanted.Version == 0"),
        Told(
            "history-by-timestamp", "a merge has the log's time", Plan,
            "!isLive && !wasLive", "(nowMs = info.Revision.Timestamp.WallMs) >= 0 && !isLive && !wasLive") with { Story = $".{nameof(ClusterHistoryTests)}." },
        Told(
            "history-skips-merges", "a merge is recorded", "KvStore.Core/Node/FastWrites/StateMachine/MergeRecords.cs",
            "_keys.ForEach(Planned.Prepare);", "_keys.ForEach(key => Planned.EtcdHistory.Read(key));") with { Story = $".{nameof(ClusterHistoryTests)}." },
        Undo(
            "rollback-ignores-doubt", "a time in doubt is refused", "KvStore.Daemon/Undo/HistoryPoint.cs",
            "change.EarliestMs <= LatestMs", "false"),
        Undo(
            "restore-without-conditions", "a restore overwrites only what it has compared", "KvStore.Daemon/Ctl/Backup/Restoring/PrefixRestore.cs",
            "plan.ConditionOf(put.Key.Span)",
            "plan.ConditionOf(put.Key.Span) is { } planned ? planned with { Kind = ConditionKind.None } : null")
            with { Story = nameof(UndoCommandTests.A_restore_writes_only_what_it_has_shown) },
        Undo(
            "rollback-prunes-expired", "a key whose old record has expired stays", "KvStore.Daemon/Undo/UndoStep.cs",
            "!old.IsLiveAt(nowMs)", "!old.Found"),
        Judged("undo-ignores-count", "an incomplete command is refused", "KvStore.Daemon/Undo/UndoPlanner.cs", "plan.Steps.Count < command.Stamp.Keys"),
        Judged(
            "rollback-enters-gap", "a time in a gap is refused", "KvStore.Daemon/Undo/Verdict.cs", "following?.Kind == RecordedChangeKind.Baseline"),
        Judged("history-ignores-tombstone", "a replaced tombstone is a baseline", Plan, "policy is { IsManual: true } && policy.Lineage is not null"),
    ];

    /// <summary>A condition that never holds, which the oracle of undo notices.</summary>
    private static PlantedBug Judged(string name, string breaks, string file, string condition) => Undo(name, breaks, file, condition, "false");

    private static PlantedBug Undo(string name, string breaks, string file, string right, string wrong) =>
        Told(name, breaks, file, right, wrong) with { Story = $".{nameof(UndoModelTests)}." };

    private static PlantedBug Told(string name, string breaks, string file, string right, string wrong) =>
        new(name, breaks, new PlantedEdit(file, right, wrong)) { Story = $".{nameof(KeyHistoryTests)}" };
}
