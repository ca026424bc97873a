using KvStore.Core.Health;
using KvStore.Daemon.Ctl.Shared.Plans;
using KvStore.Daemon.Reporting;
using KvStore.Daemon.Undo;

namespace KvStore.Daemon.Ctl.Shared.Documents;

/// <summary>The changes that a command has made to keys, or would make.</summary>
internal sealed record PlanDocument(bool IsPlan, PlanCounts Counts, IReadOnlyList<PlannedChange> Changes)
{
    public const string Schema = "kvd.key-plan/1";

    private static readonly Fields<PlannedChange> s_change = new Fields<PlannedChange>()
        .Add("action", Shape.OneOf("add", "replace", "delete"), change => change.Action, "what happens to the key")
        .Add("key", Shape.Bytes, change => change.Key, "the key")
        .Add("diff", Shape.Text.OrNull(), change => change.Diff,
            "human-readable changed lines; null without --diff or a terminal")
        .Add("changed_at", Shape.Moment.OrNull(), change => change.Step?.ChangedMs,
            "time of the first change that an undo or a rollback reverts")
        .Add("authors", Shape.Texts, change => change.Step?.AuthorNames ?? [], "human-readable authors of those changes")
        .Add("note", Shape.Text.OrNull(), change => change.Step?.Note,
            "human-readable: what a rollback assumes when it deletes the key");

    private static readonly Fields<SkippedKey> s_skipped = new Fields<SkippedKey>()
        .Add("key", Shape.Bytes, skipped => skipped.Key, "the key")
        .Add("reason", Shape.Text, skipped => skipped.Reason, "human-readable reason");

    public static readonly Fields<PlanDocument> Fields = new Fields<PlanDocument>()
        .Add("plan", Shape.Flag, plan => plan.IsPlan, "whether this was a dry run")
        .Add("changed", Shape.Flag, plan => plan.Counts.Written > 0,
            "whether a record was added, replaced or deleted; in a dry run, whether one would be")
        .Add("added", Shape.Count, plan => plan.Counts.Added, "wanted records that the cluster lacked")
        .Add("replaced", Shape.Count, plan => plan.Counts.Replaced, "records that had another value or expiry time")
        .Add("deleted", Shape.Count, plan => plan.Counts.Deleted, "records that were not wanted")
        .Add("kept", Shape.Count, plan => plan.Counts.Kept,
            "records that stay: equal ones, those with a lease, and those that the options protect")
        .Add("changes", s_change.List, plan => plan.Changes,
            "the changes in key order; a restore lists them only in a dry run")
        .Add("skipped", Shape.Count, plan => plan.Counts.Skipped,
            "keys that should have changed, but were skipped; the exit status is then 10")
        .Add("skipped_keys", s_skipped.List, plan => plan.Skipped, "the first 1,000 of them")
        .Add("change_id", Shape.Text.OrNull(), plan => plan.ChangeId, CommandDocument.IdMeaning);

    public string? ChangeId { get; init; }

    /// <summary>Whether the text names the authors of each change, because they differ.</summary>
    public bool NamesAuthors { get; init; }

    public IReadOnlyList<SkippedKey> Skipped { get; init; } = [];

    public string ChangesText => string.Concat(Changes.Select(change =>
        $"{change.Line}\n{(NamesAuthors ? $"  by {Spoken.And(change.Step!.AuthorNames)}\n" : "")}{ValueDiff.Indented(change.Diff)}"));

    public string CountsText => (IsPlan ? "Nothing was changed.\n" : "") + HumanText.Wrap(
        $"{(IsPlan ? "Records that would be added" : "Records added")}: {HumanText.Count(Counts.Added)}, "
        + $"replaced: {HumanText.Count(Counts.Replaced)}, deleted: {HumanText.Count(Counts.Deleted)}, kept: {HumanText.Count(Counts.Kept)}.");

    public static PlanDocument Of(KeyPlan plan, bool isPlan) => new(isPlan, plan.Counts, plan.Changes) { Skipped = plan.Skipped };

    public string Text() => ChangesText + CountsText;

    public DocumentWriter Json() => Fields.Json(Schema, this);

    public static string JsonSchema() => Fields.JsonSchema(
        Schema, "The changes of a sync, a copy, an edit, an undo or a rollback, or the dry run of an import.");
}
