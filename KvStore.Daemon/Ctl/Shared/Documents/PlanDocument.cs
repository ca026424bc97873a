using KvStore.Daemon.Ctl.Shared.Plans;
using KvStore.Daemon.Reporting;

namespace KvStore.Daemon.Ctl.Shared.Documents;

/// <summary>The changes that a command has made to keys, or would make.</summary>
internal sealed record PlanDocument(bool IsPlan, PlanCounts Counts, IReadOnlyList<PlannedChange> Changes)
{
    public const string Schema = "kvd.key-plan/1";

    public IReadOnlyList<SkippedKey> Skipped { get; init; } = [];

    public static Field[] Fields =>
    [
        new("plan", Shape.Flag, "whether this was a dry run"),
        new("added", Shape.Wide, "wanted records that the cluster lacked"),
        new("replaced", Shape.Wide, "records that had another value or expiry time"),
        new("deleted", Shape.Wide, "records that were not wanted"),
        new("kept", Shape.Wide, "records that stay: equal ones, those with a lease, and those that the options protect"),
        new("changes", Shape.List(Shape.Object(
            new Field("action", Shape.OneOf("add", "replace", "delete"), "what happens to the key"),
            new Field("key", Shape.Bytes, "the key"),
            new Field("diff", Shape.Text.OrNull(), "human-readable changed lines; null without --diff or a terminal"),
            new Field("changed_at", Shape.Moment.OrNull(), "time of the first change that a rollback undoes"))),
            "the changes in key order; a restore lists them only in a dry run"),
        new("skipped", Shape.Wide, "keys that are left as they are, although they lack their wanted state; the exit status is then 10"),
        new("skipped_keys", Shape.List(Shape.Object(
            new Field("key", Shape.Bytes, "the key"),
            new Field("reason", Shape.Text, "human-readable reason"))),
            "the first 1,000 of them"),
    ];

    public string ChangesText => string.Concat(Changes.Select(change =>
        $"{change.Line}\n{ValueDiff.Indented(change.Diff)}"));

    public string CountsText => (IsPlan ? "Nothing was changed.\n" : "") + HumanText.Wrap(
        $"{(IsPlan ? "Records that would be added" : "Records added")}: {HumanText.Count(Counts.Added)}, "
        + $"replaced: {HumanText.Count(Counts.Replaced)}, deleted: {HumanText.Count(Counts.Deleted)}, kept: {HumanText.Count(Counts.Kept)}.");

    public static PlanDocument Of(KeyPlan plan, bool isPlan) => new(isPlan, plan.Counts, plan.Changes) { Skipped = plan.Skipped };

    public string Text() => ChangesText + CountsText;

    public DocumentWriter Json() => AppendTo(new DocumentWriter(Schema, ok: true));

    public DocumentWriter AppendTo(DocumentWriter document) => document
        .Flag("plan", IsPlan)
        .Wide("added", (ulong)Counts.Added)
        .Wide("replaced", (ulong)Counts.Replaced)
        .Wide("deleted", (ulong)Counts.Deleted)
        .Wide("kept", (ulong)Counts.Kept)
        .List("changes", Changes, (item, change) => item.Text("action", change.Action).Bytes("key", change.Key.Span)
            .Text("diff", change.Diff).Moment("changed_at", change.ChangedMs))
        .Wide("skipped", (ulong)Counts.Skipped)
        .List("skipped_keys", Skipped, (item, skipped) => item.Bytes("key", skipped.Key.Span).Text("reason", skipped.Reason));

    public static string JsonSchema() => Shape.Document(Schema, ok: true, "The changes of a sync, an edit or a rollback, or the dry run of an import.", Fields);
}
