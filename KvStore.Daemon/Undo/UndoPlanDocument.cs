using KvStore.Daemon.Reporting;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Undo;

/// <summary>A plan for a client of the HTTP API, which writes it by itself.</summary>
internal sealed class UndoPlanDocument(UndoPlan plan, int partitions)
{
    public const string Schema = "kvd.undo-plan/1";

    private static readonly Fields<UndoStep> s_step = new Fields<UndoStep>()
        .Add("action", Shape.OneOf("add", "replace", "delete"), step => step.Action, "what happens to the key")
        .Add("key", Shape.Bytes, step => step.Key, "the key")
        .Add("value", Shape.Bytes.OrNull(), ValueOf, "the value to put; null for a deletion")
        .Add("expires_at", Shape.OptionalMoment, step => step.Write!.Value.ExpiresAtMs, "when it expires; null: never")
        .Add("if_version", Shape.Revision.OrNull(), ConditionOf, "the condition of the write; null: the key must be absent")
        .Add("current_value", Shape.Bytes.OrNull(), CurrentOf, "the present value; null without one, and above 256 KiB")
        .Add("authors", Shape.Texts, step => step.AuthorNames, "human-readable authors of the changes that it undoes")
        .Add("note", Shape.Text.OrNull(), step => step.Note,
            "human-readable: what the plan assumes when it deletes the key")
        .Add("current_bytes", Shape.Integer.OrNull(), step => step.CurrentBytes, "the size of the present value")
        .Add("current_expires_at", Shape.OptionalMoment, step => step.CurrentExpiresAtMs ?? 0,
            "when the present record expires; null: never");

    private static readonly Fields<List<UndoStep>> s_batch = new Fields<List<UndoStep>>()
        .Add("steps", s_step.List, batch => batch, "the writes of one atomic batch");

    private static readonly Fields<UndoStep> s_skipped = new Fields<UndoStep>()
        .Add("key", Shape.Bytes, step => step.Key, "the key, or a prefix whose history is incomplete")
        .Add("reason", Shape.Text, step => step.Obstacle!.Reason, "human-readable reason");

    private static readonly Fields<UndoPlanDocument> s_fields = new Fields<UndoPlanDocument>()
        .Add("change_header", Shape.Text.OrNull(), document => document.Change,
            "the header Kvd-Change for all batches, with a new id; null for no writes, or over 100,000")
        .Add("warnings", Shape.Texts, document => document.Warnings(), "human-readable warnings")
        .Add("batches", s_batch.List, document => document._batches, "the writes; one batch means that the plan is atomic")
        .Add("skipped_keys", s_skipped.List, document => document.Skipped, "the keys that it cannot restore");

    private readonly List<List<UndoStep>> _batches =
        BatchSplit.Of(plan.Written, partitions, step => step.Write!.Value, step => step.CurrentBytes ?? 0);

    /// <summary>The stamp for the plan's own writes.</summary>
    public ChangeStamp? Stamp { get; init; } = ChangeStamp.For(plan.Written.Count());

    /// <summary>The name of the caller's token, or empty.</summary>
    public string Token { get; init; } = "";

    /// <inheritdoc cref="KeyHistoryReply.LargestValue"/>
    public int LargestValue { get; init; } = Limits.ValueBytes;

    private string? Change => Stamp is { } stamp ? $"{stamp} {plan.Message}" : null;

    private IEnumerable<UndoStep> Skipped => plan.Steps.Where(step => step.Obstacle is not null);

    public static string JsonSchema() => s_fields.JsonSchema(Schema, "The conditional writes of an undo or a rollback.");

    public DocumentWriter Json(bool isCompact = false) => s_fields.Json(Schema, this, isCompact);

    private static ReadOnlyMemory<byte>? ValueOf(UndoStep step) =>
        step.Write is { Kind: WriteKind.Put } put ? put.Value : default(ReadOnlyMemory<byte>?);

    private static ReadOnlyMemory<byte>? CurrentOf(UndoStep step) => step.CurrentValue ?? default(ReadOnlyMemory<byte>?);

    private static string? ConditionOf(UndoStep step) =>
        step.CurrentBytes is null ? null : $"{step.Write!.Value.Condition.Revision}";

    private IEnumerable<string> Warnings()
    {
        string?[] ofSeveral = _batches.Count > 1 ? [BatchSplit.NotAtomic, plan.RiskOfInterruption()] : [];
        var large = plan.Written.Any(step => step.CurrentBytes > LargestValue)
            ? $"this replaces a value above {HumanText.Bytes((ulong)LargestValue)}, which no undo can bring back"
            : null;
        return plan.Reach(Token).Concat(plan.Notes()).Concat(ofSeveral.Append(large).OfType<string>());
    }
}
