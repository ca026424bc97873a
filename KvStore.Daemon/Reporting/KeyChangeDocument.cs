using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Reporting;

/// <summary>One change in the history of a key.</summary>
internal static class KeyChangeDocument
{
    public const string Schema = "kvd.key-change/1";

    private static readonly Fields<(KeyHistory History, RecordedChange Change)> s_fields =
        new Fields<(KeyHistory History, RecordedChange Change)>()
        .Add("key", Shape.Bytes, row => row.History.Key, "the key")
        .Add("change", Shape.OneOf("put", "delete", "purge", "baseline"), row => NameOf(row.Change.Kind),
            "baseline is a replaced record whose own write the history did not record")
        .Add("time", Shape.Moment, row => row.Change.TimeMs, "when the change was made, by the cluster's clock")
        .Include(RecordFields.RevisionFields("the record, or of its deletion"), row => row.Change.Revision)
        .Add("by", Shape.Text, row => AuthorOf(row.History, row.Change), "human-readable author")
        .Add("token", Shape.OptionalText, row => row.Change.By.TokenName, "the author's token")
        .Add("user", Shape.OptionalText, row => UserOf(row.Change.By), "the login user, if the author was an operator")
        .Add("host", Shape.OptionalText, row => row.Change.By.Host,
            "the author's IP address, or the node of a local operator")
        .Add("found", Shape.Flag, row => row.Change.Found, "whether the key had a record afterwards")
        .Add("value", Shape.Bytes.OrNull(), row => row.Change.Value,
            "its value; null without a record, with keys_only, and above 256 KiB")
        .Add("value_bytes", Shape.Integer.OrNull(), row => row.Change.Found ? row.Change.ValueBytes : null,
            "the size of the value")
        .Add("expires_at", Shape.Moment.OrNull(), row => (long?)row.Change.ExpiresAtMs,
            "when that record expires; null: never")
        .Add("complete_since", Shape.Moment, row => row.History.CompleteSinceMs,
            "the key's history has every change after this time")
        .Add("merged_at", Shape.OptionalMoment, row => (ulong)row.Change.MergedMs,
            "for a fast write that only one node had: when it reached the log")
        .Add("time_in_doubt", Shape.Flag, row => row.Change.Doubt is not null,
            "whether the clocks have jumped, so that the time may be wrong")
        .Add("only_manual", Shape.Flag, row => row.History.IsManual, "whether the history lacks the changes of programs")
        .Add("message", Shape.OptionalText, row => row.Change.By.Message ?? "", "the author's note, from 'sync --message'")
        .Add("change_id", Shape.Text.OrNull(), row => row.Change.By.Stamp?.Id, "the id of its command, for 'kvctl undo'");

    public static string NameOf(RecordedChangeKind kind) => kind switch
    {
        RecordedChangeKind.Baseline => "baseline",
        RecordedChangeKind.Put => "put",
        RecordedChangeKind.Delete => "delete",
        _ => "purge",
    };

    public static string AuthorOf(KeyHistory history, RecordedChange change) =>
        change.Kind != RecordedChangeKind.Baseline ? change.Author
        : history.IsManual && change.TimeMs > history.CompleteSinceMs ? "a program (not recorded)"
        : history.IsManual || !ReferenceEquals(change, history.Changes[0]) ? "unknown (not recorded)"
        : "before the history began";

    /// <summary>Returns the changes after a time, newest first. Each comes with the one before it, if the history has that.</summary>
    /// <param name="sinceMs">0 for all.</param>
    public static IEnumerable<(RecordedChange Change, RecordedChange? Before)> NewestFirst(KeyHistory history, long sinceMs) => history.Changes
        .Select((change, at) => (change, at == 0 ? null : history.Changes[at - 1]))
        .Where(pair => sinceMs == 0 || pair.change.LoggedByMs > sinceMs)
        .Reverse();

    public static DocumentWriter Json(KeyHistory history, RecordedChange change) =>
        s_fields.Json(Schema, (history, change));

    private static string UserOf(Author author) =>
        author.Kind is AuthorKind.LocalOperator or AuthorKind.RemoteOperator ? author.Name : "";

    public static string JsonSchema() => s_fields.JsonSchema(
        Schema, "One change in the history of a key.",
        optional: [new("diff", Shape.Text, "with --diff: human-readable changed lines")]);
}
