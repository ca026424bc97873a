using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Reporting;

/// <summary>One change in the history of a key.</summary>
internal static class KeyChangeDocument
{
    public const string Schema = "kvd.key-change/1";

    public static string NameOf(RecordedChangeKind kind) => kind switch
    {
        RecordedChangeKind.Baseline => "baseline",
        RecordedChangeKind.Put => "put",
        RecordedChangeKind.Delete => "delete",
        _ => "purge",
    };

    public static string AuthorOf(RecordedChange change) => change.Kind == RecordedChangeKind.Baseline ? "before the history began" : change.Author;

    /// <summary>Returns the changes after a time, newest first. Each comes with the one before it, if the history has that.</summary>
    /// <param name="sinceMs">0 for all.</param>
    public static IEnumerable<(RecordedChange Change, RecordedChange? Before)> NewestFirst(KeyHistory history, long sinceMs) => history.Changes
        .Select((change, at) => (change, at == 0 ? null : history.Changes[at - 1]))
        .Where(pair => sinceMs == 0 || pair.change.LoggedByMs > sinceMs)
        .Reverse();

    public static DocumentWriter Json(KeyHistory history, RecordedChange change) => new DocumentWriter(Schema, ok: true)
        .Bytes("key", history.Key.Span)
        .Text("change", NameOf(change.Kind))
        .Moment("time", change.TimeMs)
        .Revision(change.Revision)
        .Text("by", AuthorOf(change))
        .Optional("token", change.By.TokenName)
        .Optional("user", change.By.Kind is AuthorKind.LocalOperator or AuthorKind.RemoteOperator ? change.By.Name : "")
        .Optional("host", change.By.Host)
        .Flag("found", change.Found)
        .BytesOrNull("value", change.Value)
        .Number("value_bytes", change.Found ? change.ValueBytes : null)
        .Moment("expires_at", (long?)change.ExpiresAtMs)
        .Moment("complete_since", history.CompleteSinceMs)
        .Moment("merged_at", change.MergedMs == 0 ? null : change.MergedMs)
        .Flag("time_in_doubt", change.Doubt is not null);

    public static string JsonSchema() => Shape.Document(
        Schema, ok: true, "One change in the history of a key.",
        [
            RecordFields.Key,
            new("change", Shape.OneOf("put", "delete", "purge", "baseline"), "baseline is the record from before the history began"),
            new("time", Shape.Moment, "when the change was made, by the cluster's clock"),
            .. RecordFields.RevisionFields("the record, or of its deletion"),
            new("by", Shape.Text, "human-readable author"),
            new("token", Shape.Text.OrNull(), "the author's token"),
            new("user", Shape.Text.OrNull(), "the login user, if the author was an operator"),
            new("host", Shape.Text.OrNull(), "the author's IP address, or the node of a local operator"),
            new("found", Shape.Flag, "whether the key had a record afterwards"),
            new("value", Shape.Bytes.OrNull(), "its value; null without a record, without values, and above 256 KiB"),
            new("value_bytes", Shape.Integer.OrNull(), "the size of the value"),
            new("expires_at", Shape.Moment.OrNull(), "when that record expires; null: never"),
            new("complete_since", Shape.Moment, "the key's history has every change after this time"),
            new("merged_at", Shape.Moment.OrNull(), "when a fast write that its node had acknowledged alone reached the log"),
            new("time_in_doubt", Shape.Flag, "whether the clocks have jumped, so that the time may be wrong"),
        ],
        optional: [new("diff", Shape.Text, "with --diff: human-readable changed lines")]);
}
